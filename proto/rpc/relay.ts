import { type Duplex, duplexPair } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { invalid } from '../base/errors.ts';
import { countUsedBuffers } from '../base/used-buffers.ts';
import { yieldToEventLoop } from '../base/yield-to-event-loop.ts';
import type { RelayRequest, RelayStart } from '../gen/shoal.ts';
import type { CallInfo, Client, Implementation } from './types.ts';

/* A connection to the Engine API of another node, within one call (proto/relay.proto). */

/** One write can be a whole reply, which may exceed the limit of a message. */
const MESSAGE_BYTES_MAX = 256 * 1024;
/**
 * Each message has a fixed cost, so writes are joined up to this size. With one more read of 64 KiB, a message stays below the
 * 256 KiB from which the daemon's malloc(3) maps new pages.
 */
const BATCH_BYTES = 160 * 1024;
/** More data probably follows so many bytes. Fewer are sent at once. */
const BULK_BYTES = 16 * 1024;
/** The socket, the batch, protobufjs and grpc-js each copy the data into a new buffer. */
const COPIES = 4;

interface Data {
  readonly data: Uint8Array;
}

/**
 * Returns a connection to the other node's API, and calls `onAccepted` when that node serves it. If the call fails, the
 * connection is destroyed with its error.
 */
export function openRelay(client: Client<'ApiRelay'>, start: RelayStart, onAccepted?: () => void): Duplex {
  const [connection, far] = connectedPair();
  const closed = new AbortController();
  connection.once('close', () => closed.abort());
  async function* requests(): AsyncGenerator<Partial<RelayRequest>> {
    yield { start };
    yield* messagesFrom(far);
  }
  receive(client.connect(requests(), { signal: closed.signal }), far, connection, onAccepted);
  return connection;
}

/**
 * Returns the receiving side of `openRelay`. `serve` throws if the sender may not connect, and otherwise serves the
 * connection with the caller that it has decided on.
 */
export function relayService(
  serve: (connection: Duplex, start: RelayStart, call: CallInfo) => Promise<void>,
): Implementation<'ApiRelay'> {
  return {
    async *connect(requests, call) {
      const rest = requests[Symbol.asyncIterator]();
      const first = await rest.next();
      if (first.done || !first.value.start) throw invalid('the first message of a relay must have `start`');
      const [connection, far] = connectedPair();
      try {
        call.signal.addEventListener('abort', () => connection.destroy(), { once: true });
        await serve(connection, first.value.start, call);
        receive({ [Symbol.asyncIterator]: () => rest }, far, connection);
        yield { data: new Uint8Array() };
        yield* messagesFrom(far);
      } finally {
        connection.destroy();
      }
    },
  };
}

/** Returns the two ends of a connection. Each direction ends separately; destroying one end destroys the other. */
function connectedPair(): readonly [Duplex, Duplex] {
  const [near, far] = duplexPair({ highWaterMark: BATCH_BYTES });
  for (const [one, other] of [
    [near, far],
    [far, near],
  ] as const) {
    one.on('error', () => other.destroy());
    one.once('close', () => other.destroy());
  }
  return [near, far];
}

async function* messagesFrom(far: Duplex): AsyncGenerator<Data> {
  for await (const first of far.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
    const batch = await batchOf(first, far);
    for (let at = 0; at < batch.length; at += MESSAGE_BYTES_MAX)
      yield { data: batch.subarray(at, at + MESSAGE_BYTES_MAX) };
    countUsedBuffers(batch.length * COPIES);
  }
}

/** Joins a chunk with those that follow it in this turn of the event loop. */
async function batchOf(first: Buffer, far: Duplex): Promise<Buffer> {
  const chunks = [first];
  let [bytes, hasWaited] = [first.length, false];
  while (bytes < BATCH_BYTES) {
    const chunk = far.readableLength > 0 ? (far.read() as Buffer | null) : null;
    if (chunk !== null) {
      chunks.push(chunk);
      bytes += chunk.length;
      continue;
    }
    if (hasWaited || bytes < BULK_BYTES) break;
    hasWaited = true;
    await yieldToEventLoop();
  }
  return chunks.length === 1 ? first : Buffer.concat(chunks);
}

/** Passes the messages to the reader of `connection`. */
function receive(messages: AsyncIterable<Data>, far: Duplex, connection: Duplex, onEmpty?: () => void): void {
  async function* bytes(): AsyncGenerator<Uint8Array> {
    try {
      // A pair of streams never completes an empty write.
      for await (const { data } of messages) {
        if (data.length > 0) yield data;
        else onEmpty?.();
        countUsedBuffers(data.length * COPIES);
      }
    } catch (error) {
      connection.destroy(error as Error);
    }
  }
  pipeline(bytes, far).catch(() => connection.destroy());
}
