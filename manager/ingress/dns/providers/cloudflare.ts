import { domainToASCII } from 'node:url';
import { fieldOf, listIn, textIn } from '#proto/base/json.ts';
import type { SendHttp } from '#proto/http/outgoing/send.ts';
import { type ApiLogin, type Dialect, JsonApi } from './json-api.ts';
import {
  type DnsProvider,
  type RecordChange,
  type RecordSet,
  type Zone,
  type ZoneUsage,
  zoneAmong,
} from './provider.ts';
import { type FoundRecord, plainName, plainValue, setsOf, workFor, writtenValue } from './values.ts';

/* https://developers.cloudflare.com/api/resources/dns. No path is below /user, so tokens of accounts work, too. */

/** The TTL "Auto", which all proxied records have. */
const AUTO_TTL = { written: 1, seconds: 300 };
/** A malformed, missing or unknown token, and a missing permission. Some come with status 400. */
const LOGIN_CODES: readonly unknown[] = [6003, 9106, 9109, 10000, 10001];

const DIALECT: Dialect = {
  company: 'Cloudflare',
  url: 'https://api.cloudflare.com/client/v4',
  tokenAdvice: 'Use an API token from the template "Edit zone DNS", not the Global API Key',
  rateLimitMs: 5 * 60_000,
  failureIn(body) {
    if (fieldOf(body, 'success') === true) return undefined;
    const errors = listIn(body, 'errors').flatMap((error) => [error, ...listIn(error, 'error_chain')]);
    return {
      text: errors.map((error) => textIn(error, 'message')).join('; '),
      isLogin: errors.some((error) => LOGIN_CODES.includes(fieldOf(error, 'code'))),
    };
  },
  hasPageAfter: (page, body) => page < Number(fieldOf(fieldOf(body, 'result_info'), 'total_pages')),
};

interface CloudflareRecord extends FoundRecord {
  readonly id: string;
  readonly name: string;
  readonly isProxied: boolean;
}

export class Cloudflare implements DnsProvider {
  readonly ttlSecondsMin = 60;
  /** Only its "advanced nameservers" follow the RFC: https://developers.cloudflare.com/dns/foundation-dns/setup. */
  readonly hasLooseWildcards = true;
  readonly #api: JsonApi;

  constructor(login: ApiLogin, { sendHttp }: { readonly sendHttp: SendHttp }) {
    this.#api = new JsonApi(DIALECT, login, sendHttp);
  }

  async findZone(name: string, signal: AbortSignal): Promise<Zone | undefined> {
    // A domain that moves between two accounts has a zone in both.
    const rank = (zone: unknown): number => (textIn(zone, 'status') === 'active' ? 0 : 1);
    const zones = (await this.#api.list('/zones', {}, 'result', signal))
      .sort((a, b) => rank(a) - rank(b))
      .map((zone) => ({ id: textIn(zone, 'id'), name: domainToASCII(textIn(zone, 'name')) }));
    return await zoneAmong(zones, name, async (zone) =>
      (await this.#list(zone, { type: 'NS' }, signal)).map((record) => record.name),
    );
  }

  async read(zone: Zone, name: string, signal: AbortSignal): Promise<RecordSet[]> {
    const records = await this.#recordsOf(zone, name, signal);
    return setsOf(records).map((set) => (isProxied(set.type, records) ? { ...set, isProxied: true } : set));
  }

  async typesOf(zone: Zone, name: string, signal: AbortSignal): Promise<string[]> {
    return [...new Set((await this.#recordsOf(zone, name, signal)).map(({ type }) => type))];
  }

  async hasRecordsBelow(zone: Zone, name: string, signal: AbortSignal): Promise<boolean> {
    const records = await this.#list(zone, { 'name.endswith': `.${name}` }, signal);
    return records.some((record) => record.name.endsWith(`.${name}`));
  }

  /** The zone's quota is null if that of the account applies. */
  async usageOf(zone: Zone, signal: AbortSignal): Promise<ZoneUsage | undefined> {
    const result = fieldOf(await this.#api.get(`${recordsPath(zone)}/usage`, signal), 'result');
    const [records, recordsMax] = [fieldOf(result, 'record_usage'), fieldOf(result, 'record_quota')];
    return typeof records === 'number' && typeof recordsMax === 'number'
      ? { records, recordsMax }
      : undefined;
  }

  async change(zone: Zone, change: RecordChange, signal: AbortSignal): Promise<void> {
    const { name, type } = change;
    const records = await this.#recordsOf(zone, name, signal);
    const { missing, unwanted, withOtherTtl } = workFor(change, records);
    const proxied = isProxied(type, records);
    const ttl = proxied ? AUTO_TTL.written : change.ttlSeconds;
    const posts = missing.map((value) => ({ name, type, content: writtenValue(type, value), ttl, proxied }));
    const patches = proxied ? [] : withOtherTtl.map(({ id }) => ({ id, ttl }));
    // One batch would delete first, and its changes reach the name servers one by one.
    const path = `${recordsPath(zone)}/batch`;
    if (posts.length + patches.length > 0) await this.#api.post(path, { patches, posts }, signal);
    if (unwanted.length > 0)
      await this.#api.post(path, { deletes: unwanted.map(({ id }) => ({ id })) }, signal);
  }

  /** The name is compared again, because a filter that the API ignores must not expose other names to a change. */
  async #recordsOf(zone: Zone, name: string, signal: AbortSignal): Promise<CloudflareRecord[]> {
    return (await this.#list(zone, { 'name.exact': name }, signal)).filter((record) => record.name === name);
  }

  async #list(zone: Zone, filter: Record<string, string>, signal: AbortSignal): Promise<CloudflareRecord[]> {
    return (await this.#api.list(recordsPath(zone), filter, 'result', signal)).map(recordOf);
  }
}

function recordsPath({ id }: Zone): string {
  return `/zones/${encodeURIComponent(id)}/dns_records`;
}

function recordOf(item: unknown): CloudflareRecord {
  const type = textIn(item, 'type');
  const ttl = Number(fieldOf(item, 'ttl'));
  return {
    id: textIn(item, 'id'),
    name: plainName(textIn(item, 'name')),
    type,
    value: plainValue(type, textIn(item, 'content')),
    ttlSeconds: ttl > AUTO_TTL.written ? ttl : AUTO_TTL.seconds,
    isProxied: fieldOf(item, 'proxied') === true,
  };
}

/** If one address of a name is proxied, Cloudflare treats all as proxied. */
function isProxied(type: string, records: readonly CloudflareRecord[]): boolean {
  return type !== 'TXT' && records.some((record) => record.isProxied);
}
