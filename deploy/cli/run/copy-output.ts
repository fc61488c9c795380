import { refused, ShoalError } from '#proto/base/errors.ts';

/** Copies a multiplexed stream to this process's output. Throws the daemon's reason if the stream has one. */
export async function copyFrames(chunks: AsyncIterable<Buffer>): Promise<void> {
  for await (const { stream, data } of framesOf(chunks)) {
    if (stream === 'error') throw refused(data.toString().trim());
    await write(stream === 'stderr' ? process.stderr : process.stdout, data);
  }
}

/** Resolves when the data is written, so that a slow reader slows the copy down. A failure goes to the stream's listeners. */
export function write(stream: NodeJS.WriteStream, data: Buffer): Promise<void> {
  return new Promise((resolve) => void stream.write(data, () => resolve()));
}

const HEADER_BYTES = 8;
/** With more pieces in a chunk, one copy costs less than a write for each. */
const SEPARATE_PIECES_MAX = 3;
const STREAMS = ['stdin', 'stdout', 'stderr', 'error'] as const;

interface Frame {
  /** `error`: the daemon's reason why output is missing. */
  readonly stream: (typeof STREAMS)[number];
  readonly data: Buffer;
}

/**
 * Splits a multiplexed stream of the Engine API into the data of its streams. A frame is passed on as it arrives, because
 * joining its chunks would copy it; only the daemon's reason comes whole. Throws if the stream ends within a frame.
 */
export async function* framesOf(chunks: AsyncIterable<Buffer>): AsyncGenerator<Frame> {
  let rest: Buffer = Buffer.alloc(0);
  let stream: Frame['stream'] = 'stdout';
  let missingBytes = 0;
  for await (const chunk of chunks) {
    rest = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
    const pieces: Frame[] = [];
    while (rest.length >= (missingBytes > 0 ? 1 : HEADER_BYTES)) {
      if (missingBytes === 0) {
        const frameBytes = rest.readUInt32BE(HEADER_BYTES / 2);
        stream = STREAMS[rest.readUInt8(0)] ?? 'error';
        if (stream === 'error' && rest.length < HEADER_BYTES + frameBytes) break;
        missingBytes = frameBytes;
        rest = rest.subarray(HEADER_BYTES);
      }
      const data = rest.subarray(0, missingBytes);
      pieces.push({ stream, data });
      missingBytes -= data.length;
      rest = rest.subarray(data.length);
    }
    yield* pieces.length > SEPARATE_PIECES_MAX ? joined(pieces) : pieces;
  }
  if (rest.length + missingBytes > 0) throw new ShoalError('UNAVAILABLE', 'the output ends within a frame');
}

/** Joins neighbours of the same stream. */
function joined(pieces: readonly Frame[]): Frame[] {
  const runs: { readonly stream: Frame['stream']; readonly data: Buffer[] }[] = [];
  for (const { stream, data } of pieces) {
    if (runs.at(-1)?.stream !== stream) runs.push({ stream, data: [] });
    runs.at(-1)?.data.push(data);
  }
  return runs.map(({ stream, data }) => ({ stream, data: Buffer.concat(data) }));
}
