import type { OomKill } from '#proto/types/objects.ts';
import type { ByteReader, ByteWriter } from './bytes.ts';

/** Ends the body of a task with a kill, and no other: neither a number nor UTF-8 ends with this byte. */
const MARK = Buffer.of(0xff);
const FLAGS = { limit: 1, openPorts: 2 } as const;

/** Writes the last field of a task's body. The list of open ports precedes it even if the task has none. */
export function writeOomKill(writer: ByteWriter, kill: OomKill, hasOpenPorts: boolean): void {
  writer.count((kill.limitBytes === undefined ? 0 : FLAGS.limit) + (hasOpenPorts ? FLAGS.openPorts : 0));
  writer.count(kill.atMs);
  writer.count(kill.count);
  if (kill.limitBytes !== undefined) writer.count(kill.limitBytes);
  writer.raw(MARK, 0, MARK.length);
}

export function readOomKill(reader: ByteReader): { oomKill: OomKill; hasOpenPorts: boolean } {
  const flags = reader.count();
  const kill = { atMs: reader.count(), count: reader.count() };
  const oomKill = Object.freeze(flags & FLAGS.limit ? { ...kill, limitBytes: reader.count() } : kill);
  return { oomKill, hasOpenPorts: (flags & FLAGS.openPorts) !== 0 };
}

/** Whether the body that ends before `end` has a kill. The status looks for kills in all tasks, and must not decode them. */
export function endsWithOomKill(bytes: Buffer, end: number): boolean {
  return bytes[end - 1] === MARK[0];
}
