import { once } from 'node:events';
import { createServer, type IncomingHttpHeaders, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { gunzipSync } from 'node:zlib';

interface Attributed {
  readonly attributes: readonly { readonly key: string; readonly value: { readonly stringValue: string } }[];
}

interface LogRecord extends Attributed {
  readonly timeUnixNano: string;
  readonly body: { readonly stringValue: string };
}

export interface OtlpPayload {
  readonly resourceLogs?: readonly {
    readonly resource: Attributed;
    readonly scopeLogs: readonly { readonly logRecords: readonly LogRecord[] }[];
  }[];
}

interface Received {
  readonly path: string;
  readonly headers: IncomingHttpHeaders;
  readonly payload: OtlpPayload;
}

/** Returns the lines of a payload, each with its own attributes and those of its resource. */
export function linesIn({ resourceLogs = [] }: OtlpPayload): Record<string, string>[] {
  const valuesOf = ({ attributes }: Attributed) =>
    Object.fromEntries(attributes.map(({ key, value }) => [key, value.stringValue]));
  return resourceLogs.flatMap(({ resource, scopeLogs }) =>
    scopeLogs
      .flatMap(({ logRecords }) => logRecords)
      .map((record) => ({
        ...valuesOf(resource),
        ...valuesOf(record),
        time: record.timeUnixNano,
        text: record.body.stringValue,
      })),
  );
}

/** A server for OTLP/HTTP that keeps what it accepts. */
export class OtlpReceiver implements Disposable {
  readonly accepted: Received[] = [];
  /** If set, requests are not accepted, and this function answers them or leaves them open. */
  answer: ((reply: ServerResponse) => void) | undefined;
  readonly #server: Server = createServer((request, reply) => {
    const receive = (body: Buffer): void => {
      if (this.answer) return this.answer(reply);
      const payload = JSON.parse(gunzipSync(body).toString()) as OtlpPayload;
      this.accepted.push({ path: request.url ?? '', headers: request.headers, payload });
      reply.end('{}');
    };
    buffer(request).then(receive, () => undefined);
  });

  static async open(host = '127.0.0.1'): Promise<OtlpReceiver> {
    const receiver = new OtlpReceiver();
    await once(receiver.#server.listen(0, host), 'listening');
    return receiver;
  }

  get url(): string {
    const { address, port } = this.#server.address() as AddressInfo;
    return `http://${address}:${port}`;
  }

  get lines(): Record<string, string>[] {
    return this.accepted.flatMap(({ payload }) => linesIn(payload));
  }

  [Symbol.dispose](): void {
    this.#server.close().closeAllConnections();
  }
}
