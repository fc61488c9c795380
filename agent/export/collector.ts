import { once } from 'node:events';
import * as http from 'node:http';
import * as https from 'node:https';
import { getCACertificates } from 'node:tls';
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';
import type { Clock } from '#proto/base/clock.ts';
import { messageOf } from '#proto/base/errors.ts';
import { isJsonObject, maybeParseJson } from '#proto/base/json.ts';
import { readAll } from '#proto/http/body.ts';
import type { ExportSettings, ExportSignal } from '#proto/types/settings/export.ts';
import { SHOAL_VERSION } from '#proto/types/version.ts';

/** `reason` is the same while a fault lasts. `detail` is the collector's text, for the daemon's log. */
export interface Failure {
  readonly reason: string;
  readonly detail: string;
}

export type Answer =
  | { readonly kind: 'accepted' }
  /** The same data would be rejected again. `count` is absent if none of it was accepted. */
  | ({ readonly kind: 'rejected'; readonly count?: number } & Failure)
  /** `waitMs`: the least time before the next request. */
  | ({ readonly kind: 'failed'; readonly waitMs: number } & Failure);

const REQUEST_MS_MAX = 10_000;
/** Below the time after which common servers close an idle connection. */
const IDLE_MS_MAX = 4_000;
const REPLY_BYTES_MAX = 64 * 1024;
const DETAIL_CHARS_MAX = 300;
const RETRY_AFTER_MS_MAX = 10 * 60_000;
/**
 * The statuses that blame the data. OTLP also gives up after others, such as 401 and 404; but an operator can correct those,
 * and the lines wait on disk.
 */
const REJECTIONS = [400, 413, 422];

/** A client of OTLP/HTTP with JSON (https://opentelemetry.io/docs/specs/otlp/#otlphttp). It follows no redirect. */
export class Collector implements Disposable {
  readonly #settings: ExportSettings;
  readonly #clock: Pick<Clock, 'timer' | 'wallMs'>;
  readonly #agent: http.Agent;

  constructor(settings: ExportSettings, { clock }: { readonly clock: Pick<Clock, 'timer' | 'wallMs'> }) {
    const { url, authority } = settings;
    const opts = { keepAlive: true, timeout: IDLE_MS_MAX };
    this.#settings = settings;
    this.#clock = clock;
    this.#agent = url.startsWith('https:')
      ? new https.Agent({
          ...opts,
          ca: authority ?? [...getCACertificates(), ...getCACertificates('system')],
        })
      : new http.Agent(opts);
  }

  /** Sends one request. Rejects only if the signal aborts. */
  async send(what: ExportSignal, payload: object, signal: AbortSignal): Promise<Answer> {
    signal.throwIfAborted();
    const ended = new AbortController();
    const end = (): void => ended.abort();
    const cancel = this.#clock.timer(REQUEST_MS_MAX, end);
    signal.addEventListener('abort', end);
    try {
      return await this.#post(what, await promisify(gzip)(JSON.stringify(payload)), ended.signal);
    } catch (error) {
      signal.throwIfAborted();
      const reason = ended.signal.aborted ? `no answer in ${REQUEST_MS_MAX / 1_000} s` : reasonOf(error);
      return { kind: 'failed', reason, detail: messageOf(error), waitMs: 0 };
    } finally {
      cancel();
      signal.removeEventListener('abort', end);
    }
  }

  [Symbol.dispose](): void {
    this.#agent.destroy();
  }

  async #post(what: ExportSignal, body: Buffer, signal: AbortSignal): Promise<Answer> {
    const { url, headers } = this.#settings;
    const call = (url.startsWith('https:') ? https : http).request(`${url}/v1/${what}`, {
      ...{ method: 'POST', agent: this.#agent, signal },
      headers: {
        'User-Agent': `Shoal/${SHOAL_VERSION}`,
        ...headers,
        ...{ 'Content-Type': 'application/json', 'Content-Encoding': 'gzip' },
      },
    });
    // An error after the headers also ends the reading of the body.
    call.on('error', () => undefined).end(body);
    const [reply] = (await once(call, 'response')) as [http.IncomingMessage];
    // The status decides, also if the body is too long or is cut off.
    const text = await readAll(reply, REPLY_BYTES_MAX).then(String, () => '');
    if (!reply.complete) call.destroy();
    return answerOf(reply, text, this.#clock.wallMs());
  }
}

function answerOf({ statusCode = 0, headers }: http.IncomingMessage, text: string, nowMs: number): Answer {
  const failure = { reason: `status ${statusCode}`, detail: text.slice(0, DETAIL_CHARS_MAX) };
  if (REJECTIONS.includes(statusCode)) return { kind: 'rejected', ...failure };
  if (statusCode < 200 || statusCode > 299)
    return { kind: 'failed', ...failure, waitMs: retryAfterMs(headers['retry-after'] ?? '', nowMs) };
  const count = rejectedCountIn(text);
  return count > 0
    ? { kind: 'rejected', ...failure, reason: 'a part is rejected', count }
    : { kind: 'accepted' };
}

function rejectedCountIn(text: string): number {
  const reply = maybeParseJson(text);
  const partial = isJsonObject(reply) && reply['partialSuccess'];
  if (!isJsonObject(partial)) return 0;
  return Math.floor(Number(partial['rejectedLogRecords'] ?? partial['rejectedDataPoints'])) || 0;
}

/** The header has seconds or a date (RFC 9110, section 10.2.3). */
function retryAfterMs(header: string, nowMs: number): number {
  const ms = /^\d+$/.test(header) ? Number(header) * 1_000 : Date.parse(header) - nowMs;
  return ms > 0 ? Math.min(ms, RETRY_AFTER_MS_MAX) : 0;
}

/** Prefers the code of an error, because its message may name a port or address that changes. */
function reasonOf(error: unknown): string {
  const { code } = error as { readonly code?: unknown };
  return typeof code === 'string' ? code : messageOf(error);
}
