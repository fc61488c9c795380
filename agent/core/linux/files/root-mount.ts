import { closeSync, openSync } from 'node:fs';
import { lastErrno, libcFunction } from '../c-library.ts';
import { SyscallError } from '../sys.ts';
import { Handle } from './handle.ts';

const unshare = libcFunction('int unshare(int)');
const setns = libcFunction('int setns(int, int)');
/** Older C libraries have no function for open_tree(2). Its number is the same on all processors. */
const syscall = libcFunction('long syscall(long, long, const char*, unsigned long)');
const SYS_OPEN_TREE = 428;

const AT_FDCWD = -100;
const CLONE_FS = 0x200;
const CLONE_NEWNS = 0x20000;
const OPEN_TREE_CLONE = 1;
const O_CLOEXEC = 0o2000000;

/**
 * Opens the root file system of a mount namespace without the file systems that are mounted in it. Only for a process that
 * ends afterwards: the calling thread loses its working directory.
 */
export function openRootMount(namespace: Handle): Handle {
  using stack = new DisposableStack();
  const home = stack.adopt(openSync('/proc/thread-self/ns/mnt', 'r'), closeSync);
  const other = stack.adopt(openSync(namespace.path, 'r'), closeSync);
  // The kernel refuses setns(2) to a thread that shares its root directory with other threads.
  checked('unshare', unshare(CLONE_FS));
  checked('setns', setns(other, CLONE_NEWNS));
  let tree: number;
  try {
    tree = checked('open_tree', syscall(SYS_OPEN_TREE, AT_FDCWD, '/', OPEN_TREE_CLONE | O_CLOEXEC));
  } finally {
    checked('setns', setns(home, CLONE_NEWNS));
  }
  return Handle.open(`/proc/self/fd/${stack.adopt(tree, closeSync)}`);
}

function checked(call: string, result: number): number {
  if (result < 0) throw new SyscallError(call, lastErrno(), 'root of a mount namespace');
  return result;
}
