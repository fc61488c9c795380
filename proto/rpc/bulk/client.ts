import { once } from 'node:events';
import type { TLSSocket } from 'node:tls';
import { messageOf, ShoalError } from '../../base/errors.ts';
import { combined, decodeAnswer, type Route } from '../invoke.ts';
import type { Method } from '../methods.ts';
import { abortReason, sendAll } from '../streams.ts';
import type { CallOpts } from '../types.ts';
import { endFrame, messageFrame, messagesOf } from './wire.ts';

const HANDSHAKE_MS_MAX = 10_000;

interface BulkRoute extends Pick<Route, 'addr' | 'closing'> {
  /** Begins a new connection. */
  connect(): TLSSocket;
}

/** Makes a bulk call (wire.ts), and yields its responses. Only the signal of `opts` limits its time. */
export async function* callBulk(
  method: Method,
  route: BulkRoute,
  requests: AsyncIterable<unknown>,
  opts: CallOpts = {},
): AsyncGenerator<unknown> {
  using limits = combined(route, opts);
  const { signal } = limits;
  const socket = route.connect().on('error', () => undefined);
  try {
    await handshake(socket, signal);
    socket.write(messageFrame(Buffer.from(method.path)));
    sendAll(requests, socket, (each) => messageFrame(method.request.encode(each)), signal).then(
      () => socket.write(endFrame()),
      (error: unknown) => limits.end(error),
    );
    for await (const bytes of messagesOf(socket, signal)) yield decodeAnswer(method, bytes);
  } catch (error) {
    if (signal.aborted) throw abortReason(signal);
    if (error instanceof ShoalError) throw error;
    throw new ShoalError('UNAVAILABLE', `${method.path} at ${route.addr}: ${messageOf(error)}`, {
      cause: error,
    });
  } finally {
    socket.destroy();
  }
}

async function handshake(socket: TLSSocket, signal: AbortSignal): Promise<void> {
  socket.setTimeout(HANDSHAKE_MS_MAX, () => socket.destroy(new Error('no response')));
  await once(socket, 'secureConnect', { signal });
  socket.setTimeout(0);
}
