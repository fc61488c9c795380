/* Times of conmon's records without their zone: `2026-11-21T09:17:12.162750287`. They sort as text, so a scan need not parse them. */

export type Stamp = string;

export const STAMP_CHARS = 29;
/** Sort before and after all stamps. */
export const EARLIEST: Stamp = '';
export const LATEST: Stamp = '~';

const STAMP = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{9}$/;
const NEWLINE = 0x0a;
const NS_PER_MS = 1_000_000n;
const YEAR_10000_MS = Date.UTC(10_000, 0);

/** The times from one to another, including both. It is empty if `earliest` is the later one. */
export interface Span {
  readonly earliest: Stamp;
  readonly latest: Stamp;
}

export function overlaps(a: Span, b: Span): boolean {
  return a.earliest <= b.latest && b.earliest <= a.latest;
}

export function stampOfNs(ns: bigint): Stamp {
  const ms = Number(ns / NS_PER_MS);
  if (ms >= YEAR_10000_MS) return LATEST;
  return new Date(ms).toISOString().slice(0, -1) + String(ns % NS_PER_MS).padStart(6, '0');
}

export function stampOfMs(ms: number): Stamp {
  return stampOfNs(BigInt(Math.max(0, Math.floor(ms))) * NS_PER_MS);
}

/** Returns 0 for EARLIEST. */
export function msOfStamp(stamp: Stamp): number {
  return STAMP.test(stamp) ? Date.parse(`${stamp}Z`) : 0;
}

export function later(a: Stamp, b: Stamp): Stamp {
  if (a > b) return a;
  return b;
}

/** A stamp that is a slice of a block's string keeps the whole block in memory; its copy does not. */
export function copyOf(stamp: Stamp): Stamp {
  return Buffer.from(stamp, 'latin1').toString('latin1');
}

/** Returns the time of the first record that begins in a part of a log. */
export function firstStampIn(bytes: Buffer): Stamp | undefined {
  let at = 0;
  do {
    const stamp = stampAt(bytes, at);
    if (stamp !== undefined) return stamp;
    at = bytes.indexOf(NEWLINE, at) + 1;
  } while (at > 0);
  return undefined;
}

/** Returns the time of the last record that begins in a part of a log. */
export function lastStampIn(bytes: Buffer): Stamp | undefined {
  for (let end = bytes.length; end > 0;) {
    end = bytes.lastIndexOf(NEWLINE, end - 1);
    const stamp = stampAt(bytes, end + 1);
    if (stamp !== undefined) return stamp;
  }
  return undefined;
}

function stampAt(bytes: Buffer, at: number): Stamp | undefined {
  const text = bytes.toString('latin1', at, at + STAMP_CHARS);
  return STAMP.test(text) ? text : undefined;
}
