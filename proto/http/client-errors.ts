/* Responses to requests that are malformed, too large or too late. */
import type { IncomingMessage, Server } from 'node:http';
import type { Duplex } from 'node:stream';

export interface RequestLimits {
  readonly headerBytesMax: number;
  /** Time to receive a whole request; 0 means no limit. */
  readonly requestMsMax: number;
}

/** Node has one code for late headers and a late body. */
const TIMEOUT_CODE = 'ERR_HTTP_REQUEST_TIMEOUT';
const CLOSE_GRACE_MS = 5_000;

export function refuseClientErrors(server: Server, limits: RequestLimits): void {
  const lastRequests = new WeakMap<Duplex, IncomingMessage>();
  server.on('request', (request) => lastRequests.set(request.socket, request));
  server.on('clientError', (error: NodeJS.ErrnoException, socket) => {
    const isBodyLate = error.code === TIMEOUT_CODE && lastRequests.get(socket)?.complete === false;
    refuse(isBodyLate ? lateBodyRefusal(limits) : refusalOf(error, limits), socket);
    // The route is waiting for the rest of the body, and would run if that came.
    if (isBodyLate) socket.destroy();
  });
}

/**
 * Replies to a request that Node's HTTP parser rejects. The connection stays open briefly, so that a client that is still
 * sending can read the reply. The parser reports each further chunk as another error, which is ignored.
 */
function refuse([status, message]: Refusal, socket: Duplex): void {
  if (socket.writableEnded) return;
  if (!socket.writable) {
    socket.destroy();
    return;
  }
  const cut = setTimeout(() => socket.destroy(), CLOSE_GRACE_MS);
  socket.once('close', () => clearTimeout(cut));
  const body = `${JSON.stringify({ message })}\n`;
  const head = `Connection: close\r\nContent-Type: application/json\r\nContent-Length: ${Buffer.byteLength(body)}`;
  socket.end(`HTTP/1.1 ${status}\r\n${head}\r\n\r\n${body}`);
}

type Refusal = readonly [status: string, message: string];

function refusalOf({ code, message }: NodeJS.ErrnoException, { headerBytesMax }: RequestLimits): Refusal {
  if (code === 'HPE_HEADER_OVERFLOW')
    return [
      '431 Request Header Fields Too Large',
      `request headers too large: at most ${headerBytesMax} bytes`,
    ];
  if (code === TIMEOUT_CODE)
    return ['408 Request Timeout', 'the headers of the request did not end in time: an empty line ends them'];
  if (code === 'ERR_TLS_HANDSHAKE_TIMEOUT')
    return [
      '408 Request Timeout',
      'the TLS handshake did not end in time, so the request did not run: try again',
    ];
  return ['400 Bad Request', `invalid HTTP request: ${message}`];
}

function lateBodyRefusal({ requestMsMax }: RequestLimits): Refusal {
  return ['408 Request Timeout', `the body of the request did not end within ${requestMsMax / 1000} s`];
}
