import { hash } from 'node:crypto';
import { constants, open } from 'node:fs/promises';
import { join } from 'node:path';
import { dataBytesIn, segmentsIn } from './segments.ts';

/*
 * A follower's segments are byte for byte a beginning of the server's, so the two can be compared without reading a record. A tail
 * has a segment's name, an offset, the number of bytes in each sector from there on, and their hash. It shows no data.
 */

/** After a loss of power, each sector of the follower has a beginning of its bytes, and then zeros. */
const SECTOR_BYTES = 512;
/** So many include the header of a page, by which a recycled segment of the server differs even if its rows are alike. */
const SECTORS = 16;
const TAIL = /^([0-9A-F]{24}) (\d{1,10}) ([\d,]{1,100}) ([0-9a-f]{64})$/;

/** Describes the end of a follower's log; undefined if that is empty. */
export async function tailIn(directory: string): Promise<string | undefined> {
  for (const { name, file } of (await segmentsIn(directory)).toReversed()) {
    const count = Math.ceil((await dataBytesIn(join(directory, file))) / SECTOR_BYTES);
    if (count === 0) continue;
    const offset = Math.max(0, count - SECTORS) * SECTOR_BYTES;
    const sectors = await sectorsAt(join(directory, file), offset);
    const lengths = sectors.map((sector) => sector.findLastIndex((byte) => byte !== 0) + 1);
    return `${name} ${offset} ${lengths} ${hashOf(sectors, lengths)}`;
  }
  return undefined;
}

/** Whether the log of a server that does not run ends before a follower's tail, or has other bytes there. */
export async function lacksTail(directory: string, tail: string): Promise<boolean> {
  const [, name, offset, lengths = '', expected] = TAIL.exec(tail) ?? [];
  if (name === undefined) throw new Error(`expected the tail of a log, found ${JSON.stringify(tail)}`);
  const names = (await segmentsIn(directory)).map((segment) => segment.name);
  // The server deletes a segment only when it has later ones, and leaves no gap before those that it prepares.
  if (!names.includes(name)) return names.every((each) => each < name);
  const sectors = await sectorsAt(join(directory, name), Number(offset));
  return hashOf(sectors, lengths.split(',').map(Number)) !== expected;
}

async function sectorsAt(path: string, offset: number): Promise<Buffer[]> {
  await using file = await open(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  const bytes = Buffer.alloc(SECTORS * SECTOR_BYTES);
  await file.read(bytes, 0, bytes.length, offset);
  return Array.from({ length: SECTORS }, (_, at) =>
    bytes.subarray(at * SECTOR_BYTES, (at + 1) * SECTOR_BYTES),
  );
}

function hashOf(sectors: readonly Buffer[], lengths: readonly number[]): string {
  return hash('sha256', Buffer.concat(sectors.map((sector, at) => sector.subarray(0, lengths[at] ?? 0))));
}
