import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { mkdir, open, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { readCgroupLayout } from '#agent/core/linux/cgroups/cgroup-layout.ts';
import { readMounts } from '#agent/core/linux/files/mounts.ts';
import { EngineClient } from '#deploy/cli/engine-client.ts';
import {
  addNode,
  bridgeName,
  closeLan,
  hostAddress,
  namespaceOf,
  nodeAddress,
  openLan,
  removeNode,
  runCommand,
} from '#deploy/local/lan.ts';
import {
  endProcesses,
  processesNaming,
  removeControlGroup,
  unmountBelow,
} from '../../bench/engines/leftovers.ts';
import { forgetCrash, noteExit } from '../crashes.ts';
import { waitFor } from '../wait-for.ts';

const NODE = 'n1';
const SHOALD = join(import.meta.dirname, '../../../deploy/bin/shoald');
const STOP_MS_MAX = 60_000;
const POLL_MS = 20;
/** A line of a footprint with the id of a container, with its link, or with a process beside the daemon. */
const CONTAINER_TRACE = /[0-9a-f]{64}|^link v|^(?!1 )\d+ processes$/;

/** One real daemon in no swarm, with a network namespace, folders, a socket and a control group of its own. */
export class LoneDaemon {
  readonly folder: string;
  readonly socket: string;
  /** Control group of the daemon's containers. */
  readonly controlGroup: string;
  readonly client: EngineClient;
  /** A command that starts the daemon in another environment: the daemon's own command line is appended to it. */
  launcher: readonly string[] = [];
  /** The daemon's program, by default that of this checkout. */
  program = SHOALD;
  readonly #name: string;
  readonly #apiVersion: string;
  #flags: readonly string[] = [];
  #hostAddress: string | undefined;
  #address: string | undefined;
  #process: ChildProcess | undefined;

  /** `name` has at most 8 letters and digits and is part of every name that the daemon uses. */
  constructor(name: string, apiVersion = '1.41') {
    this.#name = name;
    this.#apiVersion = apiVersion;
    this.folder = join('/var/lib/shoal', name);
    this.socket = join(this.folder, 'docker.sock');
    this.controlGroup = `shoal-${name}`;
    this.client = new EngineClient(`unix://${this.socket}`, apiVersion);
  }

  /** Name of the daemon's network namespace. */
  get namespace(): string {
    return namespaceOf(this.#name, NODE);
  }

  /** Address of the test as seen by the daemon. Throws unless the daemon is up. */
  get hostAddress(): string {
    if (this.#hostAddress === undefined) throw new Error('the daemon is not up');
    return this.#hostAddress;
  }

  /** Address of the daemon and of published ports. Throws unless the daemon is up. */
  get address(): string {
    if (this.#address === undefined) throw new Error('the daemon is not up');
    return this.#address;
  }

  /** False if the process has ended, for whatever reason. */
  get isRunning(): boolean {
    return this.#process?.exitCode === null && this.#process.signalCode === null;
  }

  get pid(): number {
    if (this.#process?.pid === undefined) throw new Error('the daemon does not run');
    return this.#process.pid;
  }

  /** Removes what an interrupted run left behind, then starts the daemon. `flagsFor` returns additional flags. */
  async up(signal: AbortSignal, flagsFor: (hostAddress: string) => string[] = () => []): Promise<void> {
    await this.down();
    await mkdir(this.folder, { recursive: true });
    const lan = await openLan(this.#name);
    await addNode(lan, this.#name, NODE, 1);
    this.#hostAddress = hostAddress(lan);
    this.#address = nodeAddress(lan, 1);
    this.#flags = flagsFor(this.#hostAddress);
    await this.start(signal);
  }

  /**
   * Starts the daemon again with the same folders; `flags` replaces its flags, `passed` is a socket passed as systemd
   * does.
   */
  async start(signal: AbortSignal, flags = this.#flags, passed?: number): Promise<void> {
    this.#flags = flags;
    forgetCrash();
    const logFile = join(this.folder, 'log');
    await using log = await open(logFile, 'a');
    const activation = passed === undefined ? '' : 'export LISTEN_FDS=1 LISTEN_PID=$$; ';
    const stdio = ['ignore', log.fd, log.fd, ...(passed === undefined ? [] : [passed])] as const;
    const script = `${activation}exec nsenter "$@"`;
    const daemon = spawn('sh', ['-c', script, 'sh', ...this.#command()], {
      stdio: [...stdio],
      detached: true,
    });
    this.#process = daemon;
    const client = new EngineClient(`unix://${this.socket}`, this.#apiVersion);
    while (this.isRunning) {
      const reply = await client.call('GET', '/version', { signal }).catch(() => undefined);
      if (reply !== undefined)
        return void daemon.on('exit', noteExit.bind(undefined, { name: this.#name, logFile }));
      await sleep(POLL_MS, undefined, { signal });
    }
    throw new Error(`shoald did not start:\n${await this.logEnd()}`);
  }

  /** Returns the last lines of the daemon's log. */
  async logEnd(lines = 10): Promise<string> {
    return (await readFile(join(this.folder, 'log'), 'utf8')).trim().split('\n').slice(-lines).join('\n');
  }

  /** Sends the signal and resolves when the daemon has ended. */
  async end(signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    const daemon = this.#process;
    if (daemon === undefined || !this.isRunning) return;
    const ended = new Promise((resolve) => daemon.once('exit', resolve));
    daemon.kill(signal);
    const timer = setTimeout(() => daemon.kill('SIGKILL'), STOP_MS_MAX);
    await ended;
    clearTimeout(timer);
  }

  /** Runs `shoald --remove-everything` for the stopped daemon and returns its output. */
  removeEverything(): Promise<string> {
    return runCommand(this.command('--remove-everything', '--yes'));
  }

  /** Returns the command line of `shoald` with the folders of this daemon and more flags. */
  command(...flags: string[]): [string, ...string[]] {
    return ['nsenter', ...this.#command(...flags)];
  }

  /** Removes everything. Does nothing if nothing is left. */
  async down(): Promise<void> {
    await this.end('SIGTERM');
    forgetCrash();
    await endProcesses(this.folder, this.controlGroup);
    if (this.#process !== undefined) await this.removeEverything();
    this.#process = undefined;
    await unmountBelow(this.folder);
    removeControlGroup(this.controlGroup);
    await removeNode({ bridge: bridgeName(this.#name), prefix: '' }, this.#name, NODE, 1);
    await closeLan({ bridge: bridgeName(this.#name) });
    await rm(this.folder, { recursive: true, force: true });
  }

  /** Returns all resources of the machine that the daemon uses, one per line. */
  async footprint(): Promise<string[]> {
    const mounts = readMounts().filter(({ target }) => target.startsWith(`${this.folder}/`));
    const groups = readCgroupLayout().roots.flatMap((root) => foldersIn(join(root, this.controlGroup)));
    const folders = [
      'data/containers',
      'data/volumes',
      'run/engine/c',
      'run/engine/exits',
      'run/engine/crun',
    ];
    const asked = [
      ['ip', '-json', 'link'],
      ['ip', 'neigh', 'show', 'nud', 'permanent'],
      ['ip', '-4', 'route', 'show', 'table', 'all'],
      ['nft', '-s', 'list', 'ruleset'],
    ];
    const [links, ...network] = await Promise.all(asked.map((command) => this.#inside(command)));
    const names = (JSON.parse(links ?? '[]') as { ifname: string }[]).map(({ ifname }) => `link ${ifname}`);
    return [
      ...mounts.map(({ target }) => `mount ${target}`),
      ...groups.map((group) => `control group ${group}`),
      ...folders.flatMap((name) => foldersIn(join(this.folder, name)).map((path) => `folder ${path}`)),
      ...foldersIn(join(this.folder, 'run/net')).map((path) => `network ${path}`),
      ...names,
      // The kernel marks the routes of a bridge some time after its last container has left.
      ...network.flatMap((text) => text.replaceAll(' linkdown', '').split('\n')),
      `${processesNaming(this.folder).length} processes`,
    ].sort();
  }

  /** Returns the footprint as soon as it has nothing of a container: the daemon reports a removal before all is gone. */
  idleFootprint(): Promise<string[]> {
    return waitFor('nothing of a container is left', async () => {
      const footprint = await this.footprint();
      const left = footprint.filter((line) => CONTAINER_TRACE.test(line));
      if (left.length > 0) throw new Error(left.join(', '));
      return footprint;
    });
  }

  async #inside(command: readonly string[]): Promise<string> {
    return (await promisify(execFile)('nsenter', [this.#netns, ...command])).stdout;
  }

  get #netns(): string {
    return `--net=/run/netns/${this.namespace}`;
  }

  #command(...more: string[]): string[] {
    return [
      ...[this.#netns, ...this.launcher, this.program, ...more, ...this.#flags],
      ...['--data-root', join(this.folder, 'data'), '--exec-root', join(this.folder, 'run')],
      ...['--pidfile', join(this.folder, 'pid'), '-H', `unix://${this.socket}`],
      ...['--cgroup-parent', `/${this.controlGroup}`],
      ...['--volume-plugin-dir', join(this.folder, 'plugins')],
    ];
  }
}

function foldersIn(folder: string): string[] {
  try {
    return readdirSync(folder, { withFileTypes: true })
      .filter((entry) => entry.isDirectory() || entry.isFile())
      .filter((entry) => entry.isDirectory() || !folder.startsWith('/sys/'))
      .map(({ name }) => join(folder, name));
  } catch {
    return [];
  }
}
