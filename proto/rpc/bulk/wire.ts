import { Transform } from 'node:stream';
import type { TLSSocket } from 'node:tls';
import { type FailureCode, ShoalError } from '../../base/errors.ts';
import { LIMITS } from '../../base/limits.ts';
import { FrameReader, frameOfKind } from '../frames.ts';
import type { Method } from '../methods.ts';
import { receivedMessages } from '../streams.ts';

/*
 * A bulk call streams gigabytes. It has a TLS connection of its own to the RPC server's port, without HTTP/2, which would
 * double its processor time. The client offers no protocol by ALPN, and its first message is the method's path. In both
 * directions, each frame begins with a byte for its kind: messages, and then one end.
 */

/** These methods must have streams in both directions. */
const BULK_PATHS: readonly string[] = ['/shoal.v1.VolumeTransfer/Pass'];

const MESSAGE = 0;
/** Followed by a Failure in JSON, if the call has failed. */
const END = 1;
/** Received frames that may wait for their reader. */
const FRAMES_MAX = 4;
/** Idle time after which TCP probes the peer, for ten seconds. */
const KEEPALIVE_MS = 10_000;

interface Failure {
  readonly code: FailureCode;
  readonly message: string;
}

export function isBulk({ path }: Method): boolean {
  return BULK_PATHS.includes(path);
}

export function messageFrame(message: Uint8Array): Buffer {
  return frameOfKind(MESSAGE, message);
}

export function endFrame(failure?: Failure): Buffer {
  return frameOfKind(END, Buffer.from(failure ? JSON.stringify(failure) : ''));
}

/**
 * Yields the peer's messages with flow control. Throws the peer's failure, or UNAVAILABLE if the connection ends before the
 * call does.
 */
export async function* messagesOf(
  socket: TLSSocket,
  signal: AbortSignal,
): AsyncGenerator<Buffer, void, undefined> {
  socket.setNoDelay(true).setKeepAlive(true, KEEPALIVE_MS);
  const frames = socket.pipe(frameSplitter(), { end: false });
  socket.once('close', () => frames.end());
  for await (const frame of receivedMessages(frames, (bytes) => bytes, signal)) {
    if (frame[0] === MESSAGE) yield frame.subarray(1);
    else if (frame.length === 1) return;
    else throw failureIn(frame.subarray(1));
  }
  throw new ShoalError('UNAVAILABLE', socket.errored?.message ?? 'the connection was closed');
}

function frameSplitter(): Transform {
  const reader = new FrameReader(LIMITS.grpcMessageBytesMax);
  const splitter = new Transform({
    readableObjectMode: true,
    readableHighWaterMark: FRAMES_MAX,
    transform(chunk: Buffer, _encoding, done) {
      try {
        for (const frame of reader.push(chunk)) this.push(frame);
        done();
      } catch (error) {
        done(error as Error);
      }
    },
  });
  // The reader gets the error, unless it has left.
  return splitter.on('error', () => undefined);
}

function failureIn(json: Buffer): ShoalError {
  const { code, message } = JSON.parse(json.toString()) as Failure;
  return new ShoalError(code, message);
}
