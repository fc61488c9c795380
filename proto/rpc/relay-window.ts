import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import type { IncomingHttpHeaders, ServerHttp2Stream } from 'node:http2';
import type { TLSSocket } from 'node:tls';

const STREAM_CREATED = 'http2.server.stream.created';
const RELAY_PATH = '/shoal.v1.ApiRelay/Connect';
/** With HTTP/2's default of 64 KiB, an upload through the relay waits for a round trip after each 64 KiB. */
const WINDOW_BYTES = 1024 * 1024;

interface StreamCreated {
  readonly stream: ServerHttp2Stream;
  readonly headers: IncomingHttpHeaders;
}

/**
 * Widens the HTTP/2 receive window of each connection on which a node opens a relay. Callers without a valid certificate
 * keep the default. grpc-js has an option for this only in clients, and does not expose a server's sessions.
 */
export function widenRelayWindows(): Disposable {
  const widen = (message: unknown): void => {
    const { stream, headers } = message as StreamCreated;
    const { session } = stream;
    if (headers[':path'] !== RELAY_PATH || session === undefined || session.destroyed) return;
    if (!(session.socket as TLSSocket).authorized) return;
    if ((session.state.effectiveLocalWindowSize ?? 0) >= WINDOW_BYTES) return;
    session.settings({ initialWindowSize: WINDOW_BYTES });
    session.setLocalWindowSize(WINDOW_BYTES);
  };
  subscribe(STREAM_CREATED, widen);
  return { [Symbol.dispose]: () => void unsubscribe(STREAM_CREATED, widen) };
}
