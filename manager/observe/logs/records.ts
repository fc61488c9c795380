import type { NodeId, ServiceId, TaskId } from '#proto/types/ids.ts';

/** Selects a part of a log. */
export interface LogRange {
  readonly follow: boolean;
  /** Nanoseconds since 1970. */
  readonly sinceNs?: bigint;
  readonly untilNs?: bigint;
  /** Number of last lines. */
  readonly tail?: number;
}

/** Selects the output to read of each task. */
export interface LogOpts extends LogRange {
  readonly stdout: boolean;
  readonly stderr: boolean;
  /** Output is passed on as it was written: lines may come in pieces, and reasons for missing output come only at the end. */
  readonly asWritten?: boolean;
}

/** The tasks to read: all present and future tasks of a service, or one task. */
export type LogSelector = { readonly serviceId: ServiceId } | { readonly taskId: TaskId };

/** A line of a task's output, or part of a line: a node records each write of a program as it comes, up to 8 KiB. */
export interface LogRecord {
  readonly taskId: TaskId;
  readonly serviceId: ServiceId;
  readonly nodeId: NodeId;
  readonly stderr: boolean;
  /** RFC 3339 with nanoseconds, as recorded by the task's node. */
  readonly at: string;
  readonly atNs: bigint;
  readonly data: Uint8Array;
  /** No more output of this stream follows, although the line has no newline. */
  readonly isLast?: true;
}

const NEWLINE = 0x0a;

export function endsLine({ data }: LogRecord): boolean {
  return data[data.length - 1] === NEWLINE;
}

const NS_PER_MS = 1_000_000n;

/** Converts an RFC 3339 time to nanoseconds since 1970; returns 0 if it is invalid. */
export function parseTimestampNs(at: string): bigint {
  const [, whole = '', fraction = '', zone = ''] = /^(.+?)(?:\.(\d{1,9}))?(Z|[+-]\d\d:\d\d)$/.exec(at) ?? [];
  const ms = Date.parse(`${whole}${zone}`);
  return Number.isNaN(ms) ? 0n : BigInt(ms) * NS_PER_MS + BigInt(fraction.padEnd(9, '0'));
}
