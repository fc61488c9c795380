import { libcFunction } from '../c-library.ts';
import { SyscallError } from '../sys.ts';

const fallocate = libcFunction('int posix_fallocate64(int, int64_t, int64_t)');

/** Gives a file disk space without writing it. */
export function allocate(fd: number, bytes: number): void {
  const errno = fallocate(fd, 0, bytes);
  if (errno !== 0) throw new SyscallError('posix_fallocate', errno, `descriptor ${fd}`);
}
