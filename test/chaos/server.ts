import { globSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { unmountUnder } from '#agent/core/linux/files/mounts.ts';
import { daemonPid, type LocalNode, SHOALD, signalDaemon, startDaemon } from '#deploy/local/daemon.ts';
import { addNode, type Lan, namespaceOf, removeNode, runCommand } from '#deploy/local/lan.ts';
import { namesIn, processesInNetwork } from '#test/support/processes.ts';
import { waitFor } from '#test/support/wait-for.ts';
import type { Disk } from './disks.ts';
import { fence, inNode, numberOf } from './links.ts';

export interface ServerModules<D> {
  /** Without a disk of its own, the node keeps unsynced data. */
  readonly disk: D;
  readonly lan: Lan;
  /** For the files of this run. */
  readonly folder: string;
  /** Path of the `shoald` that the node runs, if not this checkout's. */
  readonly program?: string | undefined;
}

/** The machine of one node: its daemon, clock and power. */
export class Server<D extends Disk | undefined = Disk> {
  readonly node: LocalNode;
  readonly disk: D;
  readonly #modules: ServerModules<D>;
  /** The MAC address, kept while the power is off. */
  #mac = '';
  #isOn = true;

  constructor(node: LocalNode, modules: ServerModules<D>) {
    this.node = node;
    this.disk = modules.disk;
    this.#modules = modules;
  }

  get isOn(): boolean {
    return this.#isOn;
  }

  start(): Promise<void> {
    return startDaemon(this.node, this.#modules.program);
  }

  async stop(signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    await signalDaemon(this.node, signal);
    await waitFor(
      `${this.node.name}'s daemon has ended`,
      async () => (await daemonPid(this.node)) === undefined,
    );
  }

  /** Starts the daemon with a clock that `setClock` changes. */
  async startWithClock(offsetSeconds: number): Promise<void> {
    const [library] = globSync('/usr/lib/*/faketime/libfaketimeMT.so.1');
    if (library === undefined) throw new Error('faketime is missing: deploy/setup --release installs it');
    this.setClock(offsetSeconds);
    const settings = [
      ...[
        `LD_PRELOAD=${library}`,
        `FAKETIME_TIMESTAMP_FILE=${this.#file('clock')}`,
        'FAKETIME_CACHE_DURATION=1',
      ],
      ...['FAKETIME_DONT_FAKE_MONOTONIC=1', 'FAKETIME_FORCE_MONOTONIC_FIX=0', 'FAKETIME_DISABLE_SHM=1'],
    ];
    const program = this.#file('shoald');
    writeFileSync(program, `#!/bin/sh\nexec env ${settings.join(' ')} ${SHOALD} "$@"\n`, { mode: 0o755 });
    await startDaemon(this.node, program);
  }

  setClock(offsetSeconds: number): void {
    writeFileSync(this.#file('next-clock'), `${offsetSeconds < 0 ? '' : '+'}${offsetSeconds}\n`);
    renameSync(this.#file('next-clock'), this.#file('clock'));
  }

  /** Does what the package's units and the system do for `poweroff`. */
  async shutDown(): Promise<void> {
    const { dataRoot, execRoot, pidFile } = this.node;
    const roots = ['--data-root', dataRoot, '--exec-root', execRoot, '--pidfile', pidFile];
    await inNode(this.node, [this.#modules.program ?? SHOALD, '--stop-containers', ...roots]);
    await this.stop('SIGTERM');
    await runCommand(['sync', '--file-system', dataRoot]);
    await this.powerOff();
  }

  /** Ends all processes without a word to other nodes, and discards unsynced data and everything in memory. */
  async powerOff(): Promise<void> {
    const { cluster, name, dataRoot, execRoot, socket, pidFile } = this.node;
    this.#mac = (await inNode(this.node, ['ip', '-brief', 'link', 'show', 'eth0'])).split(/\s+/)[2] ?? '';
    await inNode(this.node, ['ip', 'link', 'set', 'eth0', 'down']);
    signalAll(this.#processes(), 'SIGSTOP');
    this.disk?.cutPower();
    await waitFor(`the processes of ${name} have ended`, () => {
      const pids = this.#processes();
      signalAll(pids, 'SIGKILL');
      for (const pid of pids) thaw(pid);
      return pids.length === 0;
    });
    for (const folder of [execRoot, dataRoot]) unmountUnder(folder);
    await this.disk?.[Symbol.asyncDispose]();
    for (const path of [execRoot, socket, pidFile]) rmSync(path, { recursive: true, force: true });
    await removeNode(this.#modules.lan, cluster, name, numberOf(this.node));
    this.#isOn = false;
  }

  /** Starts the machine after `powerOff`, with what its disk kept or with an empty one. */
  async powerOn(disk: 'kept' | 'empty' = 'kept'): Promise<void> {
    const { lan } = this.#modules;
    await (disk === 'kept' ? this.disk?.restorePower() : this.disk?.format());
    await addNode(lan, this.node.cluster, this.node.name, numberOf(this.node));
    // A neighbour may already have learnt the new link's random address, and would use it for up to a minute.
    await inNode(this.node, ['tee', '/proc/sys/net/ipv4/conf/eth0/arp_notify'], '1');
    await inNode(this.node, ['ip', 'link', 'set', 'eth0', 'address', this.#mac]);
    this.#isOn = true;
    await fence(this.node, lan);
    await this.start();
  }

  /** Returns the node's processes with this name, also those in containers. */
  processesNamed(name: string): number[] {
    return this.#isOn ? this.#processes().filter((pid) => nameOf(pid) === name) : [];
  }

  signal(name: string, signal: NodeJS.Signals): void {
    signalAll(this.processesNamed(name), signal);
  }

  /** Returns the processes in the node's network namespace, and their descendants in containers. */
  #processes(): number[] {
    const pids = processesInNetwork(`/run/netns/${namespaceOf(this.node.cluster, this.node.name)}`);
    return [...new Set(pids.flatMap(withDescendants))];
  }

  #file(name: string): string {
    return join(this.#modules.folder, `${this.node.name}-${name}`);
  }
}

function withDescendants(pid: number): number[] {
  const children = namesIn(`/proc/${pid}/task`).flatMap((thread) => childrenOf(pid, thread));
  return [pid, ...children.flatMap(withDescendants)];
}

function childrenOf(pid: number, thread: string): number[] {
  try {
    return numbersIn(readFileSync(`/proc/${pid}/task/${thread}/children`, 'latin1'));
  } catch {
    return [];
  }
}

function nameOf(pid: number): string | undefined {
  try {
    return readFileSync(`/proc/${pid}/comm`, 'latin1').trim();
  } catch {
    return undefined;
  }
}

function numbersIn(text: string): number[] {
  return (text.match(/\d+/g) ?? []).map(Number);
}

function signalAll(pids: readonly number[], signal: NodeJS.Signals): void {
  for (const pid of pids) {
    try {
      process.kill(pid, signal);
    } catch {
      // The process has ended since it was listed.
    }
  }
}

/** With control groups v1, a paused container outlives SIGKILL until it is thawed. */
function thaw(pid: number): void {
  try {
    const group = /:freezer:(\/.+)/.exec(readFileSync(`/proc/${pid}/cgroup`, 'latin1'))?.[1];
    if (group !== undefined) writeFileSync(`/sys/fs/cgroup/freezer${group}/freezer.state`, 'THAWED');
  } catch {
    // The process has ended since it was listed.
  }
}
