import { parsePosition, startOf } from './positions.ts';

/* Reads what the scripts of ../scripts.ts print. They run with the locale C and in UTC. */

export interface Control {
  /** The segment in which a recovery of the copy begins. */
  readonly redoSegment: string;
  readonly segmentBytes: number;
  /** Rounded down to a second. */
  readonly checkpointMs: number;
  /** An earlier replay was interrupted, and may have put segments of the log into the copy. */
  readonly isBegun: boolean;
}

export interface LogRecord {
  readonly position: bigint;
  readonly bytes: number;
  /** The beginning of its line in the output of pg_waldump. */
  readonly text: string;
}

/**
 * Why a walk has found no further record.
 * - end: the segments end.
 * - unwritten: there are zeros at `position`.
 * - checksum: the record at `position` has a valid header, and wrong content.
 * - invalid: anything else; `position` is absent if pg_waldump names none.
 */
type WalkStop =
  | { readonly kind: 'end' }
  | {
      readonly kind: 'unwritten' | 'checksum' | 'invalid';
      readonly position?: bigint;
      readonly message: string;
    };

export interface Walk {
  readonly first?: LogRecord | undefined;
  readonly last?: LogRecord | undefined;
  /** The first commit after the target time. The walk has ended there. */
  readonly later?: LogRecord | undefined;
  /** The time of the last commit before `later`. */
  readonly committedMs?: number | undefined;
  /** Absent if pg_waldump was killed, or could not be started. */
  readonly stop?: WalkStop | undefined;
}

/** Returns undefined if the output is not that of pg_controldata. */
export function parseControl(output: string): Control | undefined {
  const field = (name: string): string => new RegExp(`^${name}: +(.*)$`, 'm').exec(output)?.[1] ?? '';
  const redoSegment = field("Latest checkpoint's REDO WAL file");
  const segmentBytes = Number(field('Bytes per WAL segment'));
  if (!/^[0-9A-F]{24}$/.test(redoSegment) || !(segmentBytes > 0)) return undefined;
  return {
    redoSegment,
    segmentBytes,
    checkpointMs: Date.parse(`${field('Time of latest checkpoint')} UTC`),
    isBegun: /^recovery\.signal$/m.test(output) || field('Database cluster state') === 'in archive recovery',
  };
}

export function parseWalk(output: string, segmentBytes: number): Walk {
  const line = (name: string): string | undefined => new RegExp(`^${name} (.+)$`, 'm').exec(output)?.[1];
  const [committed, exitCode] = [line('committed'), line('exit')];
  const failed = exitCode === '1' ? stopOf(line('error') ?? '', segmentBytes) : undefined;
  return {
    first: recordOf(line('first')),
    last: recordOf(line('last')),
    later: recordOf(line('later')),
    committedMs: committed ? Date.parse(`${committed.replace(' ', 'T')}Z`) : undefined,
    stop: exitCode === '0' ? { kind: 'end' } : failed,
  };
}

function recordOf(text = ''): LogRecord | undefined {
  const [, bytes, position] = /\/ *(\d+), tx: +\d+, lsn: (\w+\/\w+),/.exec(text) ?? [];
  return position === undefined
    ? undefined
    : { position: parsePosition(position), bytes: Number(bytes), text };
}

/** pg_waldump has no other way to tell why it has stopped. A message that is not known here counts as damage. */
function stopOf(error: string, segmentBytes: number): WalkStop {
  const message = error.replace(/^pg_waldump: error: (error in WAL record at \S+ )?/, '');
  const [, segment, offset = ''] = /segment ([0-9A-F]{24}),.* offset (\d+)/.exec(message) ?? [];
  const [, record] = / at ([0-9A-F]+\/[0-9A-F]+)/.exec(message) ?? [];
  const position = segment
    ? startOf(segment, segmentBytes) + BigInt(offset)
    : record && parsePosition(record);
  if (typeof position !== 'bigint') return { kind: 'invalid', message };
  if (/^invalid (magic number 0000 |record length .* got 0$)/.test(message))
    return { kind: 'unwritten', position, message };
  return { kind: message.includes('data checksum') ? 'checksum' : 'invalid', position, message };
}

/** Returns the time as pg_waldump prints it, so that texts compare. It includes the whole millisecond. */
export function formatTime(ms: number): string {
  return `${new Date(ms).toISOString().slice(0, -1).replace('T', ' ')}999`;
}
