/** Used stream buffers are garbage-collected after this many bytes. A collection takes less than a millisecond. */
const FREE_EVERY_BYTES = 4 * 1024 * 1024;
let unfreedBytes = 0;

/**
 * Counts the bytes of buffers that streams on this thread have used, and frees them at intervals if Node was started with
 * --expose-gc. Otherwise V8 keeps more than 60 MiB of them, and collects the whole heap whenever they add up to half of it.
 */
export function countUsedBuffers(bytes: number): void {
  unfreedBytes += bytes;
  if (unfreedBytes < FREE_EVERY_BYTES) return;
  unfreedBytes = 0;
  (globalThis as { gc?: (opts: object) => void }).gc?.({ type: 'minor', execution: 'sync' });
}
