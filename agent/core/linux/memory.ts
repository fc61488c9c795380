import { readFileSync } from 'node:fs';
import { isMainThread } from 'node:worker_threads';
import { countUsedBuffers } from '#proto/base/used-buffers.ts';
import { dropPages, trimAllocator, trimAllocatorAsync } from './sys.ts';

/** A range of this process's address space. */
export interface Mapping {
  readonly start: number;
  readonly bytes: number;
}

/**
 * Returns unneeded memory to the kernel: free blocks of the allocator, and pages of the program file. A page that
 * is still needed is read again from the page cache.
 */
export function giveBackMemory(): void {
  trimAllocator();
  const smaps = readFileSync('/proc/self/smaps', 'utf8');
  for (const { start, bytes } of parseDroppable(smaps, process.execPath)) dropPages(start, bytes);
}

/**
 * Returns the mappings in `smaps` that hold only unchanged pages of the program file. Only these are safe to drop: any other
 * mapping may be replaced between reading `smaps` and dropping its pages.
 */
export function parseDroppable(smaps: string, program: string): Mapping[] {
  return smaps.split(/\n(?=[0-9a-f]+-[0-9a-f]+ )/).flatMap((text) => {
    const head = /^([0-9a-f]+)-([0-9a-f]+) r-[x-]p \S+ \S+ \S+ +(.*)$/m.exec(text);
    if (head?.[3] !== program || !/^Anonymous: +0 kB$/m.test(text)) return [];
    const [start, end] = [head[1], head[2]].map((hex) => Number.parseInt(hex ?? '', 16)) as [number, number];
    return [{ start, bytes: end - start }];
  });
}

/** The allocator is trimmed after this many streamed bytes. Otherwise it holds some 30 MiB of free pages after 64 MiB. */
const TRIM_EVERY_BYTES = 32 * 1024 * 1024;
let untrimmedBytes = 0;

/**
 * Like `countUsedBuffers`, and also returns the freed memory to the kernel. Call it for each chunk of a stream. `copies` is
 * the number of buffers that each byte passes.
 */
export function countStreamed(bytes: number, copies = 1): void {
  countUsedBuffers(bytes * copies);
  untrimmedBytes += bytes;
  if (untrimmedBytes < TRIM_EVERY_BYTES) return;
  untrimmedBytes = 0;
  if (isMainThread) trimAllocatorAsync();
  else trimAllocator();
}

/** Passes a stream on and frees the buffers of its chunks when the reader has taken them. */
export async function* freeingBuffers<Chunk extends Uint8Array>(
  chunks: AsyncIterable<Chunk>,
): AsyncGenerator<Chunk, void, undefined> {
  for await (const chunk of chunks) {
    yield chunk;
    countStreamed(chunk.length);
  }
}
