import koffi from 'koffi';
import { SyscallError } from '../sys.ts';

const renameat2 = koffi
  .load('libc.so.6')
  .func('int renameat2(int, const char*, int, const char*, unsigned int)');
const AT_FDCWD = -100;
const RENAME_EXCHANGE = 2;

/** Exchanges two files or folders in one step. */
export function exchangePaths(a: string, b: string): void {
  if (renameat2(AT_FDCWD, a, AT_FDCWD, b, RENAME_EXCHANGE) < 0)
    throw new SyscallError('renameat2', koffi.errno(), `${a} and ${b}`);
}
