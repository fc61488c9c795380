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
const STREAMS = ['stdin', 'stdout', 'stderr', 'error'] as const;

interface Frame {
  /** `error`: the daemon's reason why output is missing. */
  readonly stream: (typeof STREAMS)[number];
  readonly data: Buffer;
}

/**
 * Splits a multiplexed stream of the Engine API into its frames, and joins those of one stream that arrive together.
 * Throws if it ends within a frame.
 */
export async function* framesOf(chunks: AsyncIterable<Buffer>): AsyncGenerator<Frame> {
  let rest: Buffer = Buffer.alloc(0);
  const later: Buffer[] = [];
  let laterBytes = 0;
  for await (const chunk of chunks) {
    later.push(chunk);
    laterBytes += chunk.length;
    // TLS delivers a large frame in many chunks. Joining at each would copy its start again and again.
    if (rest.length + laterBytes < frameEnd(rest)) continue;
    rest = Buffer.concat([rest, ...later.splice(0)]);
    laterBytes = 0;
    const runs: { readonly stream: Frame['stream']; readonly pieces: Buffer[] }[] = [];
    for (let end = frameEnd(rest); end <= rest.length; end = frameEnd(rest)) {
      const stream = STREAMS[rest.readUInt8(0)] ?? 'error';
      if (runs.at(-1)?.stream !== stream) runs.push({ stream, pieces: [] });
      runs.at(-1)?.pieces.push(rest.subarray(HEADER_BYTES, end));
      rest = rest.subarray(end);
    }
    for (const { stream, pieces } of runs) yield { stream, data: Buffer.concat(pieces) };
  }
  if (rest.length + laterBytes > 0) throw new ShoalError('UNAVAILABLE', 'the output ends within a frame');
}

function frameEnd(bytes: Buffer): number {
  return HEADER_BYTES + (bytes.length < HEADER_BYTES ? 0 : bytes.readUInt32BE(HEADER_BYTES / 2));
}
