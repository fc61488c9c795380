import type { TLSSocket } from 'node:tls';
import { codeOf } from '../../base/errors.ts';
import { beginCall, decodeRequest, failed, type Incoming, type Surroundings } from '../calls.ts';
import type { Method } from '../methods.ts';
import { sendAll } from '../streams.ts';
import { endFrame, messageFrame, messagesOf } from './wire.ts';

/** How long a connection may be silent before its call has begun, and after it has ended. */
const IDLE_MS_MAX = 60_000;

export interface BulkMethod {
  readonly method: Method;
  readonly around: Surroundings;
}

/** Answers the bulk call on a connection (wire.ts), and closes it. `methods` are keyed by their paths. Never rejects. */
export async function serveBulk(socket: TLSSocket, methods: ReadonlyMap<string, BulkMethod>): Promise<void> {
  socket.on('error', () => undefined);
  if (!socket.authorized) return void socket.destroy();
  const closed = new AbortController();
  socket.once('close', () => closed.abort());
  socket.on('timeout', () => socket.destroy()).setTimeout(IDLE_MS_MAX);
  const messages = messagesOf(socket, closed.signal);
  const first = await messages.next().catch(() => undefined);
  const called = methods.get(first?.value?.toString() ?? '');
  if (called === undefined) return void socket.destroy();
  socket.setTimeout(0);
  const end = await answer(socket, messages, called);
  // Closing with unread data would reset the connection, and the client could lose the last frames.
  socket.unpipe().resume().end(end).setTimeout(IDLE_MS_MAX).unref();
}

/** Returns the last frame. */
async function answer(
  socket: TLSSocket,
  messages: AsyncIterable<Buffer>,
  { method, around }: BulkMethod,
): Promise<Buffer> {
  async function* requests(): AsyncGenerator<unknown> {
    for await (const bytes of messages) yield decodeRequest(method.request, bytes);
  }
  try {
    using call = await beginCall(method, incomingOf(socket), around);
    const answers = call.handle(requests()) as AsyncIterable<unknown>;
    await sendAll(answers, socket, (each) => messageFrame(method.response.encode(each)), call.info.signal);
    return endFrame();
  } catch (error) {
    return endFrame({ code: codeOf(error), message: failed(method, around, error).details });
  }
}

function incomingOf(socket: TLSSocket): Incoming {
  const sslPeerCertificate = socket.getPeerCertificate();
  const peer = `${socket.remoteAddress}:${socket.remotePort}`;
  return {
    getPeer: () => peer,
    getAuthContext: () => ({ sslPeerCertificate }),
    once: (_event, cancelled) => (socket.destroyed ? cancelled() : socket.once('close', cancelled)),
  };
}
