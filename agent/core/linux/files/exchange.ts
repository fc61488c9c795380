import { lastErrno, libcFunction } from '../c-library.ts';
import { SyscallError } from '../sys.ts';

const renameat2 = libcFunction('int renameat2(int, const char*, int, const char*, unsigned int)');
const AT_FDCWD = -100;
const RENAME_EXCHANGE = 2;

/** Exchanges two files or folders in one step. */
export function exchangePaths(a: string, b: string): void {
  if (renameat2(AT_FDCWD, a, AT_FDCWD, b, RENAME_EXCHANGE) < 0)
    throw new SyscallError('renameat2', lastErrno(), `${a} and ${b}`);
}
