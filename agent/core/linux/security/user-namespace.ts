import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdirSync, openSync, rmdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { refused, ShoalError } from '#proto/base/errors.ts';
import { shellQuoted } from '#proto/base/shell.ts';
import { isLocalPath } from '../files/local-paths.ts';
import { unmountIfMounted } from '../files/mounts.ts';
import { OWN_TABLES, setSettings } from '../net/netns.ts';
import { signalPid } from '../processes/process.ts';
import type { Spawner } from '../processes/spawner.ts';
import { bindMapped, MS, mount, SyscallError } from '../sys.ts';
import { formatIdMap, type IdMaps, type IdRange, toHostId } from './id-map.ts';

/**
 * The on-disk id that the id-mapped mount assigns to the host's root. overlayfs creates some files as that user, such as
 * whiteouts, and cannot create a file whose owner has no on-disk id.
 */
const ROOT_ON_DISK = 4_294_967_294;
/** Lifetime of the process that keeps a new network namespace until it is bound to a file. */
const KEPT_SECONDS = 60;
const SIGKILL = 9;

export interface UserNamespaceOpts {
  /** The engine's folder for data that lasts until reboot. */
  readonly folder: string;
  /** Folder with all layers, containers and volumes. */
  readonly dataRoot: string;
  readonly maps: IdMaps;
}

/**
 * The user namespace of the engine's containers, in which root is an unprivileged host user. Files on disk keep the
 * owners that the image gives them; an id-mapped mount of the data root shows them with the host ids of the
 * containers' users.
 */
export class UserNamespace implements Disposable {
  readonly maps: IdMaps;
  /** Host ids of the containers' root. */
  readonly root: { readonly uid: number; readonly gid: number };
  /** Path of the bound namespace, for the OCI runtime. */
  readonly path: string;
  /**
   * Path of a network namespace that belongs to this user namespace. New network namespaces are created from within it and
   * inherit its settings.
   */
  readonly #network: string;
  readonly #view: string;
  readonly #dataRoot: string;

  private constructor({ folder, dataRoot, maps }: UserNamespaceOpts) {
    this.maps = maps;
    this.root = { uid: rootOf(maps.users), gid: rootOf(maps.groups) };
    this.path = join(folder, 'user');
    this.#network = join(folder, 'network');
    this.#view = join(folder, 'd');
    this.#dataRoot = dataRoot;
  }

  /**
   * Throws FAILED_PRECONDITION if the containers' users could not reach their files or the kernel does not support
   * id-mapped mounts.
   */
  static async open(opts: UserNamespaceOpts): Promise<UserNamespace> {
    // Only root may enter this folder, because the files below it appear with changed owners.
    mkdirSync(opts.folder, { recursive: true, mode: 0o700 });
    mustBeReachable(dirname(opts.folder));
    const namespace = new UserNamespace(opts);
    try {
      await namespace.#make();
      await namespace.#showMapped();
      return namespace;
    } catch (error) {
      namespace[Symbol.dispose]();
      throw error;
    }
  }

  async #make(): Promise<void> {
    const holder = await startHolder(['--user', '--net'], this.maps);
    try {
      for (const [kind, path] of [
        ['user', this.path],
        ['net', this.#network],
      ] as const) {
        writeFileSync(path, '', { mode: 0o600 });
        mount(`/proc/${holder.pid}/ns/${kind}`, path, '', MS.BIND);
      }
    } finally {
      holder.kill('SIGKILL');
    }
    preferOwnTables(this.#network);
  }

  async #showMapped(): Promise<void> {
    const root = (map: readonly IdRange[]): IdRange[] => [
      ...map,
      { inside: ROOT_ON_DISK, outside: 0, length: 1 },
    ];
    const holder = await startHolder(['--user'], {
      users: root(this.maps.users),
      groups: root(this.maps.groups),
    });
    const handle = openSync(`/proc/${holder.pid}/ns/user`, 'r');
    try {
      mkdirSync(this.#view, { recursive: true });
      bindMapped(this.#dataRoot, this.#view, handle);
    } catch (error) {
      if (!(error instanceof SyscallError)) throw error;
      throw refused(
        `userns-remap: the file system of ${this.#dataRoot} can't be shown to other users (${error.message}): it takes Linux 5.19, and a file system such as ext4, xfs or btrfs`,
        { cause: error },
      );
    } finally {
      closeSync(handle);
      holder.kill('SIGKILL');
    }
  }

  /** Translates a path below the data root to the same path in the id-mapped mount. */
  mapped(path: string): string {
    return join(this.#view, relative(this.#dataRoot, path));
  }

  /**
   * Like `mapped`, but returns the original path if another file system is mounted there; its files keep their
   * owners.
   */
  mappedUnlessMounted(path: string): string {
    const view = this.mapped(path);
    return isLocalPath(path) && isSameFile(path, view) ? view : path;
  }

  /**
   * Creates a network namespace that containers in this user namespace may configure. It is removed on disposal
   * unless it was bound to a file.
   */
  async newNetwork(spawner: Pick<Spawner, 'line'>): Promise<{ readonly path: string } & Disposable> {
    const enter = `nsenter --user=${shellQuoted(this.path)} --net=${shellQuoted(this.#network)}`;
    const wait = `dash -c 'echo "{\\"data\\":$$}"; exec sleep ${KEPT_SECONDS}'`;
    // Exit codes above 128 mean that the process was killed on purpose, after it had answered.
    const line = `{ ${enter} unshare --net ${wait} </dev/null || [ $? -gt 128 ] || echo '{"data":-1}'; } &`;
    const { data: pid } = JSON.parse(await spawner.line(line)) as { data: number };
    if (pid < 0)
      throw new ShoalError('INTERNAL', 'a network namespace could not be made in the user namespace');
    return { path: `/proc/${pid}/ns/net`, [Symbol.dispose]: () => void signalPid(pid, SIGKILL) };
  }

  [Symbol.dispose](): void {
    for (const path of [this.path, this.#network, this.#view]) unmountIfMounted(path);
    for (const path of [this.path, this.#network]) rmSync(path, { force: true });
    removeEmptyFolder(this.#view);
  }
}

/**
 * Sets the sysctls in the network namespace `network` that give each namespace created from it its own socket hash
 * tables.
 */
function preferOwnTables(network: string): void {
  try {
    setSettings(network, OWN_TABLES);
  } catch {
    // Without these settings the kernel's tables are slower to read, with the same result.
  }
}

function rootOf(map: readonly IdRange[]): number {
  const id = toHostId(map, 0);
  if (id === undefined) throw refused('no id of the machine is mapped to 0');
  return id;
}

/** Never deletes recursively: while the folder is a mount of the data root, that would delete all data. */
function removeEmptyFolder(path: string): void {
  try {
    rmdirSync(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
  }
}

/** Throws unless all users can traverse the path. The message is adapted from Docker's for its data root. */
function mustBeReachable(folder: string): void {
  for (let path = folder; path !== '/'; path = dirname(path)) {
    if ((statSync(path).mode & 0o001) !== 0) continue;
    throw refused(
      `a subdirectory in your exec-root path (${path}) restricts access to the remapped root uid/gid; please fix by allowing 'o+x' permissions on existing directories`,
    );
  }
}

function isSameFile(one: string, other: string): boolean {
  const [a, b] = [one, other].map((path) => statSync(path, { throwIfNoEntry: false }));
  return a !== undefined && b !== undefined && a.dev === b.dev && a.ino === b.ino;
}

/** Starts a process in new namespaces with these id maps. The caller kills it; it also ends with the daemon. */
async function startHolder(kinds: readonly string[], maps: IdMaps): Promise<ChildProcess & { pid: number }> {
  const args = [...kinds, '--', 'dash', '-c', 'echo; read line'];
  const holder: ChildProcess = spawn('unshare', args, { stdio: ['pipe', 'pipe', 'pipe'], cwd: '/' });
  const stderr: Buffer[] = [];
  holder.stderr?.on('data', (data: Buffer) => stderr.push(data));
  // Without free file descriptors there are no pipes, and `close` rejects.
  const answered = holder.stdout ? [once(holder.stdout, 'data')] : [];
  await Promise.race([...answered, once(holder, 'close')]);
  if (holder.pid === undefined || holder.exitCode !== null)
    throw refused(
      `userns-remap: no user namespace could be made: ${Buffer.concat(stderr).toString().trim()}`,
    );
  writeFileSync(`/proc/${holder.pid}/uid_map`, formatIdMap(maps.users));
  writeFileSync(`/proc/${holder.pid}/gid_map`, formatIdMap(maps.groups));
  return holder as ChildProcess & { pid: number };
}
