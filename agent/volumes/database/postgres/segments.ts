import { lstatSync } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import type { Segment } from '../follower/plan/chain.ts';

/** The timeline and the segment's number. pg_receivewal adds the suffix until the file is complete. */
const SEGMENT_FILE = /^([0-9A-F]{24})(\.partial)?$/;
/** A rename between the listing and the look at a file needs another listing. The follower renames rarely. */
const LISTINGS_MAX = 5;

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
