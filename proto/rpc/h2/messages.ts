import type { Duplex, Readable } from 'node:stream';
import { drained } from '../../base/wake.ts';
import { type FrameHeader, FrameReader } from '../frames.ts';
import { type BuildInput, type BuildMessage, type BuildMessages, buildkitCodec } from './buildkit-codec.ts';
import { CANCELED, GrpcError } from './status.ts';

/** Bytes of one received message. BuildKit's own limit. */
const MESSAGE_BYTES_MAX = 16 * 1024 * 1024;
const HEADER_BYTES = 5;

/** A byte that is 1 for compressed messages, then the length (u32, big-endian). */
const GRPC_HEADER: FrameHeader = {
  bytes: HEADER_BYTES,
  length: (data, at) => {
    if (data[at] !== 0) throw new GrpcError('UNIMPLEMENTED', 'compressed messages are not supported');
    return data.readUInt32BE(at + 1);
  },
};

/**
 * Decodes the messages of a gRPC stream. Yields one array for each read from the connection, because build contexts
 * have many small messages.
 */
export async function* readBatches<Name extends BuildMessage>(
  stream: AsyncIterable<Buffer>,
  name: Name,
): AsyncGenerator<BuildMessages[Name][]> {
  const reader = new FrameReader(MESSAGE_BYTES_MAX, GRPC_HEADER);
  for await (const chunk of stream) {
    const frames = reader.push(chunk);
    if (frames.length > 0) yield frames.map((frame) => buildkitCodec.decode(name, frame));
  }
}

/** Reads a gRPC stream to its end and returns its first message. Faster than an iterator, for short calls. */
export function readRequest<Name extends BuildMessage>(
  stream: Readable,
  name: Name,
): Promise<BuildMessages[Name] | undefined> {
  const reader = new FrameReader(MESSAGE_BYTES_MAX, GRPC_HEADER);
  let message: BuildMessages[Name] | undefined;
  return new Promise((resolve, reject) => {
    stream.on('data', (chunk: Buffer) => {
      try {
        for (const frame of reader.push(chunk)) message ??= buildkitCodec.decode(name, frame);
      } catch (error) {
        reject(error);
      }
    });
    stream.once('end', () => resolve(message));
    stream.once('close', () => reject(CANCELED));
  });
}

/** Sends a message. Resolves when the peer's window has room for more, or the stream has closed. */
export async function writeMessage<Name extends BuildMessage>(
  stream: Duplex,
  name: Name,
  message: BuildInput<Name>,
): Promise<void> {
  if (stream.destroyed || stream.writableEnded) return;
  const content = buildkitCodec.encode(name, message);
  const frame = Buffer.allocUnsafe(HEADER_BYTES + content.length);
  frame[0] = 0;
  frame.writeUInt32BE(content.length, 1);
  frame.set(content, HEADER_BYTES);
  if (!stream.write(frame)) await drained(stream);
}
