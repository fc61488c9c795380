import { yieldToEventLoop } from '#proto/base/yield-to-event-loop.ts';

/* HTTP cannot say why a stream breaks. Two formats of the Engine API can, and clients show that reason. */

const MULTIPLEXED = 'application/vnd.docker.multiplexed-stream';
const HEADER_BYTES = 8;
const ERROR_STREAM = 3;
/** The exit status of `docker run` if the engine has failed. */
const ENGINE_FAILED = 125;

/** Follows a stream, and knows how to report a failure at its current position. */
interface Format {
  pass(chunk: Uint8Array): void;
  report(message: string): Uint8Array | string | undefined;
}

/** Yields a node's stream. If that breaks, yields the reason where the format permits it, and throws. */
export async function* withLastWords(
  body: AsyncIterable<Uint8Array>,
  { line, contentType }: { readonly line: string; readonly contentType: string },
  explain: (cause: unknown) => Error,
): AsyncGenerator<Uint8Array | string> {
  const format = contentType === MULTIPLEXED ? frames() : line.endsWith('/wait') ? exitStatus() : undefined;
  try {
    for await (const chunk of body) {
      format?.pass(chunk);
      yield chunk;
    }
  } catch (cause) {
    const error = explain(cause);
    const words = format?.report(error.message);
    if (words !== undefined) yield words;
    // The response sends what it has before its connection is closed.
    await yieldToEventLoop();
    throw error;
  }
}

function frames(): Format {
  const header = Buffer.alloc(HEADER_BYTES);
  let [headerBytes, missing] = [0, 0];
  return {
    pass(chunk) {
      for (let at = 0; at < chunk.length;) {
        const skipped = Math.min(missing, chunk.length - at);
        [missing, at] = [missing - skipped, at + skipped];
        if (skipped > 0) continue;
        header[headerBytes++] = chunk[at++] ?? 0;
        if (headerBytes === HEADER_BYTES) [headerBytes, missing] = [0, header.readUInt32BE(HEADER_BYTES / 2)];
      }
    },
    report(message) {
      if (headerBytes + missing > 0) return undefined;
      const frame = Buffer.concat([Buffer.alloc(HEADER_BYTES), Buffer.from(message)]);
      frame.writeUInt8(ERROR_STREAM);
      frame.writeUInt32BE(frame.length - HEADER_BYTES, HEADER_BYTES / 2);
      return frame;
    },
  };
}

function exitStatus(): Format {
  let hasBegun = false;
  return {
    pass() {
      hasBegun = true;
    },
    report: (Message) =>
      hasBegun ? undefined : `${JSON.stringify({ StatusCode: ENGINE_FAILED, Error: { Message } })}\n`,
  };
}
