import { type IncomingMessage, ServerResponse } from 'node:http';
import { type Duplex, PassThrough } from 'node:stream';
import { invalid } from '../base/errors.ts';
import type { UpgradeEvent } from './types.ts';

/*
 * Connections that switch from HTTP to raw bytes: attach and exec use them in both directions after the response
 * headers. Each direction ends separately.
 */

const PARSER_EVENTS = ['data', 'end', 'close', 'drain', 'timeout', 'error', 'resume', 'pause'];

/**
 * Takes over the connection of a plain request, with status 200. Node has no API for this: the listeners of its parser
 * are removed from the socket. A client that sends input before it has the response must request an upgrade instead.
 */
export function takeOver(
  request: IncomingMessage,
  response: ServerResponse,
  contentType: string,
  headers: Readonly<Record<string, string>>,
): Duplex {
  const { socket } = request;
  response.detachSocket(socket);
  for (const event of PARSER_EVENTS) socket.removeAllListeners(event);
  socket.on('error', () => socket.destroy());
  socket.write(head('200 OK', { 'Content-Type': contentType, ...headers }));
  return socket;
}

/**
 * The connection of a request with an upgrade. Node delivers the body through the request, and only later bytes through
 * the socket. If the body arrives after the headers, the socket is a stream around the real one.
 */
export class Upgrade {
  readonly #socket: Duplex;
  readonly #request: IncomingMessage;
  readonly #early: Buffer;

  /** `early` holds the bytes that arrived together with the request. */
  constructor(request: IncomingMessage, socket: Duplex, early: Buffer) {
    this.#request = request;
    this.#socket = socket;
    this.#early = early;
    // Otherwise a TLS socket closes its output when the client ends its input: allowHalfOpen is false there by default.
    socket.allowHalfOpen = true;
    request.socket.allowHalfOpen = true;
    socket.on('error', () => socket.destroy());
  }

  /**
   * Yields the body, which must arrive within `msMax`. For an upgrade, Node reports neither a malformed chunk nor a closed
   * connection: the request just never ends.
   */
  async *body(msMax: number): AsyncGenerator<Uint8Array> {
    // Destroying the request itself would close the connection before the response.
    const body = this.#request.pipe(new PassThrough());
    const fail = (reason: string): void => {
      if (!this.#request.complete) body.destroy(invalid(reason));
    };
    const late = `the body of the request has a malformed chunk, or did not end within ${msMax / 1000} s`;
    using _timer = setTimeout(fail, msMax, late).unref();
    this.#socket.once('close', () => fail('the request ended within its body'));
    yield* body;
  }

  /** Hands the connection to another protocol, with the bytes that have arrived after the body. */
  event(): UpgradeEvent {
    return [this.#request, this.#socket, this.#early];
  }

  accept(contentType: string, headers: Readonly<Record<string, string>>): Duplex {
    const upgrade = { Connection: 'Upgrade', Upgrade: 'tcp' };
    this.#socket.write(head('101 UPGRADED', { 'Content-Type': contentType, ...upgrade, ...headers }));
    if (this.#early.length > 0) this.#socket.unshift(this.#early);
    return this.#socket;
  }

  /** Returns a normal HTTP response for this request, if the upgrade is refused. */
  response(): ServerResponse {
    const response = new ServerResponse(this.#request);
    response.shouldKeepAlive = false;
    response.assignSocket(this.#socket as IncomingMessage['socket']);
    response.once('finish', () => this.#socket.end());
    return response;
  }
}

function head(status: string, headers: Readonly<Record<string, string>>): string {
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
  return `HTTP/1.1 ${status}\r\n${lines.join('')}\r\n`;
}
