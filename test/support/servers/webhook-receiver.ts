import { once } from 'node:events';
import { createServer, type IncomingHttpHeaders, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { WebhookBody } from '#proto/api/alerts.ts';

export interface ReceivedCall {
  readonly path: string;
  readonly headers: IncomingHttpHeaders;
  readonly body: string;
  /** A time of `performance.now()`. */
  readonly atMs: number;
}

export interface ReceivedMessage extends WebhookBody {
  readonly atMs: number;
}

/** An HTTP server that records its requests. */
export class WebhookReceiver implements AsyncDisposable {
  readonly calls: ReceivedCall[] = [];
  answer = (response: ServerResponse, _call: ReceivedCall): void => void response.end();
  readonly #server: Server = createServer((request, response) => {
    const chunks: Buffer[] = [];
    request.on('data', (chunk: Buffer) => chunks.push(chunk));
    request.on('end', () => {
      const { url: path = '', headers } = request;
      const call = { path, headers, body: Buffer.concat(chunks).toString(), atMs: performance.now() };
      this.calls.push(call);
      this.answer(response, call);
    });
  });

  static async listen(host: string): Promise<WebhookReceiver> {
    const receiver = new WebhookReceiver();
    await once(receiver.#server.listen(0, host), 'listening');
    return receiver;
  }

  urlOf(path: string): string {
    const { address, port } = this.#server.address() as AddressInfo;
    return `http://${address}:${port}${path}`;
  }

  callsTo(path: string): ReceivedCall[] {
    return this.calls.filter((call) => call.path === path);
  }

  /** Returns the messages in the format `json`, without those that repeat an id. */
  messagesTo(path: string): ReceivedMessage[] {
    const byId = Map.groupBy(this.callsTo(path), ({ headers }) => headers['webhook-id']);
    const first = [...byId.values()].flatMap((calls) => calls.slice(0, 1));
    return first.map(({ body, atMs }) => ({ ...(JSON.parse(body) as WebhookBody), atMs }));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#server.closeAllConnections();
    await new Promise((resolve) => this.#server.close(resolve));
  }
}
