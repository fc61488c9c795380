import { on } from 'node:events';
import { json } from 'node:stream/consumers';
import { WebSocket } from 'ws';
import type { EngineClient } from '#deploy/cli/engine-client.ts';
import type { NewSessionView } from '#proto/api/access.ts';
import { callApi } from '#proto/api/client.ts';
import type { WatchMessage } from '#proto/api/watch.ts';
import type { Access } from '#test/support/e2e/access.ts';
import type { FeedWait } from './rows.ts';

const FEED_MS_MAX = 60_000;

/** A message of the feed, and how long it took. */
export interface Arrival {
  readonly ms: number;
  readonly text: string;
}

/** The login of a browser, without the browser. */
export class ConsoleSession {
  readonly origin: string;
  /** They authenticate a request. */
  readonly headers: { readonly cookie: string; readonly 'shoal-session-key': string };
  readonly #authority: string;
  readonly #user: EngineClient;

  private constructor(access: Access, user: EngineClient, headers: ConsoleSession['headers']) {
    this.origin = `https://${access.address()}`;
    this.headers = headers;
    this.#authority = access.port.Authority;
    this.#user = user;
  }

  static async open(access: Access, user: EngineClient): Promise<ConsoleSession> {
    const { Code } = await callApi(user, 'POST /shoal/access/links');
    const response = await access.client().open('POST', '/shoal/access/session', {
      body: { Link: Code },
      headers: { origin: `https://${access.address()}` },
    });
    const cookie = response.headers['set-cookie']?.[0]?.split(';')[0] ?? '';
    const { Key } = (await json(response)) as NewSessionView;
    return new ConsoleSession(access, user, { cookie, 'shoal-session-key': Key });
  }

  /** Times the feed from its connection to its snapshot, or from the request for a new config to the message about it. */
  async timeFeed({ feed }: FeedWait, signal: AbortSignal): Promise<Arrival> {
    const { cookie, 'shoal-session-key': key } = this.headers;
    let startMs = performance.now();
    const socket = new WebSocket(`${this.origin}/shoal/watch?session-key=${encodeURIComponent(key)}`, {
      ca: this.#authority,
      origin: this.origin,
      headers: { cookie },
    });
    using stack = new DisposableStack();
    stack.defer(() => socket.on('error', () => undefined).terminate());
    const limit = AbortSignal.any([signal, AbortSignal.timeout(FEED_MS_MAX)]);
    for await (const [data] of on(socket, 'message', { signal: limit, close: ['close'] })) {
      const arrival = { ms: performance.now() - startMs, text: String(data) };
      const { Snapshot, Changed } = JSON.parse(arrival.text) as WatchMessage;
      if (feed === 'snapshot' || (!Snapshot && Changed?.includes('config'))) return arrival;
      if (!Snapshot) continue;
      startMs = performance.now();
      const body = { Name: `feed-${Date.now()}`, Data: btoa('x') };
      await this.#user.call('POST', '/configs/create', { body, signal });
    }
    throw new Error(`the feed has ended before its ${feed}`);
  }
}
