import { lastErrno, libcFunction } from '../../c-library.ts';
import { SyscallError } from '../../sys.ts';

/* System calls that only a launcher makes: they change its process for good. */

const native = {
  unshare: libcFunction('int unshare(int)'),
  pivotRoot: libcFunction('int pivot_root(const char*, const char*)'),
  setHostname: libcFunction('int sethostname(const char*, size_t)'),
  fcntl: libcFunction('int fcntl(int, int, long)'),
  execve: libcFunction('int execve(const char*, const char**, const char**)'),
};

export const CLONE = {
  NEWNS: 0x20000,
  NEWUTS: 0x4000000,
  NEWIPC: 0x8000000,
  NEWPID: 0x20000000,
  NEWNET: 0x40000000,
} as const;
const F_SETFD = 2;

function check(call: string, result: number, subject: string): void {
  if (result < 0) throw new SyscallError(call, lastErrno(), subject);
}

/** Moves this thread into new namespaces; a new PID namespace is for its later children only. */
export function unshare(flags: number): void {
  check('unshare', native.unshare(flags), `0x${flags.toString(16)}`);
}

/** Gives this thread a host name of its own. */
export function useHostname(name: string): void {
  unshare(CLONE.NEWUTS);
  check('sethostname', native.setHostname(name, Buffer.byteLength(name)), name);
}

/** Makes the working directory the root. The old root is then mounted on top of it (pivot_root(2)). */
export function pivotRootHere(): void {
  check('pivot_root', native.pivotRoot('.', '.'), '.');
}

/** Replaces this process by a program, which inherits `descriptors`. Returns only by throwing. */
export function execute(
  argv: readonly [string, ...string[]],
  env: Readonly<Record<string, string>>,
  descriptors: readonly number[],
): void {
  // Node marks all descriptors as close-on-exec when it starts.
  for (const fd of descriptors) check('fcntl', native.fcntl(fd, F_SETFD, 0), `descriptor ${fd}`);
  const pairs = Object.entries(env).map(([name, value]) => `${name}=${value}`);
  check('execve', native.execve(argv[0], [...argv, null], [...pairs, null]), argv[0]);
}
