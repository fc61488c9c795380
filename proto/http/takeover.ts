import { type IncomingMessage, ServerResponse } from 'node:http';
import type { Duplex } from 'node:stream';
import { invalid } from '../base/errors.ts';
import type { UpgradeEvent } from './types.ts';

/*
 * Connections that switch from HTTP to raw bytes: attach and exec use them in both directions after the response
 * headers. Each direction ends separately.
 */

const PARSER_EVENTS = ['data', 'end', 'close', 'drain', 'timeout', 'error', 'resume', 'pause'];

/** Maximum length of a chunk size line or trailer. */
const LINE_BYTES_MAX = 4096;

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

/** A request with an upgrade: its body, then the raw connection. */
export class Upgrade {
  readonly #socket: Duplex;
  readonly #request: IncomingMessage;
  #early: Buffer;

  /** `early` holds the bytes that arrived with the request headers. */
  constructor(request: IncomingMessage, socket: Duplex, early: Buffer) {
    this.#request = request;
    this.#socket = socket;
    this.#early = early;
    // Otherwise a TLS socket closes its output when the client ends its input: allowHalfOpen is false there by default.
    socket.allowHalfOpen = true;
    socket.on('error', () => socket.destroy());
  }

  /**
   * Yields the body, up to the end given by Content-Length or chunked encoding. Later bytes belong to the raw connection.
   */
  body(): AsyncGenerator<Uint8Array> {
    const { 'transfer-encoding': encoding, 'content-length': length = 0 } = this.#request.headers;
    return encoding === undefined ? this.#bytes(Number(length)) : this.#chunked();
  }

  async *#bytes(length: number): AsyncGenerator<Uint8Array> {
    let missing = length;
    while (missing > 0) {
      const chunk = this.#early.length > 0 ? this.#early : await nextChunk(this.#socket);
      this.#early = chunk.subarray(missing);
      missing -= Math.min(missing, chunk.length);
      yield chunk.subarray(0, chunk.length - this.#early.length);
    }
  }

  /** Decodes a chunked body (RFC 9112, section 7.1). Node does not decode it for requests that upgrade. */
  async *#chunked(): AsyncGenerator<Uint8Array> {
    for (;;) {
      const size = (await this.#line()).split(';', 1)[0]?.trim() ?? '';
      if (!/^[0-9a-f]{1,8}$/i.test(size)) throw invalid(`chunk size '${size}' is not a hexadecimal number`);
      if (Number.parseInt(size, 16) === 0) break;
      yield* this.#bytes(Number.parseInt(size, 16));
      await this.#line();
    }
    while ((await this.#line()) !== '');
  }

  async #line(): Promise<string> {
    let end = this.#early.indexOf('\r\n');
    while (end < 0) {
      if (this.#early.length > LINE_BYTES_MAX)
        throw invalid(`a line of a chunked body is longer than ${LINE_BYTES_MAX} bytes`);
      this.#early = Buffer.concat([this.#early, await nextChunk(this.#socket)]);
      end = this.#early.indexOf('\r\n');
    }
    const line = this.#early.toString('latin1', 0, end);
    this.#early = this.#early.subarray(end + 2);
    return line;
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

function nextChunk(socket: Duplex): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const stop = (): void => {
      socket.pause();
      socket.off('data', onData);
      socket.off('end', onEnd);
      socket.off('close', onEnd);
    };
    const onData = (chunk: Buffer): void => {
      stop();
      resolve(chunk);
    };
    const onEnd = (): void => {
      stop();
      reject(invalid('the request ended within its body'));
    };
    socket.on('data', onData);
    socket.on('end', onEnd);
    socket.on('close', onEnd);
  });
}

function head(status: string, headers: Readonly<Record<string, string>>): string {
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
  return `HTTP/1.1 ${status}\r\n${lines.join('')}\r\n`;
}
