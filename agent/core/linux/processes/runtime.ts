import {
  chmodSync,
  existsSync,
  type FSWatcher,
  mkdirSync,
  rmSync,
  unlinkSync,
  watch,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { ShoalError } from '#proto/base/errors.ts';
import { shellQuoted } from '#proto/base/shell.ts';
import { withoutHybridCgroups } from '../cgroups/cgroup-layout.ts';
import { maybeReadText } from '../files/maybe-read.ts';
import { removeMountFolder, unmountIfMounted } from '../files/mounts.ts';
import { bindReadOnly } from '../files/overlay.ts';
import { SyscallError } from '../sys.ts';
import { writeFifo } from './fifo.ts';
import { type ProcessRef, processRef } from './process.ts';
import { lastMessage, runtimeFailure } from './runtime-failure.ts';
import type { Spawner } from './spawner.ts';

export interface RuntimeOpts {
  /** Folder for data that lasts until reboot. The path must be short and without colons. */
  readonly execRoot: string;
  /** True if conmon creates a new session keyring for each container. */
  readonly keyrings: boolean;
  /** Absolute path of crun. */
  readonly crun: string;
  readonly conmon: string;
}

/** File that conmon creates in the bundle when the kernel has killed a process because memory ran out. */
const OOM_FILE = 'oom';

/** conmon's settings for a container. */
export interface SupervisionSpec {
  readonly id: string;
  /** The program to run, for error messages. */
  readonly command: string;
  readonly terminal: boolean;
  readonly stdin: boolean;
  /** Keeps standard input open after a client disconnects. */
  readonly leaveStdinOpen: boolean;
  /** Absent: output is not stored. */
  readonly logPath?: string;
  /** True for a container in a user namespace. */
  readonly mapped?: boolean;
}

export interface Supervised {
  readonly init: ProcessRef;
  readonly conmon: ProcessRef | undefined;
}

/**
 * Starts containers with crun. Each container has a conmon process, which stores its output and exit code even
 * while the daemon is not running. All files are below one folder.
 */
export class Runtime {
  readonly crun: string;
  readonly stateRoot: string;
  readonly exitFolder: string;
  readonly #opts: RuntimeOpts;
  readonly #spawner: Spawner;

  constructor(opts: RuntimeOpts, modules: { spawner: Spawner }) {
    this.#opts = opts;
    this.#spawner = modules.spawner;
    this.crun = join(opts.execRoot, 'crun.bin');
    this.stateRoot = join(opts.execRoot, 'crun');
    this.exitFolder = join(opts.execRoot, 'exits');
  }

  /** Creates the folders and bind-mounts crun read-only. If its executable is writable, crun copies it at each call. */
  open(): void {
    for (const folder of [this.stateRoot, this.exitFolder, join(this.#opts.execRoot, 'c')])
      mkdirSync(folder, { recursive: true, mode: 0o700 });
    // Traversable for all users; the permissions of each bundle restrict access.
    chmodSync(join(this.#opts.execRoot, 'c'), 0o711);
    unmountIfMounted(this.crun);
    writeFileSync(this.crun, '');
    bindReadOnly(this.#opts.crun, this.crun);
  }

  close(): void {
    unmountIfMounted(this.crun);
    rmSync(this.crun, { force: true });
  }

  /** Returns the bundle folder of a container. It exists while the container runs. */
  bundle(id: string): string {
    return join(this.#opts.execRoot, 'c', id);
  }

  /** Creates a container from its prepared bundle. Its process waits for `start`. */
  create(spec: SupervisionSpec): Promise<Supervised> {
    return withoutHybridCgroups(() => this.#createOnce(spec));
  }

  async #createOnce(spec: SupervisionSpec): Promise<Supervised> {
    const bundle = this.bundle(spec.id);
    const line = await this.#spawner.line(
      `cd ${shellQuoted(bundle)}; ${this.#conmonCommand(spec)} 3>&1 </dev/null >/dev/null 2>&1 || ` +
        `echo '{"data":-1,"message":"conmon could not be started"}'; cd /`,
    );
    const answer = JSON.parse(line) as { data: number; message?: string };
    const init = answer.data > 0 ? processRef(answer.data) : undefined;
    if (init === undefined) throw this.#failure(bundle, answer.message, spec.command);
    return { init, conmon: this.conmonOf(spec.id) };
  }

  #failure(bundle: string, logMessage: string | undefined, command: string): Error {
    const message =
      lastMessage(join(bundle, 'oci-log')) ?? logMessage ?? 'the container ended before it was started';
    return runtimeFailure('create', message.trim(), command);
  }

  #conmonCommand(spec: SupervisionSpec): string {
    const bundle = this.bundle(spec.id);
    const words = [
      ...[this.#opts.conmon, '--api-version', '1', '--cid', spec.id, '--cuuid', spec.id, '--name', spec.id],
      ...this.#runtimeWords(spec),
      ...[
        '--runtime-arg',
        `--root=${this.stateRoot}`,
        '--runtime-arg',
        '--log-format=json',
        '--runtime-arg',
        `--log=${join(bundle, 'oci-log')}`,
      ],
      ...['--bundle', bundle, '--persist-dir', bundle, '--exit-dir', this.exitFolder],
      ...[
        '--log-path',
        spec.logPath === undefined ? 'none' : `k8s-file:${spec.logPath}`,
        '--log-level',
        'error',
      ],
      ...['--container-pidfile', join(bundle, 'pidfile'), '--conmon-pidfile', join(bundle, 'conmon.pid')],
      ...['--full-attach', '--no-sync-log', ...(this.#opts.keyrings ? [] : ['--no-new-keyring'])],
      ...(spec.terminal ? ['--terminal'] : []),
      ...(spec.stdin ? ['--stdin'] : []),
      ...(spec.stdin && spec.leaveStdinOpen ? ['--leave-stdin-open'] : []),
    ];
    return words.map(shellQuoted).join(' ');
  }

  /**
   * Returns conmon's arguments that name the runtime. In a user namespace, crun chowns its standard streams to the
   * container's user. conmon would pass the host's /dev/null, which that user would then own. So a wrapper shell replaces
   * /dev/null by an empty here-document.
   */
  #runtimeWords({ mapped = false, terminal, stdin }: SupervisionSpec): string[] {
    if (!mapped || (stdin && !terminal)) return ['--runtime', this.crun];
    const streams = terminal ? '<<E 1<&0 2<&0' : '<<E';
    const script = `exec "$0" "$@" ${streams}\nE\n`;
    const args = ['-c', script, this.crun].flatMap((word) => ['--runtime-arg', word]);
    return ['--runtime', '/bin/sh', ...args];
  }

  /** Starts the waiting process, as `crun start` does. Returns false if it was started before. */
  start(id: string): boolean {
    const fifo = this.#startFifo(id);
    try {
      writeFifo(fifo, '\0');
      unlinkSync(fifo);
      return true;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return false;
      if ((error as NodeJS.ErrnoException).code !== 'ENXIO') throw error;
      throw new ShoalError('INTERNAL', 'the container ended before it was started', { cause: error });
    }
  }

  /**
   * Starts a process that an earlier daemon left waiting. Returns false if it was already running. A fifo without a
   * reader means that the daemon was killed after it had written to the fifo and before it deleted it.
   */
  startIfWaiting(id: string): boolean {
    try {
      return this.start(id);
    } catch (error) {
      if (!(error instanceof ShoalError)) throw error;
      rmSync(this.#startFifo(id), { force: true });
      return false;
    }
  }

  #startFifo(id: string): string {
    return join(this.stateRoot, id, 'exec.fifo');
  }

  /** Returns the container's first process; undefined if it was never created or has ended. */
  initOf(id: string): ProcessRef | undefined {
    return processIn(join(this.bundle(id), 'pidfile'));
  }

  conmonOf(id: string): ProcessRef | undefined {
    return processIn(join(this.bundle(id), 'conmon.pid'));
  }

  /** Returns true if conmon has recorded an out-of-memory kill for this container. */
  hasOomKill(id: string): boolean {
    return existsSync(join(this.bundle(id), OOM_FILE));
  }

  /**
   * Calls `onOom` for each out-of-memory kill that conmon records, including an earlier one that was not handled
   * yet.
   */
  watchOom(id: string, onOom: () => void): Disposable {
    const file = join(this.bundle(id), OOM_FILE);
    const look = (): void => {
      if (!existsSync(file)) return;
      // Delete the file, because conmon reports the next kill only by creating it again.
      rmSync(file, { force: true });
      onOom();
    };
    const watcher = watched(this.bundle(id), (name) => {
      if (name === OOM_FILE) look();
    });
    look();
    return { [Symbol.dispose]: () => watcher?.close() };
  }

  /** Sets the size of the container's terminal in characters. Returns false if conmon has ended. */
  resize(id: string, rows: number, columns: number): boolean {
    return this.#control(id, `1 ${rows} ${columns}\n`);
  }

  /** Makes conmon open a new log file after the old one was renamed. */
  reopenLog(id: string): boolean {
    return this.#control(id, '2 0 0\n');
  }

  #control(id: string, line: string): boolean {
    try {
      writeFifo(join(this.bundle(id), 'ctl'), line);
      return true;
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code === 'ENXIO' || code === 'ENOENT') return false;
      throw error;
    }
  }

  /** Returns the folder in which images and volume subpaths are mounted until the container has its own mounts of them. */
  mountsFolder(id: string): string {
    return join(this.bundle(id), 'images');
  }

  attachPath(id: string): string {
    return join(this.bundle(id), 'attach');
  }

  /** Deletes the files of an ended container: crun's state, the bundle with its mounts, and the exit file. */
  forget(id: string): void {
    const bundle = this.bundle(id);
    for (const path of [join(bundle, 'rootfs'), join(bundle, 'shm')]) unmountIfMounted(path);
    removeMountFolder(this.mountsFolder(id));
    rmSync(join(this.stateRoot, id), { recursive: true, force: true });
    rmSync(join(this.exitFolder, id), { force: true });
    removeBundle(bundle);
  }
}

/** Ignores system call errors: if the root file system is still mounted, its content must not be deleted. */
function removeBundle(bundle: string): void {
  try {
    rmSync(bundle, { recursive: true, force: true });
  } catch (error) {
    if (!(error instanceof SyscallError)) throw error;
  }
}

function processIn(file: string): ProcessRef | undefined {
  const pid = Number(maybeReadText(file));
  return pid > 0 ? processRef(pid) : undefined;
}

/** Returns undefined if the machine has no free inotify watches. Kills are then found when the container ends. */
function watched(folder: string, onChange: (name: string | null) => void): FSWatcher | undefined {
  try {
    const watcher = watch(folder, (_event, name) => onChange(name));
    return watcher.on('error', () => watcher.close());
  } catch {
    return undefined;
  }
}
