import { randomInt } from 'node:crypto';
import packet, { type Answer } from 'dns-packet';
import { ipBytes } from '#proto/base/ip.ts';
import {
  type DnsProvider,
  type DnsProviderError,
  domainsOf,
  RECORD_TYPES,
  type RecordChange,
  type RecordSet,
  type RecordType,
  type Zone,
} from '../provider.ts';
import { type FoundRecord, plainName, plainValue, setsOf, textParts, workFor } from '../values.ts';
import {
  type ExchangeClock,
  exchange,
  type NameServerLogin,
  parsing,
  type ResponseCode,
  serverError,
} from './exchange.ts';
import { CLASS, nameBytes, recordBytes, SECTION, TYPE, withLength, withSection } from './wire.ts';

const UPDATE_FLAGS = 5 << 11;
/** A server may respond to ANY with only one set (RFC 8482), so the usual types are asked for, too. */
const ASKED_TYPES = ['ANY', 'A', 'AAAA', 'MX', 'TXT', 'CAA', 'SRV'] as const;
/** No host has these, so their removal changes nothing. */
const UNUSED_ADDRESS = { A: '0.0.0.1', AAAA: '100::1' };

type QueryType = RecordType | 'SOA' | (typeof ASKED_TYPES)[number];

interface ServedRecord extends FoundRecord {
  /** As the server has it: the same text in other strings is another record. */
  readonly data: Buffer;
}

/** Dynamic updates (RFC 2136). Queries are signed, too, so that a server with views shows the one that it updates. */
export class Rfc2136 implements DnsProvider {
  readonly ttlSecondsMin = 1;
  readonly #login: NameServerLogin;
  readonly #clock: ExchangeClock;

  constructor(login: NameServerLogin, { clock }: { readonly clock: ExchangeClock }) {
    this.#login = login;
    this.#clock = clock;
  }

  /** Asks for each domain, because the SOA record that comes with a CNAME is that of its target. */
  async findZone(name: string, signal: AbortSignal): Promise<Zone | undefined> {
    for (const domain of domainsOf(name)) {
      const answers = await this.#query(domain, 'SOA', signal);
      if (answers === undefined) return undefined;
      if (answers.length > 0) return { name: domain, id: domain };
    }
    return undefined;
  }

  async read(zone: Zone, name: string, signal: AbortSignal): Promise<RecordSet[]> {
    return setsOf(await this.#recordsOf(zone, name, RECORD_TYPES, signal));
  }

  async typesOf(zone: Zone, name: string, signal: AbortSignal): Promise<string[]> {
    if (!(await this.#isInUse(zone, name, signal))) return [];
    const types = new Set<string>();
    for (const asked of ASKED_TYPES) {
      const answers = await this.#query(name, asked, signal);
      if (answers === undefined) return ['NS'];
      for (const { type } of answers) types.add(type);
    }
    return [...types].filter((type) => type !== 'RRSIG' && type !== 'NSEC');
  }

  /** Such a name gets an empty response, or is a zone of its own. Any other gets NXDOMAIN or the records of a wildcard. */
  async hasRecordsBelow(_zone: Zone, name: string, signal: AbortSignal): Promise<boolean> {
    const { code, answers = [] } = await this.#ask(name, 'ANY', signal);
    return (
      code !== 'NXDOMAIN' && (answers.length === 0 || (await this.#query(name, 'SOA', signal))?.length !== 0)
    );
  }

  async checkPermission(zone: Zone, name: string, type: 'A' | 'AAAA', signal: AbortSignal): Promise<void> {
    const removal = recordBytes(name, TYPE[type], CLASS.NONE, 0, ipBytes(UNUSED_ADDRESS[type]));
    const code = await this.#update(zone, recordBytes(zone.name, TYPE.ANY, CLASS.ANY), [removal], signal);
    if (code !== 'NOERROR') throw this.#updateError(code, `the ${type} records of ${name}`);
  }

  /** The server applies an update as a whole. Knot changes the TTL of a record only if that is deleted and added again. */
  async change(zone: Zone, change: RecordChange, signal: AbortSignal): Promise<void> {
    const { name, type, ttlSeconds } = change;
    const { missing, unwanted, withOtherTtl } = workFor(
      change,
      await this.#recordsOf(zone, name, [type], signal),
    );
    const added = [...missing.map((value) => dataOf(type, value)), ...withOtherTtl.map(({ data }) => data)];
    const updates = [
      ...[...unwanted, ...withOtherTtl].map(({ data }) => recordBytes(name, TYPE[type], CLASS.NONE, 0, data)),
      ...added.map((data) => recordBytes(name, TYPE[type], CLASS.IN, ttlSeconds, data)),
    ];
    if (updates.length === 0) return;
    // Beside a CNAME, the server would ignore the records and report success.
    const code = await this.#update(zone, recordBytes(name, TYPE.CNAME, CLASS.NONE), updates, signal);
    if (code === 'YXRRSET')
      throw serverError(
        this.#login,
        'refused',
        `has a CNAME record for ${name}, which allows no ${type} record beside it`,
      );
    if (code !== 'NOERROR') throw this.#updateError(code, name);
  }

  async #recordsOf(
    zone: Zone,
    name: string,
    types: readonly RecordType[],
    signal: AbortSignal,
  ): Promise<ServedRecord[]> {
    if (!(await this.#isInUse(zone, name, signal))) return [];
    const records: ServedRecord[] = [];
    for (const type of types) {
      const answers = await this.#query(name, type, signal);
      if (answers === undefined)
        throw serverError(
          this.#login,
          'refused',
          `is not authoritative for ${name}, or refuses queries for it`,
        );
      records.push(...answers.flatMap(recordsOf));
    }
    return records;
  }

  /** A query cannot tell a name's records from a wildcard's. The prerequisite of an empty update can (sections 1.1.3 and 2.4.4). */
  async #isInUse(zone: Zone, name: string, signal: AbortSignal): Promise<boolean> {
    const code = await this.#update(zone, recordBytes(name, TYPE.ANY, CLASS.ANY), [], signal);
    if (code !== 'NOERROR' && code !== 'NXDOMAIN') throw this.#updateError(code, name);
    return code === 'NOERROR';
  }

  /** Returns undefined if the name is in none of the server's zones, or is delegated. */
  async #query(name: string, type: QueryType, signal: AbortSignal): Promise<Answer[] | undefined> {
    return (await this.#ask(name, type, signal)).answers;
  }

  async #ask(
    name: string,
    type: QueryType,
    signal: AbortSignal,
  ): Promise<{ code: ResponseCode; answers?: Answer[] }> {
    const { code, bytes } = await exchange(this.#login, this.#clock, question(name, type, 0), signal);
    if (code === 'REFUSED' || code === 'NOTAUTH') return { code };
    if (code !== 'NOERROR' && code !== 'NXDOMAIN')
      throw serverError(
        this.#login,
        'unreachable',
        `responds with ${code} to a query for ${name}: see its log`,
      );
    const { flag_aa: isAuthoritative, answers = [] } = parsing(this.#login, () => packet.decode(bytes));
    const own = answers.filter(
      (answer) => (type === 'ANY' || answer.type === type) && plainName(answer.name) === name,
    );
    return isAuthoritative ? { code, answers: own } : { code };
  }

  async #update(
    zone: Zone,
    prerequisite: Buffer,
    updates: readonly Buffer[],
    signal: AbortSignal,
  ): Promise<ResponseCode> {
    const start = withSection(question(zone.name, 'SOA', UPDATE_FLAGS), SECTION.prerequisite, [prerequisite]);
    return (await exchange(this.#login, this.#clock, withSection(start, SECTION.update, updates), signal))
      .code;
  }

  #updateError(code: ResponseCode, name: string): DnsProviderError {
    if (code !== 'REFUSED' && code !== 'NOTAUTH')
      return serverError(
        this.#login,
        'unreachable',
        `responds with ${code} to an update of ${name}: see its log`,
      );
    return serverError(
      this.#login,
      'refused',
      `refuses updates of ${name} (${code}): it must be the zone's primary server, and allow the key to change A, AAAA and TXT records`,
    );
  }
}

function question(name: string, type: QueryType, flags: number): Buffer {
  // The package knows ANY, but its type declarations do not.
  return packet.encode({
    id: randomInt(2 ** 16),
    flags,
    questions: [{ name, type: type as packet.RecordType }],
  });
}

function dataOf(type: string, value: string): Buffer {
  if (type === 'TXT') return textData(textParts(value));
  return type === 'CNAME' ? nameBytes(value) : ipBytes(value);
}

function textData(parts: readonly (string | Buffer)[]): Buffer {
  return Buffer.concat(parts.map((part) => withLength(Buffer.from(part), 1)));
}

function recordsOf(answer: Answer): ServedRecord[] {
  if (answer.type === 'OPT') return [];
  const { type, ttl: ttlSeconds = 0, data } = answer;
  if (Array.isArray(data)) return [{ type, ttlSeconds, value: data.join(''), data: textData(data) }];
  return typeof data === 'string'
    ? [{ type, ttlSeconds, value: plainValue(type, data), data: dataOf(type, data) }]
    : [];
}
