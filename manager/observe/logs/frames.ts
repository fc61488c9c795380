import type { TaskId } from '#proto/types/ids.ts';
import type { LogPiece } from './broker.ts';
import { endsLine, type LogRecord } from './records.ts';

/** Format of a logs response. */
export interface LogResponseFormat {
  /**
   * Whether each record has a header that names its stream. Otherwise the streams are mixed, as for a container with a
   * terminal.
   */
  readonly multiplexed: boolean;
  readonly timestamps: boolean;
  /** Whether each line begins with the ids of its node, service and task. */
  readonly details: boolean;
}

const STREAMS = { stdout: 1, stderr: 2, error: 3 } as const;
const HEADER_BYTES = 8;
const NEWLINE = Buffer.from('\n');

const INCOMPLETE =
  'Error grabbing logs: rpc error: code = Unknown desc = warning: incomplete log stream. some logs could not be retrieved for the following reasons: ';

/**
 * Encodes the body of a logs response as Docker does, with one frame for each line. A missing newline is added only if lines
 * have a prefix or another task's output follows, so that the unprefixed output of a single task is unchanged.
 */
export async function* encodeLogs(
  pieces: AsyncIterable<LogPiece>,
  shape: LogResponseFormat,
): AsyncGenerator<Uint8Array> {
  /** For each stream, the task whose last line has no newline yet. */
  const unfinished = new Map<string, TaskId>();
  for await (const piece of pieces) {
    if ('gaps' in piece) {
      yield frame('error', Buffer.from(`${INCOMPLETE}${piece.gaps.join(', ')}\n`), shape);
      continue;
    }
    const stream = piece.stderr && shape.multiplexed ? 'stderr' : 'stdout';
    if ((unfinished.get(stream) ?? piece.taskId) !== piece.taskId) yield frame(stream, NEWLINE, shape);
    const prefix = prefixOf(piece, shape);
    if (prefix === '' && !endsLine(piece)) unfinished.set(stream, piece.taskId);
    else unfinished.delete(stream);
    yield frame(stream, prefix === '' ? piece.data : prefixed(prefix, piece), shape);
  }
}

function prefixed(prefix: string, line: LogRecord): Uint8Array {
  return Buffer.concat([Buffer.from(prefix), line.data, ...(endsLine(line) ? [] : [NEWLINE])]);
}

function prefixOf(
  { at, nodeId, serviceId, taskId }: LogRecord,
  { timestamps, details }: LogResponseFormat,
): string {
  const origin = [
    `com.docker.swarm.node.id=${nodeId}`,
    `com.docker.swarm.service.id=${serviceId}`,
    `com.docker.swarm.task.id=${taskId}`,
  ];
  return `${timestamps ? `${at} ` : ''}${details ? `${origin.join(',')} ` : ''}`;
}

function frame(
  stream: keyof typeof STREAMS,
  data: Uint8Array,
  { multiplexed }: LogResponseFormat,
): Uint8Array {
  if (!multiplexed) return data;
  const framed = Buffer.alloc(HEADER_BYTES + data.length);
  framed[0] = STREAMS[stream];
  framed.writeUInt32BE(data.length, HEADER_BYTES / 2);
  framed.set(data, HEADER_BYTES);
  return framed;
}
