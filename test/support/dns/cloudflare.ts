import { type Call, pageOf, passes, type Response, StandIn } from './stand-in.ts';

interface Batch {
  readonly deletes?: { id: string }[];
  readonly patches?: { id: string; ttl: number }[];
  readonly posts?: { name: string; type: string; content: string; ttl: number; proxied?: boolean }[];
}

/** https://developers.cloudflare.com/api/resources/dns, for the token of an account. */
export class CloudflareStandIn extends StandIn {
  /** The quota of each zone; null if the account has one instead. */
  recordsMax: number | null = null;

  protected respond({ method, path, query, token, body }: Call): Response {
    if (token !== this.token && token !== this.readOnlyToken)
      return failure(403, 9109, `unknown token ${token}`);
    if (method !== 'GET' && token !== this.token) return failure(403, 10000, 'no permission');
    if (path === '/zones')
      return list(
        this.zones.map((name, index) => ({ id: `z${index}`, name, status: 'active' })),
        query,
      );
    const [, index, batch, usage] = /^\/zones\/z(\d+)\/dns_records(?:(\/batch)|(\/usage))?$/.exec(path) ?? [];
    const zone = this.zones[Number(index)];
    if (zone === undefined || method !== (batch ? 'POST' : 'GET')) return failure(404, 7003, 'no such route');
    if (batch) return this.#apply(JSON.parse(body));
    const result = { record_usage: this.recordsIn(zone).length, record_quota: this.recordsMax };
    if (usage) return { status: 200, body: { success: true, errors: [], result } };
    const records = this.recordsIn(zone).filter(
      ({ name, type }) =>
        passes(query, 'name.exact', name) &&
        name.endsWith(query.get('name.endswith') ?? '') &&
        passes(query, 'type', type),
    );
    return list(
      records.map(({ value, ...record }) => ({ ...record, content: value.replace(/\.$/, '') })),
      query,
    );
  }

  protected rateLimit(): Response {
    return { ...failure(429, 971, 'too many requests'), headers: { 'retry-after': '42' } };
  }

  #apply({ deletes = [], patches = [], posts = [] }: Batch): Response {
    const [fault] = posts.flatMap(({ name, type, content }) => this.faultOf(name, type, content) ?? []);
    if (fault) return failure(400, 81058, fault);
    if ([...patches, ...posts].some(({ ttl }) => ttl !== 1 && ttl < 60))
      return failure(400, 1004, 'invalid record', [{ code: 9021, message: 'invalid TTL' }]);
    if (posts.some(({ type, proxied }) => type === 'TXT' && proxied))
      return failure(400, 9004, 'cannot be proxied');
    if (posts.some(({ content, proxied }) => proxied && content.startsWith('10.')))
      return failure(400, 9003, 'a private address cannot be proxied');
    for (const record of this.stored) {
      if (deletes.some(({ id }) => id === record.id)) this.remove(record);
      Object.assign(
        record,
        patches.find(({ id }) => id === record.id),
      );
    }
    for (const { content: value, ...record } of posts) this.add({ proxied: false, ...record, value });
    return { status: 200, body: { success: true, errors: [], result: {} } };
  }
}

function list(all: readonly object[], query: URLSearchParams): Response {
  const { items, page, pages } = pageOf(all, query);
  return {
    status: 200,
    body: { success: true, errors: [], result: items, result_info: { page, total_pages: pages } },
  };
}

function failure(status: number, code: number, message: string, causes?: object[]): Response {
  return { status, body: { success: false, errors: [{ code, message, error_chain: causes }], result: null } };
}
