import type { Segment } from '../../follower/plan/chain.ts';

/* Positions in the log (LSNs), and the names of the segments that have them. Both are described in PostgreSQL's manual, "WAL Internals". */

/** Parses `16/B374D848`. */
export function parsePosition(text: string): bigint {
  const [high = '', low = ''] = text.split('/');
  return (BigInt(`0x${high}`) << 32n) + BigInt(`0x${low}`);
}

export function formatPosition(position: bigint): string {
  return `${hex(position >> 32n)}/${hex(position & 0xffff_ffffn)}`;
}

export function timelineOf(segment: string): string {
  return segment.slice(0, 8);
}

export function startOf(segment: string, segmentBytes: number): bigint {
  return (
    (BigInt(`0x${segment.slice(8, 16)}`) << 32n) + BigInt(`0x${segment.slice(16)}`) * BigInt(segmentBytes)
  );
}

export function segmentAt(position: bigint, timeline: string, segmentBytes: number): string {
  return `${timeline}${hex(position >> 32n)}${hex((position & 0xffff_ffffn) / BigInt(segmentBytes))}`;
}

/** Returns the first segment from `first` on that is missing or cut off although the log goes on. A chain has one timeline. */
export function gapIn(segments: readonly Segment[], first: string, segmentBytes: number): string | undefined {
  let expected = first;
  const rest = segments.filter(({ name }) => name >= first);
  for (const segment of rest) {
    // The follower fills a new file with zeros before it writes to it.
    const isNew = segment.isPartial && segment === rest.at(-1);
    if (segment.name !== expected || (segment.bytes !== segmentBytes && !isNew)) return expected;
    expected = segmentAt(
      startOf(expected, segmentBytes) + BigInt(segmentBytes),
      timelineOf(first),
      segmentBytes,
    );
  }
  return undefined;
}

/** Returns the segment before the position of the slot, from the output of `positionsCommand`. */
export function lastCompletedIn(output: string): string | undefined {
  const [, position, timeline = '', size = '', unit] =
    /^physical\|([0-9A-F/]+)\|(\d+)\n(\d+)([MG])B$/m.exec(output) ?? [];
  if (position === undefined) return undefined;
  const segmentBytes = Number(size) * 2 ** (unit === 'G' ? 30 : 20);
  return segmentAt(parsePosition(position) - BigInt(segmentBytes), hex(BigInt(timeline)), segmentBytes);
}

function hex(number: bigint): string {
  return number.toString(16).toUpperCase().padStart(8, '0');
}
