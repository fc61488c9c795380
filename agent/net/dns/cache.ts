import type { Clock } from '#proto/base/clock.ts';
import { NAME_ERROR, NO_ERROR, responseCodeOf } from './answers.ts';
import { HEADER_BYTES, type MessagePlaces, placesIn, questionEnd } from './message.ts';

export interface AnswerCacheOpts {
  /** Memory limit for all answers. Beyond it, the least recently used answers are evicted. */
  readonly bytesMax: number;
}

/** Enough for a few thousand names. */
export const ANSWER_CACHE_DEFAULTS: AnswerCacheOpts = { bytesMax: 2 << 20 };

/** A larger answer is not kept. */
const ANSWER_BYTES_MAX = 4_096;
/** Approximate memory of an entry in addition to its key and answer. */
const ENTRY_BYTES = 512;
/** An answer is kept for at most this time, whatever its TTL is. */
const KEPT_S_MAX = 3_600;
const SOA = 6;

interface Entry {
  readonly answer: Buffer;
  readonly places: MessagePlaces;
  readonly sinceMs: number;
  readonly untilMs: number;
  readonly bytes: number;
}

/** Caches the answers of nameservers for their TTL, including negative answers (RFC 2308). */
export class AnswerCache {
  readonly #opts: AnswerCacheOpts;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  /** By query, the most recently used last. */
  readonly #entries = new Map<string, Entry>();
  #bytes = 0;

  constructor(opts: AnswerCacheOpts, modules: { readonly clock: Pick<Clock, 'monotonicMs'> }) {
    this.#opts = opts;
    this.#clock = modules.clock;
  }

  /** Memory of all answers. */
  get bytes(): number {
    return this.#bytes;
  }

  /**
   * Returns the cached answer of these nameservers to an equal query, with its TTLs reduced by its age; undefined if there
   * is none, or if it is longer than `bytesMax`.
   */
  find(query: Buffer, upstreams: readonly string[], bytesMax: number): Buffer | undefined {
    const key = keyOf(query, upstreams);
    const entry = key === undefined ? undefined : this.#entries.get(key);
    if (key === undefined || entry === undefined || entry.answer.length > bytesMax) return undefined;
    this.#drop(key, entry);
    const nowMs = this.#clock.monotonicMs();
    if (nowMs >= entry.untilMs) return undefined;
    this.#put(key, entry);
    return agedAnswer(entry, query, Math.floor((nowMs - entry.sinceMs) / 1_000));
  }

  /** Stores an answer, unless it is too large, does not match the query or is not cacheable. */
  add(query: Buffer, upstreams: readonly string[], answer: Buffer): void {
    const key = keyOf(query, upstreams);
    const places = answer.length > ANSWER_BYTES_MAX ? undefined : placesIn(answer);
    if (key === undefined || places === undefined || !answersSame(query, answer, places)) return;
    const seconds = lifetimeOf(answer, places);
    if (seconds === 0) return;
    const old = this.#entries.get(key);
    if (old !== undefined) this.#drop(key, old);
    const sinceMs = this.#clock.monotonicMs();
    const bytes = answer.length + key.length + ENTRY_BYTES;
    this.#put(key, { answer, places, sinceMs, untilMs: sinceMs + seconds * 1_000, bytes });
    for (const [oldest, entry] of this.#entries) {
      if (this.#bytes <= this.#opts.bytesMax) return;
      this.#drop(oldest, entry);
    }
  }

  #put(key: string, entry: Entry): void {
    this.#entries.set(key, entry);
    this.#bytes += entry.bytes;
  }

  #drop(key: string, entry: Entry): void {
    this.#entries.delete(key);
    this.#bytes -= entry.bytes;
  }
}

/** Returns the cache key: the nameservers and all bytes of the query except its id, with the name in lower case. */
function keyOf(query: Buffer, upstreams: readonly string[]): string | undefined {
  const end = questionEnd(query);
  if (end === undefined) return undefined;
  const type = latin1(query, end - 4, end);
  return [
    upstreams.join(),
    nameIn(query, end),
    type,
    latin1(query, 2, HEADER_BYTES),
    latin1(query, end),
  ].join(' ');
}

function latin1(message: Buffer, start: number, end = message.length): string {
  return message.toString('latin1', start, end);
}

/**
 * Returns the encoded name of the question that ends at this position, in lower case: DNS ignores the case of ASCII
 * letters, and only of these (RFC 4343).
 */
function nameIn(message: Buffer, questionEnd: number): string {
  const name = latin1(message, HEADER_BYTES, questionEnd - 4);
  return name.replace(/[A-Z]+/g, (letters) => letters.toLowerCase());
}

function answersSame(query: Buffer, answer: Buffer, { questionEnd: end }: MessagePlaces): boolean {
  const typeIn = (message: Buffer): string => latin1(message, end - 4, end);
  return nameIn(query, end) === nameIn(answer, end) && typeIn(query) === typeIn(answer);
}

/** Returns for how many seconds an answer may be kept; 0 if it must not be kept. */
function lifetimeOf(answer: Buffer, { records }: MessagePlaces): number {
  const isTruncated = ((answer[2] as number) & 0x02) !== 0;
  if (isTruncated || ![NO_ERROR, NAME_ERROR].includes(responseCodeOf(answer))) return 0;
  const soa = records.find(({ section, type }) => section === 'authority' && type === SOA);
  // A negative answer without an SOA record has no TTL.
  if (soa === undefined && !records.some(({ section }) => section === 'answer')) return 0;
  const ttls = records.map(({ ttlAt }) => ttlOf(answer, ttlAt));
  // The last field of the SOA record is the TTL of negative answers.
  const negative = soa === undefined ? KEPT_S_MAX : ttlOf(answer, soa.end - 4);
  return Math.min(KEPT_S_MAX, negative, ...ttls);
}

/** A TTL with the highest bit set means 0 (RFC 2181, 8). */
function ttlOf(answer: Buffer, at: number): number {
  return Math.max(0, answer.readInt32BE(at));
}

function agedAnswer({ answer, places }: Entry, query: Buffer, ageS: number): Buffer {
  const copy = Buffer.from(answer);
  query.copy(copy, 0, 0, 2);
  query.copy(copy, HEADER_BYTES, HEADER_BYTES, places.questionEnd);
  for (const { ttlAt } of places.records) copy.writeInt32BE(Math.max(0, ttlOf(answer, ttlAt) - ageS), ttlAt);
  return copy;
}
