/**
 * System calls that Node lacks, called through FFI. A wrong prototype crashes the process. setns and unshare act on
 * the calling thread: never `await` between leaving a namespace and returning to it.
 */
import { closeSync, openSync } from 'node:fs';
import { constants } from 'node:os';
import koffi from 'koffi';
import { type CFunction, lastErrno, libcFunction } from './c-library.ts';

const native = {
  mount: libcFunction('int mount(const char*, const char*, const char*, unsigned long, const char*)'),
  umount2: libcFunction('int umount2(const char*, int)'),
  mknod: libcFunction('int mknod(const char*, unsigned int, unsigned long)'),
  mkfifo: libcFunction('int mkfifo(const char*, unsigned int)'),
  lsetxattr: libcFunction('int lsetxattr(const char*, const char*, const void*, size_t, int)'),
  lgetxattr: libcFunction('int64_t lgetxattr(const char*, const char*, _Out_ void*, size_t)'),
  llistxattr: libcFunction('int64_t llistxattr(const char*, _Out_ void*, size_t)'),
  flock: libcFunction('int flock(int, int)'),
  syncfs: libcFunction('int syncfs(int)'),
  unshare: libcFunction('int unshare(int)'),
  setns: libcFunction('int setns(int, int)'),
  socket: libcFunction('int socket(int, int, int)'),
  bind: libcFunction('int bind(int, const void*, uint32_t)'),
  setsockopt: libcFunction('int setsockopt(int, int, int, const void*, uint32_t)'),
  connect: libcFunction('int connect(int, const void*, uint32_t)'),
  send: libcFunction('int64_t send(int, const void*, size_t, int)'),
  recv: libcFunction('int64_t recv(int, _Out_ void*, size_t, int)'),
  ioctl: libcFunction('int ioctl(int, unsigned long, _Inout_ void*)'),
  listen: libcFunction('int listen(int, int)'),
  accept4: libcFunction('int accept4(int, void*, void*, int)'),
  recvmsg: libcFunction('int64_t recvmsg(int, _Inout_ void*, int)'),
  sendmsg: libcFunction('int64_t sendmsg(int, const void*, int)'),
};

/** A failed system call with the name of its error, such as ENOENT or EBUSY. */
export class SyscallError extends Error {
  readonly code: string;
  readonly errno: number;

  constructor(call: string, errno: number, subject: string) {
    const code = errnoNames.get(errno) ?? `errno ${errno}`;
    super(`${call} ${subject}: ${code}`);
    this.name = 'SyscallError';
    this.code = code;
    this.errno = errno;
  }
}

const errnoNames = new Map(Object.entries(constants.errno).map(([name, number]) => [number, name]));

function checked(call: string, result: number, subject: string): number {
  if (result < 0) throw new SyscallError(call, lastErrno(), subject);
  return result;
}

export const MS = {
  RDONLY: 1,
  NOSUID: 2,
  NODEV: 4,
  NOEXEC: 8,
  REMOUNT: 32,
  BIND: 4096,
  REC: 16384,
  UNBINDABLE: 1 << 17,
  PRIVATE: 1 << 18,
  SLAVE: 1 << 19,
  SHARED: 1 << 20,
} as const;

/** mount(2). `data` is the file system's option string, at most 4,095 bytes. */
export function mount(source: string, target: string, type: string, flags: number, data = ''): void {
  checked('mount', native.mount(source, target, type, flags, data), target);
}

/** Like `mount`, on another thread: mounting an overlay creates files in its layers, which may take long. */
export async function mountAsync(
  source: string,
  target: string,
  type: string,
  flags: number,
  data = '',
): Promise<void> {
  await checkedAsync('mount', native.mount.async(source, target, type, flags, data), target);
}

async function checkedAsync(
  call: string,
  running: ReturnType<CFunction['async']>,
  subject: string,
): Promise<number> {
  const { result, errno } = await running;
  if (result < 0) throw new SyscallError(call, errno, subject);
  return result;
}

const MNT_DETACH = 2;

/** Unmounts immediately; processes that use the mount keep it until they leave. */
export function unmountDetach(target: string): void {
  checked('umount2', native.umount2(target, MNT_DETACH), target);
}

/** Like `unmountDetach`, on another thread, because the kernel waits for an RCU grace period. */
export async function unmountDetachAsync(target: string): Promise<void> {
  await checkedAsync('umount2', native.umount2.async(target, MNT_DETACH), target);
}

/** Writes a whole file system to its disk, on another thread. `path` is a folder in it. */
export async function syncFileSystem(path: string): Promise<void> {
  const folder = openSync(path, 'r');
  try {
    await checkedAsync('syncfs', native.syncfs.async(folder), path);
  } finally {
    closeSync(folder);
  }
}

/** Like `syncFileSystem`, but blocks the thread. */
export function syncFileSystemNow(path: string): void {
  const folder = openSync(path, 'r');
  try {
    checked('syncfs', native.syncfs(folder), path);
  } finally {
    closeSync(folder);
  }
}

/** A path as text, or as bytes if it may be invalid UTF-8. */
export type SysPath = string | Buffer;

function cPath(path: SysPath): string | Buffer {
  if (typeof path === 'string') return path;
  const terminated = Buffer.allocUnsafe(path.length + 1);
  terminated.set(path);
  terminated[path.length] = 0;
  return terminated;
}

/** mknod(2); `mode` includes the file type (S_IFCHR …). */
export function mknod(path: SysPath, mode: number, major: number, minor: number): void {
  const device = ((minor & 0xff) | ((major & 0xfff) << 8) | ((minor & ~0xff) << 12)) >>> 0;
  checked('mknod', native.mknod(cPath(path), mode, device), path.toString());
}

export function mkfifo(path: SysPath, mode: number): void {
  checked('mkfifo', native.mkfifo(cPath(path), mode), path.toString());
}

/** Sets an extended attribute of a file; does not follow symbolic links. */
export function setXattr(path: SysPath, name: string, value: Uint8Array): void {
  checked('lsetxattr', native.lsetxattr(cPath(path), name, value, value.length, 0), `${path} ${name}`);
}

/** Like `setXattr`, on another thread, because the file system may be frozen. */
export async function setXattrAsync(path: string, name: string, value: Uint8Array): Promise<void> {
  await checkedAsync(
    'lsetxattr',
    native.lsetxattr.async(path, name, value, value.length, 0),
    `${path} ${name}`,
  );
}

/** Linux limits a value and the list of names to this size. Reused, as trees have many files. */
const xattrBuffer = Buffer.alloc(65_536);

/** Returns an extended attribute; undefined if the file does not have it or its file system supports none. */
export function getXattr(path: SysPath, name: string): Buffer | undefined {
  const length = Number(native.lgetxattr(cPath(path), name, xattrBuffer, xattrBuffer.length));
  if (length >= 0) return Buffer.from(xattrBuffer.subarray(0, length));
  const errno = lastErrno();
  if (errno === constants.errno.ENODATA || errno === constants.errno.EOPNOTSUPP) return undefined;
  throw new SyscallError('lgetxattr', errno, `${path} ${name}`);
}

export function listXattrs(path: SysPath): string[] {
  const length = Number(native.llistxattr(cPath(path), xattrBuffer, xattrBuffer.length));
  if (length < 0) {
    const errno = lastErrno();
    if (errno === constants.errno.EOPNOTSUPP) return [];
    throw new SyscallError('llistxattr', errno, path.toString());
  }
  if (length === 0) return [];
  return xattrBuffer
    .toString('latin1', 0, length)
    .split('\0')
    .filter((name) => name !== '');
}

const LOCK_SH = 1;
const LOCK_EX = 2;
const LOCK_NB = 4;

/**
 * Takes a lock on an open file. Returns false if another process holds it. Closing the descriptor
 * releases it.
 */
export function tryLock(fd: number, kind: 'exclusive' | 'shared' = 'exclusive'): boolean {
  if (native.flock(fd, (kind === 'shared' ? LOCK_SH : LOCK_EX) | LOCK_NB) === 0) return true;
  const errno = lastErrno();
  if (errno === constants.errno.EWOULDBLOCK) return false;
  throw new SyscallError('flock', errno, `descriptor ${fd}`);
}

const CLONE_NEWNS = 0x20000;

/** Moves this thread into a copy of its mount namespace, for good. */
export function enterNewMountNamespace(): void {
  checked('unshare', native.unshare(CLONE_NEWNS), 'mount namespace');
}

const CLONE_NEWNET = 0x40000000;

/** Runs `work` synchronously in the network namespace at a path such as /proc/PID/ns/net. */
export function inNetworkNamespace<T>(path: string, work: () => T): T {
  const target = openSync(path, 'r');
  try {
    return inOtherNamespace(() => checked('setns', native.setns(target, CLONE_NEWNET), path), work);
  } finally {
    closeSync(target);
  }
}

/**
 * Runs `work` synchronously in a new network namespace. The kernel removes the namespace when no process,
 * descriptor or mount refers to it.
 */
export function inNewNetworkNamespace<T>(work: () => T): T {
  return inOtherNamespace(() => checked('unshare', native.unshare(CLONE_NEWNET), 'network namespace'), work);
}

function inOtherNamespace<T>(leave: () => void, work: () => T): T {
  const home = openSync('/proc/thread-self/ns/net', 'r');
  try {
    leave();
    try {
      return work();
    } finally {
      checked('setns', native.setns(home, CLONE_NEWNET), 'own network namespace');
    }
  } finally {
    closeSync(home);
  }
}

/** Raw sockets for protocols that Node's net module lacks (SOCK_SEQPACKET, netlink). */
export const rawSocket = {
  open(domain: number, type: number, protocol: number): number {
    return checked('socket', native.socket(domain, type, protocol), `domain ${domain}`);
  },
  bind(fd: number, address: Uint8Array): void {
    checked('bind', native.bind(fd, address, address.length), `descriptor ${fd}`);
  },
  setOption(fd: number, level: number, option: number, value: number): void {
    const bytes = new Uint8Array(Int32Array.of(value).buffer);
    checked('setsockopt', native.setsockopt(fd, level, option, bytes, 4), `descriptor ${fd}`);
  },
  /**
   * Lets a classic BPF program choose the socket for each datagram, among those with the same address
   * (SO_ATTACH_REUSEPORT_CBPF).
   */
  chooseByFilter(fd: number, program: Buffer): void {
    // struct sock_fprog: number of instructions of 8 bytes, and at 8 their address.
    const description = Buffer.alloc(16);
    description.writeUInt16LE(program.length / 8);
    description.writeBigUInt64LE(koffi.address(program), 8);
    checked('setsockopt', native.setsockopt(fd, 1, 51, description, 16), `descriptor ${fd}`);
  },
  connect(fd: number, address: Uint8Array): void {
    checked('connect', native.connect(fd, address, address.length), `descriptor ${fd}`);
  },
  /** Returns the number of bytes sent; throws SyscallError EAGAIN if the call would block. */
  send(fd: number, data: Uint8Array): number {
    return checked('send', Number(native.send(fd, data, data.length, MSG_NOSIGNAL)), `descriptor ${fd}`);
  },
  /** Like `send`, on another thread, for messages that the kernel processes before the call returns. */
  sendAside(fd: number, data: Uint8Array): Promise<number> {
    return checkedAsync('send', native.send.async(fd, data, data.length, MSG_NOSIGNAL), `descriptor ${fd}`);
  },
  /** Returns the number of bytes received, 0 at the end of the stream, or undefined if no data is available yet. */
  receive(fd: number, into: Uint8Array): number | undefined {
    const length = Number(native.recv(fd, into, into.length, MSG_DONTWAIT));
    if (length >= 0) return length;
    const errno = lastErrno();
    if (errno === constants.errno.EAGAIN) return undefined;
    throw new SyscallError('recv', errno, `descriptor ${fd}`);
  },
  /** sendmsg(2); `message` is a `struct msghdr`. */
  sendMessage(fd: number, message: Uint8Array): void {
    checked('sendmsg', Number(native.sendmsg(fd, message, MSG_NOSIGNAL)), `descriptor ${fd}`);
  },
  /** recvmsg(2); `message` is a `struct msghdr`. Returns false if no message has arrived yet. */
  receiveMessage(fd: number, message: Uint8Array): boolean {
    if (native.recvmsg(fd, message, MSG_DONTWAIT | MSG_CMSG_CLOEXEC) >= 0) return true;
    const errno = lastErrno();
    if (errno === constants.errno.EAGAIN) return false;
    throw new SyscallError('recvmsg', errno, `descriptor ${fd}`);
  },
} as const;

const MSG_DONTWAIT = 0x40;
const MSG_NOSIGNAL = 0x4000;
const MSG_CMSG_CLOEXEC = 0x40000000;

export const SOCKET_CONSTANTS = {
  AF_UNIX: 1,
  STREAM: 1,
  DGRAM: 2,
  SEQPACKET: 5,
  NONBLOCK: 0o4000,
  CLOEXEC: 0o2000000,
} as const;

/**
 * Returns the `struct sockaddr_un` of a path of at most 107 bytes. For a longer path, callers open its folder and address
 * the socket through /proc/self/fd.
 */
export function unixAddress(path: string): Buffer {
  const address = Buffer.alloc(2 + Buffer.byteLength(path) + 1);
  if (address.length > 110) throw new SyscallError('connect', constants.errno.ENAMETOOLONG, path);
  address.writeUInt16LE(SOCKET_CONSTANTS.AF_UNIX, 0);
  address.write(path, 2);
  return address;
}

/** Starts to listen on a bound unix socket. */
export function listenOn(fd: number): void {
  checked('listen', native.listen(fd, 1), `descriptor ${fd}`);
}

/** Accepts the next connection of a non-blocking listener; returns undefined if there is none yet. */
export function acceptOn(fd: number): number | undefined {
  const accepted = native.accept4(fd, null, null, SOCKET_CONSTANTS.NONBLOCK | SOCKET_CONSTANTS.CLOEXEC);
  if (accepted >= 0) return accepted;
  const errno = lastErrno();
  if (errno === constants.errno.EAGAIN) return undefined;
  throw new SyscallError('accept4', errno, `descriptor ${fd}`);
}

const FSCONFIG_SET_STRING = 1;
const FSCONFIG_CMD_CREATE = 6;
const MOVE_MOUNT_F_EMPTY_PATH = 4;
const FD_CLOEXEC_FLAG = 1;

/** The newer mount calls (glibc 2.36, Linux 5.2), for option lists that exceed the one page of mount(2). */
const newMount = lazily(() => ({
  fsopen: libcFunction('int fsopen(const char*, unsigned int)'),
  fsconfig: libcFunction('int fsconfig(int, unsigned int, const char*, const char*, int)'),
  fsmount: libcFunction('int fsmount(int, unsigned int, unsigned int)'),
  moveMount: libcFunction('int move_mount(int, const char*, int, const char*, unsigned int)'),
  openTree: libcFunction('int open_tree(int, const char*, unsigned int)'),
  mountSetattr: libcFunction('int mount_setattr(int, const char*, unsigned int, const void*, size_t)'),
}));

function lazily<T>(make: () => T): () => T {
  let result: T | undefined;
  return () => {
    result ??= make();
    return result;
  };
}

/** Mounts a file system with one fsconfig(2) call for each option, without a limit on their total length. */
export function mountWithOptions(
  type: string,
  target: string,
  options: readonly (readonly [name: string, value: string])[],
): void {
  const calls = newMount();
  const context = checked('fsopen', calls.fsopen(type, FD_CLOEXEC_FLAG), type);
  try {
    for (const [name, value] of options)
      checked('fsconfig', calls.fsconfig(context, FSCONFIG_SET_STRING, name, value, 0), `${name}=${value}`);
    checked('fsconfig', calls.fsconfig(context, FSCONFIG_CMD_CREATE, null, null, 0), target);
    const mounted = checked('fsmount', calls.fsmount(context, FD_CLOEXEC_FLAG, 0), target);
    try {
      checked('move_mount', calls.moveMount(mounted, '', AT_FDCWD, target, MOVE_MOUNT_F_EMPTY_PATH), target);
    } finally {
      closeSync(mounted);
    }
  } finally {
    closeSync(context);
  }
}

const AT_FDCWD = -100;
const AT_EMPTY_PATH = 0x1000;
const OPEN_TREE_CLONE = 1;
const O_CLOEXEC = 0o2000000;
const MOUNT_ATTR_IDMAP = 0x100000n;

/**
 * Creates an idmapped bind mount of `source` at `target`: a file owned by id N on disk appears as owned by the host id
 * to which `userNamespace` maps N. Needs Linux 5.12 and a file system that supports idmapped mounts.
 */
export function bindMapped(source: string, target: string, userNamespace: number): void {
  const calls = newMount();
  const tree = checked('open_tree', calls.openTree(AT_FDCWD, source, OPEN_TREE_CLONE | O_CLOEXEC), source);
  try {
    const attributes = Buffer.alloc(32);
    attributes.writeBigUInt64LE(MOUNT_ATTR_IDMAP, 0);
    attributes.writeBigUInt64LE(BigInt(userNamespace), 24);
    const { length } = attributes;
    checked('mount_setattr', calls.mountSetattr(tree, '', AT_EMPTY_PATH, attributes, length), source);
    checked('move_mount', calls.moveMount(tree, '', AT_FDCWD, target, MOVE_MOUNT_F_EMPTY_PATH), target);
  } finally {
    closeSync(tree);
  }
}

/** Returns whether the kernel has mount_setattr(2). The call fails in any case, because its descriptor is invalid. */
export function hasMountAttributes(): boolean {
  try {
    newMount().mountSetattr(-1, '', AT_EMPTY_PATH, Buffer.alloc(32), 32);
  } catch {
    // The C library is older than the call.
    return false;
  }
  return lastErrno() !== constants.errno.ENOSYS;
}

/** Calls ioctl(2) with a buffer that the kernel may read and write. */
export function ioctl(fd: number, request: number, argument: Uint8Array): void {
  checked('ioctl', native.ioctl(fd, request, argument), `descriptor ${fd} request ${request}`);
}

/** Number of the call bpf(2), for which the C library has no function. */
const SYS_BPF: Readonly<Record<string, number>> = { x64: 321, arm64: 280 };
const BPF_PROG_LOAD = 5;
const BPF_PROG_TYPE_SCHED_CLS = 3;
/** Attempts, as in libbpf. The kernel fails with EAGAIN if the thread gets a signal while a program is verified. */
const LOADS_MAX = 5;

const bpfCall = lazily(() => libcFunction('long syscall(long, int, const void*, unsigned int)'));

function bpf(command: number, attributes: Buffer, length: number): number {
  const number = SYS_BPF[process.arch] ?? -1;
  for (let left = LOADS_MAX; ; left--) {
    const result = Number(bpfCall()(number, command, attributes, length));
    if (result < 0 && left > 1 && lastErrno() === constants.errno.EAGAIN) continue;
    return checked('bpf', result, 'program');
  }
}

/** Loads an eBPF program for the packets of a network device. Returns its descriptor. */
export function loadPacketProgram(instructions: Buffer): number {
  const attributes = Buffer.alloc(64);
  const license = Buffer.from('Apache-2.0\0');
  // A single buffer, so that all parts stay allocated during the system call.
  const all = Buffer.concat([attributes, instructions, license]);
  const start = koffi.address(all);
  all.writeUInt32LE(BPF_PROG_TYPE_SCHED_CLS, 0);
  all.writeUInt32LE(instructions.length / 8, 4);
  all.writeBigUInt64LE(start + BigInt(attributes.length), 8);
  all.writeBigUInt64LE(start + BigInt(attributes.length + instructions.length), 16);
  return bpf(BPF_PROG_LOAD, all, attributes.length);
}

const MADV_DONTNEED = 4;

const memory = lazily(() => ({
  madvise: libcFunction('int madvise(uintptr_t, size_t, int)'),
  mallocTrim: libcFunction('int malloc_trim(size_t)'),
}));

/** Discards the pages of a mapping. Data that is not backed by a file is lost. */
export function dropPages(start: number, bytes: number): void {
  checked('madvise', memory().madvise(start, bytes, MADV_DONTNEED), start.toString(16));
}

/** Returns unused memory of malloc(3) to the kernel. */
export function trimAllocator(): void {
  memory().mallocTrim(0);
}

/**
 * Like `trimAllocator`, on another thread and without waiting for the result. The event loop only blocks if it
 * allocates memory meanwhile.
 */
export function trimAllocatorAsync(): void {
  memory()
    .mallocTrim.async(0)
    .catch(() => undefined);
}

/** The C library has no function for keyctl(2). */
const keyctl = libcFunction('long syscall(long, long, const char*)');
const KEYCTL_NUMBERS: Readonly<Record<string, number>> = { x64: 250, arm64: 219 };
const KEYCTL_JOIN_SESSION_KEYRING = 1;

/**
 * Replaces the session keyring of this thread, and of the processes it starts from now on, by an empty one.
 * Containers would otherwise inherit the keys of the session that started the daemon. Returns false if the kernel
 * has no keyrings or refuses.
 */
export function joinNewSessionKeyring(): boolean {
  const number = KEYCTL_NUMBERS[process.arch];
  return number !== undefined && Number(keyctl(number, KEYCTL_JOIN_SESSION_KEYRING, null)) >= 0;
}
