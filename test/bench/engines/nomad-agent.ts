import { type ChildProcess, spawn } from 'node:child_process';
import { mkdir, open, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { runCommand, runIgnoringErrors } from '#deploy/local/lan.ts';
import type { Programs } from '../peers/peer.ts';
import { endProcesses, hasControlGroup, removeControlGroup, unmountBelow } from './leftovers.ts';
import { NomadClient } from './nomad-jobs.ts';

/** Name of the network namespace. */
const NAME = 'shoal-benchn';
const FOLDER = '/var/lib/shoal/benchn-nomad';
/** Nomad creates one of these, for version 1 or 2 of control groups. */
const CONTROL_GROUPS = ['nomad', 'nomad.slice'];
const HTTP_PORT = 4646;
const POLL_MS = 100;
/** Passes connections from a Unix socket, which is reachable from outside the namespace, to Nomad's port. */
const RELAY = `
  const net = require('node:net');
  net.createServer((outer) => {
    const inner = net.connect({ host: '127.0.0.1', port: ${HTTP_PORT}, noDelay: true });
    require('node:stream').pipeline(outer, inner, outer, () => undefined);
  }).listen(process.argv[1]);`;

interface NodeStub {
  readonly Status: string;
  readonly Drivers: { readonly docker?: { readonly Healthy: boolean } } | null;
}

/**
 * Nomad as server and client in one process, with its state on disk. It runs containers on a given dockerd. Its network
 * namespace has only a loopback device, so it reaches no other machine.
 */
export class NomadAgent {
  readonly socket = join(FOLDER, 'api.sock');
  readonly #programs: Programs;
  readonly #dockerSocket: string;
  /** Groups that exist already may belong to another Nomad on this machine. */
  readonly #ownGroups = CONTROL_GROUPS.filter((group) => !hasControlGroup(group));

  constructor(programs: Programs, dockerSocket: string) {
    this.#programs = programs;
    this.#dockerSocket = dockerSocket;
  }

  /** Removes what an interrupted run left behind. Resolves when the node can run containers. */
  async start(signal: AbortSignal): Promise<void> {
    await this.stop();
    await mkdir(FOLDER, { recursive: true, mode: 0o700 });
    const config = join(FOLDER, 'agent.hcl');
    await writeFile(config, configOf(this.#dockerSocket));
    await runCommand(['ip', 'netns', 'add', NAME]);
    await runCommand(['ip', '-n', NAME, 'link', 'set', 'dev', 'lo', 'up']);
    await this.#spawn(process.execPath, '-e', RELAY, this.socket);
    const agent = await this.#spawn(this.#programs.path('nomad'), 'agent', '-config', config);
    while (!(await this.#isReady(signal))) {
      if (agent.exitCode !== null || agent.signalCode !== null || signal.aborted) {
        const log = await readFile(join(FOLDER, 'log'), 'utf8');
        throw new Error(`nomad did not start:\n${log.split('\n').slice(-10).join('\n')}`);
      }
      await sleep(POLL_MS);
    }
  }

  /** Containers that still run are left to dockerd. */
  async stop(): Promise<void> {
    await endProcesses(FOLDER, NAME);
    await unmountBelow(FOLDER);
    for (const group of this.#ownGroups) removeControlGroup(group);
    await runIgnoringErrors(['ip', 'netns', 'del', NAME]);
    await rm(FOLDER, { recursive: true, force: true });
  }

  /** The environment is not inherited: it could name proxies, or servers of Consul and Vault. */
  async #spawn(...command: string[]): Promise<ChildProcess> {
    await using log = await open(join(FOLDER, 'log'), 'a');
    return spawn('nsenter', [`--net=/run/netns/${NAME}`, ...command], {
      stdio: ['ignore', log.fd, log.fd],
      detached: true,
      env: { PATH: this.#programs.searchPath, CHECKPOINT_DISABLE: '1' },
    });
  }

  async #isReady(signal: AbortSignal): Promise<boolean> {
    const nodes = await new NomadClient(this.socket, signal)
      .call<NodeStub[]>('GET', '/nodes')
      .catch(() => []);
    return nodes.some((node) => node.Status === 'ready' && node.Drivers?.docker?.Healthy === true);
  }
}

/**
 * Nomad would ask the metadata services of clouds about the machine, and HashiCorp for updates. The allowlist also keeps
 * out fingerprinters that a later release adds. Logs stay with dockerd, as Swarm's do: to collect them, Nomad would start
 * two more processes for each task.
 */
function configOf(dockerSocket: string): string {
  return `
data_dir = "${FOLDER}/data"
bind_addr = "127.0.0.1"
disable_update_check = true
disable_anonymous_signature = true
ports { http = ${HTTP_PORT} }
advertise {
  http = "127.0.0.1"
  rpc = "127.0.0.1"
  serf = "127.0.0.1"
}
consul {
  auto_advertise = false
  server_auto_join = false
  client_auto_join = false
}
server {
  enabled = true
  bootstrap_expect = 1
}
client {
  enabled = true
  network_interface = "lo"
  options = {
    "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean,consul,vault"
    "fingerprint.allowlist" = "arch,cgroup,cpu,host,memory,network,nomad,signal,storage"
    "driver.allowlist" = "docker"
  }
}
plugin "docker" {
  config {
    endpoint = "unix://${dockerSocket}"
    disable_log_collection = true
    gc { image = false }
  }
}
`;
}
