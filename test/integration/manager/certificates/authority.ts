import { once } from 'node:events';
import {
  createServer as createHttpServer,
  type IncomingMessage,
  type Server,
  type ServerResponse,
} from 'node:http';
import { Agent, createServer, request } from 'node:https';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { acmeThumbprintOf } from '#manager/orchestrator/certificates/served.ts';
import type { Change } from '#manager/store/changes.ts';
import { maybeParseJson } from '#proto/base/json.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import { type Pebble, type PebbleOpts, startPebble } from '#test/support/servers/pebble.ts';
import { CertificateLab, config } from '../../../unit/manager/ingress/certificates/lab.ts';

export interface Answer {
  readonly status: number;
  readonly headers?: Readonly<Record<string, string | string[] | undefined>>;
  readonly body: string;
}

export interface Asked {
  readonly method: string;
  readonly path: string;
  /** The signed payload, if any. */
  readonly payload: unknown;
}

type Interceptor = (asked: Asked, forward: () => Promise<Answer>) => Promise<Answer> | Answer;

/** Pebble behind a proxy that records requests and can change answers, and a node that answers challenges. */
export class TestAuthority implements AsyncDisposable {
  readonly asked: Asked[] = [];
  intercept: Interceptor = (_asked, forward) => forward();
  /** Returns the thumbprint with which the node answers. Without one it answers 404. */
  thumbprint: () => string | undefined = () => undefined;
  pebble!: Pebble;
  origin = '';
  httpPort = 0;
  readonly #stack = new AsyncDisposableStack();
  readonly #agent = new Agent({ keepAlive: true });

  static async start(opts: Partial<PebbleOpts> = {}): Promise<TestAuthority> {
    const authority = new TestAuthority();
    await authority.#start(opts);
    return authority;
  }

  labels(more: LabelMap = {}): LabelMap {
    return {
      'shoal.acme.accept-terms': 'true',
      'shoal.acme.directory': `${this.origin}/dir`,
      'shoal.acme.root': 'root',
      'shoal.acme.nameservers': this.pebble.nameserver,
      'shoal.ingress.http-port': String(this.httpPort),
      ...more,
    };
  }

  /** Returns a cluster that orders from this authority. It has no leader yet. */
  async openLab(labels: LabelMap = {}, ...changes: Change[]): Promise<CertificateLab> {
    const lab = await CertificateLab.open(
      this.labels(labels),
      config('root', this.pebble.directoryRoot),
      ...changes,
    );
    this.asked.length = 0;
    this.intercept = (_asked, forward) => forward();
    this.thumbprint = () => acmeThumbprintOf(lab.store.view());
    return lab;
  }

  /** Returns the payloads of the requests whose path begins with `path`. */
  payloads(path: string): unknown[] {
    return this.asked.filter((asked) => asked.path.startsWith(path)).map(({ payload }) => payload);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#agent.destroy();
    await this.#stack.disposeAsync();
  }

  async #start(opts: Partial<PebbleOpts>): Promise<void> {
    const node = createHttpServer(({ url = '' }, response) => {
      const thumbprint = this.thumbprint();
      response.writeHead(thumbprint === undefined ? 404 : 200).end(`${url.split('/').at(-1)}.${thumbprint}`);
    });
    this.httpPort = await this.#listen(node);
    this.pebble = this.#stack.use(await startPebble({ httpPort: this.httpPort, ...opts }));
    const proxy = createServer(
      { cert: this.pebble.directoryRoot, key: this.pebble.directoryKey },
      (message, response) => {
        this.#answer(message, response).catch(() => response.destroy());
      },
    );
    this.origin = `https://127.0.0.1:${await this.#listen(proxy)}`;
  }

  async #listen(server: Server): Promise<number> {
    await once(server.listen(0, '127.0.0.1'), 'listening');
    this.#stack.defer(() => server.close().closeAllConnections());
    return (server.address() as AddressInfo).port;
  }

  async #answer(message: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method = '', url: path = '', headers } = message;
    const body = await text(message);
    const { payload = '' } = (maybeParseJson(body) ?? {}) as { payload?: string };
    const asked = { method, path, payload: maybeParseJson(Buffer.from(payload, 'base64url').toString()) };
    this.asked.push(asked);
    const answer = await this.intercept(asked, async () => {
      // Pebble derives its addresses from the header Host, so they lead to this proxy.
      const opts = { method, headers, agent: this.#agent, ca: this.pebble.directoryRoot };
      const sent = request(new URL(path, this.pebble.directory), opts).end(body);
      const [reply] = (await once(sent, 'response')) as [IncomingMessage];
      const { 'content-length': _length, ...others } = reply.headers;
      return { status: reply.statusCode ?? 0, headers: others, body: await text(reply) };
    });
    response.writeHead(answer.status, answer.headers).end(answer.body);
  }
}

export function problem(
  status: number,
  type: string,
  detail: string,
  headers: Answer['headers'] = {},
): Answer {
  return { status, headers, body: JSON.stringify({ type: `urn:ietf:params:acme:error:${type}`, detail }) };
}
