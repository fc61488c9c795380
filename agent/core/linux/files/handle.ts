import { closeSync, constants, fstatSync, openSync, readSync, type Stats } from 'node:fs';
import { constants as os } from 'node:os';
import { refused, type ShoalError } from '#proto/base/errors.ts';
import { lastErrno, libcFunction } from '../c-library.ts';
import { SyscallError, type SysPath } from '../sys.ts';

/** The C library has no function for openat2(2). Its number is the same on all processors. */
const syscall = libcFunction('long syscall(long, long, const void*, const void*, size_t)');
const SYS_OPENAT2 = 437;
/** libc's close: on a worker thread, Node's own close warns about descriptors that Node did not open. */
const close = libcFunction('int close(int)');

const AT_FDCWD = -100;
const O_PATH = 0o10000000;
const O_CLOEXEC = 0o2000000;
const RESOLVE = { NO_XDEV: 1, NO_MAGICLINKS: 2, NO_SYMLINKS: 4, BENEATH: 8, IN_ROOT: 16 } as const;
/** The kernel gives up with EAGAIN if anything on the machine is renamed or mounted while it resolves `..`. */
const TRIES_MAX = 1000;

const NUL = Buffer.alloc(1);
/** A `struct open_how`: flags, mode and resolve flags, 8 bytes each. */
const how = Buffer.alloc(24);

/**
 * A descriptor that refers to a file without opening its content (O_PATH). It keeps referring to that file, whatever
 * other processes rename or replace.
 */
export class Handle implements Disposable {
  /** The file's path for system calls. For a folder, it is only safe to append one name, without following a link there. */
  readonly path: string;
  #fd: number;

  private constructor(from: number, path: SysPath, flags: number, resolve: number) {
    this.#fd = openat2(from, path, O_PATH | O_CLOEXEC | flags, resolve);
    this.path = `/proc/self/fd/${this.#fd}`;
  }

  /** Opens a trusted path: one that no container can change. */
  static open(path: SysPath): Handle {
    return new Handle(AT_FDCWD, path, 0, 0);
  }

  /** Like `open`; if the last name is a symbolic link, refers to the link itself. */
  static openUnfollowed(path: SysPath): Handle {
    return new Handle(AT_FDCWD, path, constants.O_NOFOLLOW, 0);
  }

  /** Opens a path as if this folder were the root directory. With `sameMount`, throws EXDEV at a mount point. */
  inRoot(path: SysPath, { sameMount = false } = {}): Handle {
    const resolve = RESOLVE.IN_ROOT | RESOLVE.NO_MAGICLINKS | (sameMount ? RESOLVE.NO_XDEV : 0);
    return new Handle(this.#fd, path, 0, resolve);
  }

  /** Opens a path below this folder. Throws EXDEV at a symbolic link that is absolute or leads out of the folder. */
  beneath(path: SysPath): Handle {
    return new Handle(this.#fd, path, 0, RESOLVE.BENEATH | RESOLVE.NO_MAGICLINKS);
  }

  /** Opens a folder below this one; undefined if a path component is missing, a symbolic link or not a folder. */
  folderBelow(path: SysPath): Handle | undefined {
    const name = path.length === 0 ? '.' : path;
    return unlessMissing(
      () => new Handle(this.#fd, name, constants.O_DIRECTORY, RESOLVE.BENEATH | RESOLVE.NO_SYMLINKS),
    );
  }

  stat(): Stats {
    return fstatSync(this.#fd);
  }

  [Symbol.dispose](): void {
    if (this.#fd >= 0) close(this.#fd);
    this.#fd = -1;
  }
}

function openat2(from: number, path: SysPath, flags: number, resolve: number): number {
  const name = Buffer.concat([typeof path === 'string' ? Buffer.from(path) : path, NUL]);
  if (name.indexOf(0) < name.length - 1) throw new SyscallError('openat2', os.errno.EINVAL, path.toString());
  how.writeUInt32LE(flags, 0);
  how.writeUInt32LE(resolve, 16);
  for (let left = TRIES_MAX; ; left--) {
    const fd = Number(syscall(SYS_OPENAT2, from, name, how, how.length));
    if (fd >= 0) return fd;
    const errno = lastErrno();
    if (errno !== os.errno.EAGAIN || left === 1) throw new SyscallError('openat2', errno, path.toString());
  }
}

/** Returns the result of `open`; undefined if its path leads to no file. */
export function unlessMissing<T>(open: () => T): T | undefined {
  try {
    return open();
  } catch (error) {
    if (['ENOENT', 'ENOTDIR', 'ELOOP'].includes((error as NodeJS.ErrnoException).code ?? ''))
      return undefined;
    throw error;
  }
}

/** Throws FAILED_PRECONDITION if this process cannot call openat2(2), which keeps file operations within containers. */
export function requireOpenat2(): void {
  try {
    Handle.open('/')[Symbol.dispose]();
  } catch (error) {
    if (!(error instanceof SyscallError && ['ENOSYS', 'EPERM'].includes(error.code))) throw error;
    throw refused(
      `the system call openat2 fails with ${error.code}, and Shoal needs it to keep file operations within containers: use Linux 5.10 or later, and allow openat2 in any seccomp filter that the daemon runs under`,
      { cause: error },
    );
  }
}

/** Device number of /dev/null, which users mount over a file to empty it. */
const NULL_DEVICE = 0x103;

/**
 * Returns the text of a file in a root file system; undefined if it is missing. Never waits: throws FAILED_PRECONDITION for
 * a pipe, a device, a file with an fcntl(2) lease, or a file larger than `bytesMax`. For `sameMount`, see `inRoot`.
 */
export function readTextInRoot(
  root: Handle,
  path: string,
  { bytesMax, sameMount = false }: { bytesMax: number; sameMount?: boolean },
): string | undefined {
  using file = unlessMissing(() => root.inRoot(path, { sameMount }));
  if (file === undefined) return undefined;
  const stats = file.stat();
  if (stats.isCharacterDevice() && stats.rdev === NULL_DEVICE) return '';
  if (!stats.isFile()) throw unreadable(path, `it is ${kindOf(stats)}, not a regular file`);
  if (stats.size > bytesMax)
    throw unreadable(path, `it has ${stats.size} bytes, more than the ${bytesMax} allowed`);
  const fd = openWithoutWaiting(file.path, constants.O_RDONLY);
  if (fd === undefined) throw unreadable(path, 'a process holds a lease on it');
  try {
    const content = Buffer.allocUnsafe(stats.size);
    return content.toString('utf8', 0, readSync(fd, content));
  } finally {
    closeSync(fd);
  }
}

/**
 * Opens a regular file; undefined if another process holds a lease on it (fcntl(2)). A blocking open would wait 45 seconds
 * for the lease. After this attempt, too, the kernel breaks the lease when that time has passed.
 */
export function openWithoutWaiting(path: string, flags: number): number | undefined {
  try {
    return openSync(path, flags | constants.O_NONBLOCK);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EAGAIN') return undefined;
    throw error;
  }
}

function kindOf(stats: Stats): string {
  if (stats.isDirectory()) return 'a directory';
  if (stats.isFIFO()) return 'a named pipe';
  return stats.isSocket() ? 'a socket' : 'a device';
}

function unreadable(path: string, reason: string): ShoalError {
  return refused(`cannot read ${path}: ${reason}`);
}
