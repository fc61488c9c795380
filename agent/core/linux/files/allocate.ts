import { libcFunction } from '../c-library.ts';
import { SyscallError } from '../sys.ts';

const fallocate = libcFunction('int posix_fallocate64(int, int64_t, int64_t)');
const fallocateWithMode = libcFunction('int fallocate64(int, int, int64_t, int64_t)');
const FALLOC_FL_KEEP_SIZE = 1;

/** Gives a file disk space without writing it. */
export function allocate(fd: number, bytes: number): void {
  const errno = fallocate(fd, 0, bytes);
  if (errno !== 0) throw new SyscallError('posix_fallocate', errno, `descriptor ${fd}`);
}

/** Gives a file the disk space to grow to this size. Does nothing if the file system lacks the space or the feature. */
export function tryReserve(fd: number, bytes: number): void {
  fallocateWithMode(fd, FALLOC_FL_KEEP_SIZE, 0, bytes);
}
