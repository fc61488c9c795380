import { lstatSync } from 'node:fs';
import { open, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import type { Segment } from '../follower/plan/chain.ts';

/** The timeline and the segment's number. pg_receivewal adds the suffix until the file is complete. */
const SEGMENT_FILE = /^([0-9A-F]{24})(\.partial)?$/;
/** A rename between the listing and the look at a file needs another listing. The follower renames rarely. */
const LISTINGS_MAX = 5;
const CHUNK_BYTES = 2 ** 20;

/** Returns the segments in a directory, sorted by name. Of a partial and a complete file with one name, the complete one counts. */
export async function segmentsIn(directory: string): Promise<Segment[]> {
  for (let count = 1; ; count++) {
    const files = (await readdir(directory)).filter((file) => SEGMENT_FILE.test(file)).sort();
    const found = files.map((file) => ({
      file,
      stats: lstatSync(join(directory, file), { throwIfNoEntry: false }),
    }));
    if (count < LISTINGS_MAX && found.some(({ stats }) => stats === undefined)) continue;
    return found
      .flatMap(({ file, stats }) =>
        stats?.isFile()
          ? { name: file.slice(0, 24), file, bytes: stats.size, isPartial: file.length > 24 }
          : [],
      )
      .filter(({ name }, index, all) => all[index - 1]?.name !== name);
  }
}

/** Returns the regular files that a recovery may read. */
export async function readableFilesIn(directory: string): Promise<string[]> {
  const entries = await readdir(directory, { withFileTypes: true });
  return entries.flatMap((entry) => (entry.isFile() ? entry.name : []));
}

/** Returns the length of a file without the zeros at its end. */
export async function dataBytesIn(path: string): Promise<number> {
  await using file = await open(path);
  const [chunk, zeros] = [Buffer.alloc(CHUNK_BYTES), Buffer.alloc(CHUNK_BYTES)];
  for (let end = (await file.stat()).size; end > 0; end -= CHUNK_BYTES) {
    const start = Math.max(0, end - CHUNK_BYTES);
    await file.read(chunk, 0, end - start, start);
    if (!chunk.equals(zeros)) return start + chunk.findLastIndex((byte) => byte !== 0) + 1;
  }
  return 0;
}

/** Returns the length of the record at an offset, with which each record begins. pg_waldump prints it only for valid ones. */
export async function lengthAt(path: string, offset: number): Promise<number> {
  await using file = await open(path);
  return (await file.read(Buffer.alloc(4), 0, 4, offset)).buffer.readUInt32LE();
}
