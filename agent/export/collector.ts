import { promisify } from 'node:util';
import { gzip } from 'node:zlib';
import type { Clock } from '#proto/base/clock.ts';
import { messageOf } from '#proto/base/errors.ts';
import { isJsonObject, maybeParseJson } from '#proto/base/json.ts';
import type { OutgoingReply, SendHttp } from '#proto/http/outgoing/send.ts';
import { retryAfterMs } from '#proto/http/retry-after.ts';
import type { ExportSettings, ExportSignal } from '#proto/types/settings/export.ts';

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

export interface CollectorModules {
  readonly sendHttp: SendHttp;
  readonly clock: Pick<Clock, 'wallMs'>;
}

const REQUEST_MS_MAX = 10_000;
const REPLY_BYTES_MAX = 64 * 1024;
const DETAIL_CHARS_MAX = 300;
const RETRY_AFTER_MS_MAX = 10 * 60_000;
/**
 * The statuses that blame the data. OTLP also gives up after others, such as 401 and 404; but an operator can correct those,
 * and the lines wait on disk.
 */
const REJECTIONS = [400, 413, 422];

/** A client of OTLP/HTTP with JSON (https://opentelemetry.io/docs/specs/otlp/#otlphttp). It follows no redirect. */
export class Collector {
  readonly #settings: ExportSettings;
  readonly #modules: CollectorModules;

  constructor(settings: ExportSettings, modules: CollectorModules) {
    this.#settings = settings;
    this.#modules = modules;
  }

  /** Sends one request. Rejects only if the signal aborts. */
  async send(what: ExportSignal, payload: object, signal: AbortSignal): Promise<Answer> {
    const { url, headers, authority: roots } = this.#settings;
    try {
      const reply = await this.#modules.sendHttp({
        ...{ method: 'POST', url: `${url}/v1/${what}`, roots, signal, keepsAlive: true },
        ...{ msMax: REQUEST_MS_MAX, bytesMax: REPLY_BYTES_MAX, mayLoseBody: true },
        headers: { ...headers, 'Content-Type': 'application/json', 'Content-Encoding': 'gzip' },
        body: await promisify(gzip)(JSON.stringify(payload)),
      });
      return answerOf(reply, this.#modules.clock.wallMs());
    } catch (error) {
      signal.throwIfAborted();
      return { kind: 'failed', reason: reasonOf(error), detail: messageOf(error), waitMs: 0 };
    }
  }
}

function answerOf({ status, headers, body }: OutgoingReply, nowMs: number): Answer {
  const text = body.toString();
  const failure = { reason: `status ${status}`, detail: text.slice(0, DETAIL_CHARS_MAX) };
  if (REJECTIONS.includes(status)) return { kind: 'rejected', ...failure };
  if (status < 200 || status > 299)
    return {
      kind: 'failed',
      ...failure,
      waitMs: Math.min(retryAfterMs(headers['retry-after'], nowMs) ?? 0, RETRY_AFTER_MS_MAX),
    };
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

/** Prefers the code of an error, because its message may name a port or address that changes. */
function reasonOf(error: unknown): string {
  const { code } = error as { readonly code?: unknown };
  if (code === 'LATE') return `no response in ${REQUEST_MS_MAX / 1_000} s`;
  return typeof code === 'string' ? code : messageOf(error);
}
