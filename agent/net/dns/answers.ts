import packet, {
  type Answer,
  type DecodedPacket,
  type OptAnswer,
  type Packet,
  type Question,
} from 'dns-packet';
import { formatAddress } from '#proto/base/ip.ts';
import type { PortServer } from '../plan/ports.ts';
import { HEADER_BYTES } from './message.ts';

/** The names that a resolver answers itself. All other queries are forwarded. */
export interface ResolvableNames {
  /** Returns the addresses of a name; an empty list if a known name has none, undefined if the name is unknown. */
  addressesOf(name: string): readonly string[] | undefined;
  /** Returns the name for a reverse lookup. `address` is IPv4, or IPv6 in its shortest notation. */
  nameOf(address: string): string | undefined;
  /**
   * Returns the SRV targets of a name: the tasks of a service, or one container. `port` is a port name or number. The list
   * is empty if the service has no such port; undefined if the name is unknown.
   */
  serversOf(name: string, port: string, protocol: string): readonly PortServer[] | undefined;
}

export const NO_ERROR = 0;
export const FORMAT_ERROR = 1;
export const SERVER_FAILURE = 2;
export const NAME_ERROR = 3;
export const NOT_IMPLEMENTED = 4;
export const REFUSED = 5;

/** Short, because the addresses of tasks change. */
const TTL_S = 1;
/** Largest answer by UDP, even if the client accepts more: it fits into one packet on every tunnel. */
const UDP_BYTES_MAX = 1_232;
const UDP_BYTES_DEFAULT = 512;

/**
 * Returns the answer to a query; undefined if it must be forwarded. `turn` rotates the list of addresses, which balances
 * clients that always use the first address.
 */
export function answerTo(query: DecodedPacket, names: ResolvableNames, turn: number): Packet | undefined {
  const question = query.questions?.[0];
  if (question === undefined || query.questions?.length !== 1) return reply(query, FORMAT_ERROR);
  if (optOf(query)?.ednsVersion) return withBadVersion(reply(query, NO_ERROR));
  if (question.class !== 'IN' || question.name.includes(UNREADABLE)) return undefined;
  const name = question.name.toLowerCase();
  const addresses = names.addressesOf(name);
  // A known name without an address of this type gets an empty answer: after NXDOMAIN, some clients try no other type.
  if (addresses !== undefined) return reply(query, NO_ERROR, addressAnswers(question, addresses, turn));
  if (question.type === 'PTR') {
    const address = reversed(name);
    const data = address === undefined ? undefined : names.nameOf(address);
    if (data !== undefined)
      return reply(query, NO_ERROR, [{ type: 'PTR', name: question.name, ttl: TTL_S, data }]);
  }
  const servers = serversFor(name, names);
  if (servers !== undefined) return serverAnswer(query, question, turned(servers, turn));
  // No outside nameserver knows the tasks of a service.
  if (name.startsWith('tasks.')) return reply(query, NAME_ERROR);
  return undefined;
}

/** The decoder's replacement for bytes that are not valid UTF-8. No container has such a name. */
const UNREADABLE = '\ufffd';

/** Returns the servers of a name such as `_http._tcp.web` (RFC 2782); undefined if it is no such name or unknown. */
function serversFor(name: string, names: ResolvableNames): readonly PortServer[] | undefined {
  const match = /^_([^.]+)\._(tcp|udp|sctp)\.(.+)$/.exec(name);
  return match === null ? undefined : names.serversOf(match[3] ?? '', match[1] ?? '', match[2] ?? '');
}

/** Builds an answer with one SRV record per server. Their addresses go in the additional section, which saves queries. */
function serverAnswer(query: DecodedPacket, question: Question, servers: readonly PortServer[]): Packet {
  if (question.type !== 'SRV') return reply(query, NO_ERROR);
  const answers = servers.map(
    ({ name: target, port }): Answer => ({
      type: 'SRV',
      name: question.name,
      ttl: TTL_S,
      data: { priority: 0, weight: 0, port, target },
    }),
  );
  const addresses = servers.flatMap(({ name, addresses: own }) =>
    own.map((data) => addressRecord(name, data)),
  );
  const answer = reply(query, NO_ERROR, answers);
  return { ...answer, additionals: [...(answer.additionals ?? []), ...addresses] };
}

function addressRecord(name: string, data: string): Answer {
  return { type: data.includes(':') ? 'AAAA' : 'A', name, ttl: TTL_S, data };
}

function addressAnswers(question: Question, addresses: readonly string[], turn: number): Answer[] {
  const { type, name } = question;
  if (type !== 'A' && type !== 'AAAA') return [];
  const fitting = addresses.filter((address) => address.includes(':') === (type === 'AAAA'));
  return turned(fitting, turn).map((data) => ({ type, name, ttl: TTL_S, data }));
}

function turned<T>(list: readonly T[], turn: number): T[] {
  const first = turn % Math.max(1, list.length);
  return [...list.slice(first), ...list.slice(0, first)];
}

/** Returns the address of a reverse name: 10.0.1.11 for 11.1.0.10.in-addr.arpa (RFC 1035, 3.5; RFC 3596, 2.5). */
function reversed(name: string): string | undefined {
  const match = /^(\d+)\.(\d+)\.(\d+)\.(\d+)\.in-addr\.arpa$/.exec(name);
  if (match !== null) return [match[4], match[3], match[2], match[1]].join('.');
  if (!/^([0-9a-f]\.){32}ip6\.arpa$/.test(name)) return undefined;
  const digits = name.slice(0, 64).split('.').reverse().join('');
  return formatAddress(BigInt(`0x${digits}`));
}

/** Builds an answer to a query. */
export function reply(query: DecodedPacket, code: number, answers: Answer[] = []): Packet {
  const recursionDesired = (query.flags ?? 0) & packet.RECURSION_DESIRED;
  return {
    type: 'response',
    id: query.id ?? 0,
    flags: packet.RECURSION_AVAILABLE | packet.AUTHORITATIVE_ANSWER | recursionDesired | code,
    questions: query.questions ?? [],
    answers,
    ...(optOf(query) === undefined ? {} : { additionals: [OPT] }),
  };
}

function optOf(query: DecodedPacket): OptAnswer | undefined {
  return query.additionals?.find((one) => one.type === 'OPT') as OptAnswer | undefined;
}

/** Sets the code BADVERS (16): only EDNS version 0 is known. The code's upper 8 bits are in the OPT record (RFC 6891). */
function withBadVersion(answer: Packet): Packet {
  return { ...answer, additionals: [{ ...OPT, extendedRcode: 1 }] };
}

/** The EDNS record of answers to queries that have one. */
const OPT: OptAnswer = {
  type: 'OPT',
  name: '.',
  udpPayloadSize: UDP_BYTES_MAX,
  extendedRcode: 0,
  ednsVersion: 0,
  flags: 0,
  flag_do: false,
  options: [],
};

/** Returns the largest UDP answer in bytes that the client accepts. */
export function udpBytesMax(query: DecodedPacket): number {
  return Math.min(Math.max(optOf(query)?.udpPayloadSize ?? 0, UDP_BYTES_DEFAULT), UDP_BYTES_MAX);
}

/**
 * Encodes an answer in at most `bytesMax` bytes. If it is too long, additional addresses are left out first. If it is
 * still too long, it is marked as truncated but keeps as many records as fit, because not every client repeats the
 * query by TCP.
 */
export function encodeWithin(answer: Packet, bytesMax: number): Buffer {
  const encoded = packet.encode(answer);
  if (encoded.length <= bytesMax) return encoded;
  const additionals = (answer.additionals ?? []).filter(({ type }) => type === 'OPT');
  if (additionals.length < (answer.additionals?.length ?? 0))
    return encodeWithin({ ...answer, additionals }, bytesMax);
  const cut = { ...answer, flags: (answer.flags ?? 0) | packet.TRUNCATED_RESPONSE };
  const answers = answer.answers ?? [];
  const empty = packet.encode({ ...cut, answers: [] }).length;
  const each = (encoded.length - empty) / Math.max(1, answers.length);
  for (let count = Math.max(0, Math.floor((bytesMax - empty) / each)); ; count--) {
    const shorter = packet.encode({ ...cut, answers: answers.slice(0, count) });
    if (shorter.length <= bytesMax || count <= 0) return shorter;
  }
}

/** Response codes for queries that are not understood beyond their header. The response echoes only the header. */
const HEADER_ONLY: readonly number[] = [FORMAT_ERROR, NOT_IMPLEMENTED];

/**
 * Builds an error response from a raw query, also if the query cannot be parsed. Returns undefined if it has no
 * complete header.
 */
export function errorResponseTo(query: Buffer, code: number): Buffer | undefined {
  if (query.length < HEADER_BYTES) return undefined;
  const headerOnly = HEADER_ONLY.includes(code);
  const refusal = Buffer.from(headerOnly ? query.subarray(0, HEADER_BYTES) : query);
  if (headerOnly) refusal.fill(0, 4);
  refusal[2] = ((refusal[2] as number) | 0x80) & ~0x02;
  refusal[3] = 0x80 | code;
  return refusal;
}

/** Whether a message is a response. It never gets an answer, or two servers could answer each other for ever. */
export function isResponse(message: Buffer): boolean {
  return ((message[2] ?? 0) & 0x80) !== 0;
}

/** Returns the opcode of a query. The resolver supports only 0, the standard query. */
export function opcodeOf(query: Buffer): number {
  return ((query[2] ?? 0) >> 3) & 0x0f;
}

/** Returns the response code of an answer. */
export function responseCodeOf(answer: Buffer): number {
  return (answer[3] ?? SERVER_FAILURE) & 0x0f;
}
