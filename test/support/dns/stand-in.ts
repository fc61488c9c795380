import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';

export interface Call {
  readonly method: string;
  readonly path: string;
  readonly query: URLSearchParams;
  readonly token: string;
  readonly body: string;
}

export interface Response {
  readonly status: number;
  readonly body: unknown;
  readonly headers?: Readonly<Record<string, string>>;
}

export interface StoredRecord {
  readonly id: string;
  readonly name: string;
  readonly type: string;
  /** In the notation of zone files. */
  readonly value: string;
  ttl: number | null;
  proxied: boolean;
}

/** More zones than fit on a page come before those of the test. */
const OTHER_ZONES = Array.from({ length: 60 }, (_, index) => `other-${index}.test`);

/** A server on loopback that behaves as a company's documentation describes its DNS API. */
export abstract class StandIn implements AsyncDisposable {
  readonly token = 'right_token-0123456789';
  readonly readOnlyToken = 'reading_token-0123456789';
  readonly zones: readonly string[];
  stored: StoredRecord[] = [];
  /** Requests after so many more get status 429. */
  allowance = Number.POSITIVE_INFINITY;
  /** Replaces all responses. */
  outage: Response | undefined;
  /** The names that have lost their last record of a type. */
  readonly emptied: string[] = [];
  #changes = 0;
  readonly #server = createServer((request, response) => {
    void text(request).then((body) => {
      const { pathname, searchParams: query } = new URL(request.url ?? '', this.server);
      const token = request.headers.authorization?.replace('Bearer ', '') ?? '';
      const call = { method: request.method ?? '', path: pathname.replace(/^\/api/, ''), query, token, body };
      const reply = this.outage ?? (this.allowance-- > 0 ? this.respond(call) : this.rateLimit());
      response.writeHead(reply.status, reply.headers).end(JSON.stringify(reply.body));
    });
  });

  constructor(zones: readonly string[]) {
    this.zones = [...OTHER_ZONES, ...zones];
  }

  async listen(): Promise<this> {
    await once(this.#server.listen(0, '127.0.0.1'), 'listening');
    return this;
  }

  /** The API's URL. */
  get server(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}/api`;
  }

  find(name: string, type: string): StoredRecord[] {
    return this.stored.filter((record) => record.name === name && record.type === type);
  }

  values(name: string, type: string): string[] {
    return this.find(name, type)
      .map(({ value }) => value)
      .sort();
  }

  /** Replaces a set, as the zone's owner would. */
  set(
    name: string,
    type: string,
    values: readonly string[],
    ttl: number | null = 300,
    proxied = false,
  ): void {
    this.stored = this.stored.filter((record) => record.name !== name || record.type !== type);
    for (const value of values) this.add({ name, type, value, ttl, proxied });
  }

  serial(): number {
    return this.#changes;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#server.closeAllConnections();
    await once(this.#server.close(), 'close');
  }

  protected abstract respond(call: Call): Response;
  protected abstract rateLimit(): Response;

  protected add(record: Omit<StoredRecord, 'id'>): void {
    this.stored.push({ ...record, id: `record${++this.#changes}` });
  }

  protected remove(record: StoredRecord): void {
    this.#changes++;
    this.stored = this.stored.filter((each) => each !== record);
    if (this.find(record.name, record.type).length === 0) this.emptied.push(record.name);
  }

  protected recordsIn(zone: string): StoredRecord[] {
    return this.stored.filter(
      ({ name }) => this.zones.findLast((each) => `.${name}`.endsWith(`.${each}`)) === zone,
    );
  }

  /** Returns why both companies would refuse a new record. */
  protected faultOf(name: string, type: string, value: string): string | undefined {
    if (this.find(name, 'CNAME').length > 0) return 'the name has a CNAME record';
    if (this.values(name, type).includes(value)) return 'the record exists';
    return type === 'TXT' && !/^("([^"\\]|\\.){0,255}" ?)+$/.test(value)
      ? 'the text is not quoted'
      : undefined;
  }
}

export function pageOf<T>(
  all: readonly T[],
  query: URLSearchParams,
): { items: T[]; page: number; pages: number } {
  const page = Number(query.get('page') ?? 1);
  const size = Math.min(Number(query.get('per_page') ?? 20), 50);
  return { items: all.slice((page - 1) * size, page * size), page, pages: Math.ceil(all.length / size) };
}

/** Returns true if the query has no such filter, or the value passes it. */
export function passes(query: URLSearchParams, filter: string, value: string): boolean {
  return !query.has(filter) || query.has(filter, value);
}
