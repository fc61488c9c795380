import { libcFunction } from '../c-library.ts';

const syncFileRange = libcFunction('int sync_file_range(int, int64_t, int64_t, unsigned int)');
const SYNC_FILE_RANGE_WRITE = 2;

/** Makes the kernel begin to write a file to its disk. Promises nothing: a later sync waits, and reports any failure. */
export function startWriteback(fd: number): void {
  syncFileRange(fd, 0, 0, SYNC_FILE_RANGE_WRITE);
}
