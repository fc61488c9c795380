const HEADER_BYTES = 8;
const STREAMS = ['stdin', 'stdout', 'stderr', 'error'] as const;

export interface Frame {
  /** `error`: the daemon's reason why output is missing. */
  readonly stream: (typeof STREAMS)[number];
  readonly data: Buffer;
}

/** Splits a multiplexed stream of the Engine API into its frames. Throws if it ends within one. */
export async function* framesOf(chunks: AsyncIterable<Buffer>): AsyncGenerator<Frame> {
  let rest: Buffer = Buffer.alloc(0);
  for await (const chunk of chunks) {
    rest = Buffer.concat([rest, chunk]);
    for (let end = frameEnd(rest); end <= rest.length; end = frameEnd(rest)) {
      yield { stream: STREAMS[rest.readUInt8(0)] ?? 'error', data: rest.subarray(HEADER_BYTES, end) };
      rest = rest.subarray(end);
    }
  }
  if (rest.length > 0) throw new Error('the output ends within a frame');
}

function frameEnd(bytes: Buffer): number {
  return HEADER_BYTES + (bytes.length < HEADER_BYTES ? 0 : bytes.readUInt32BE(HEADER_BYTES / 2));
}
