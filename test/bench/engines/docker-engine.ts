import { type ChildProcess, spawn } from 'node:child_process';
import { mkdir, open, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { EngineClient } from '#deploy/cli/engine-client.ts';
import {
  addNode,
  bridgeName,
  closeLan,
  namespaceOf,
  nodeAddress,
  openLan,
  removeNode,
} from '#deploy/local/lan.ts';
import type { Programs } from '../peers/peer.ts';
import { API_VERSION, type Engine } from './engine.ts';
import { endProcesses, removeControlGroup, unmountBelow } from './leftovers.ts';

const NODE = 'd1';
const STOP_MS_MAX = 20_000;
const POLL_MS = 20;
const REMOVED_AT_ONCE = 8;

export interface DockerOpts {
  /** Runs as a swarm of one node, or without a swarm. */
  readonly swarm: boolean;
  /** Part of every name that this engine uses: at most 8 letters. */
  readonly cluster?: string;
  /** Further options of the daemon. */
  readonly flags?: readonly string[];
}

/**
 * Docker's daemon with its own network namespace, folders, socket and control group. It uses local images without
 * asking a registry, which is Swarm's fastest mode.
 */
export class DockerEngine implements Engine {
  readonly name = 'dockerd';
  readonly folder: string;
  readonly socket: string;
  /** Name of its network namespace. */
  readonly namespace: string;
  /** Its IP address, once it has been started. */
  address = '';
  readonly #cluster: string;
  readonly #controlGroup: string;
  readonly #programs: Programs;
  readonly #swarm: boolean;
  readonly #moreFlags: readonly string[];
  readonly #client: EngineClient;
  #daemon: ChildProcess | undefined;

  constructor(programs: Programs, { swarm, cluster = 'benchd', flags = [] }: DockerOpts = { swarm: true }) {
    this.#programs = programs;
    this.#swarm = swarm;
    this.#moreFlags = flags;
    this.#cluster = cluster;
    this.#controlGroup = `shoal-${cluster}`;
    this.folder = `/var/lib/shoal/${cluster}-docker`;
    this.socket = join(this.folder, 'docker.sock');
    this.namespace = namespaceOf(cluster, NODE);
    this.#client = new EngineClient(`unix://${this.socket}`, API_VERSION);
  }

  async start(signal: AbortSignal): Promise<void> {
    await this.stop();
    await mkdir(this.folder, { recursive: true });
    const lan = await openLan(this.#cluster);
    await addNode(lan, this.#cluster, NODE, 1);
    this.address = nodeAddress(lan, 1);
    await this.resume(signal);
    if (!this.#swarm) return;
    await this.#client.call('POST', '/swarm/init', {
      body: { ListenAddr: '0.0.0.0:2377', AdvertiseAddr: this.address, Spec: {} },
      signal,
    });
  }

  /** Ends the daemon; its state remains. */
  async halt(): Promise<void> {
    await this.#stopDaemon();
  }

  /** Starts the daemon again after halt(). */
  async resume(signal: AbortSignal): Promise<void> {
    this.#daemon = await this.#spawn();
    await this.#answers(this.#daemon, signal);
  }

  async #spawn(): Promise<ChildProcess> {
    await using log = await open(join(this.folder, 'log'), 'a');
    const command = [this.#programs.path('dockerd'), ...this.#flags()];
    return spawn('nsenter', [`--net=/run/netns/${this.namespace}`, ...command], {
      stdio: ['ignore', log.fd, log.fd],
      detached: true,
      env: { ...process.env, PATH: this.#programs.searchPath, DOCKER_SERVICE_PREFER_OFFLINE_IMAGE: '1' },
    });
  }

  #flags(): string[] {
    return [
      ...['--data-root', join(this.folder, 'data'), '--exec-root', join(this.folder, 'exec')],
      ...['--pidfile', join(this.folder, 'pid'), '-H', `unix://${this.socket}`],
      ...['--cgroup-parent', `/${this.#controlGroup}`],
      ...this.#moreFlags,
    ];
  }

  async #answers(daemon: ChildProcess, signal: AbortSignal): Promise<void> {
    while (daemon.exitCode === null && daemon.signalCode === null) {
      const reply = await this.#client.call('GET', '/version', { signal }).catch(() => undefined);
      if (reply !== undefined) return;
      await sleep(POLL_MS, undefined, { signal });
    }
    const log = await readFile(join(this.folder, 'log'), 'utf8');
    throw new Error(`dockerd did not start:\n${log.split('\n').slice(-10).join('\n')}`);
  }

  async stop(): Promise<void> {
    await this.#removeContainers().catch(() => undefined);
    await this.#stopDaemon();
    await endProcesses(join(this.folder, 'exec'), this.#controlGroup);
    await unmountBelow(this.folder);
    removeControlGroup(this.#controlGroup);
    await removeNode({ bridge: bridgeName(this.#cluster), prefix: '' }, this.#cluster, NODE, 1);
    await closeLan({ bridge: bridgeName(this.#cluster) });
    await rm(this.folder, { recursive: true, force: true });
  }

  /** Before the daemon stops: it would wait ten seconds for each container that ignores its signal. */
  async #removeContainers(): Promise<void> {
    const signal = AbortSignal.timeout(STOP_MS_MAX);
    if (this.#swarm) await this.#client.call('POST', '/swarm/leave', { query: { force: '1' }, signal });
    const query = { all: '1' };
    const left = await this.#client.call<{ Id: string }[]>('GET', '/containers/json', { query, signal });
    while (left.length > 0) {
      const some = left.splice(0, REMOVED_AT_ONCE);
      const force = { query: { force: '1' }, signal };
      await Promise.all(some.map(({ Id: id }) => this.#client.call('DELETE', `/containers/${id}`, force)));
    }
  }

  /** Only the pid file names the daemon of an interrupted run; endProcesses() finds it. */
  async #stopDaemon(): Promise<void> {
    const daemon = this.#daemon;
    if (daemon === undefined || daemon.exitCode !== null || daemon.signalCode !== null) return;
    const ended = new Promise((resolve) => daemon.once('exit', resolve));
    daemon.kill('SIGTERM');
    const timer = setTimeout(() => daemon.kill('SIGKILL'), STOP_MS_MAX);
    await ended;
    clearTimeout(timer);
    this.#daemon = undefined;
  }
}
