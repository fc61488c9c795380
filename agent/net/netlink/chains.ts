import { ipBytes } from '#proto/base/ip.ts';
import { AF_INET, AF_INET6, attribute, cString, NLM_F, uint16 } from '../../core/linux/net/netlink.ts';
import { nftablesMessage } from '../../core/linux/net/nftables.ts';
import { AFFINITY_SEED, type Destinations } from '../plan/balancing.ts';
import type { Chain } from '../plan/table.ts';

/*
 * Netlink messages that replace the rule of a chain, as `nft` 1.0.6 sends them. Running `nft` is slower, because it reads
 * all chains and sets of the table before each command. Numbers: linux/netfilter/nf_tables.h.
 */

const MESSAGE = { NEWRULE: 6, DELRULE: 8, NEWSET: 9, NEWSETELEM: 12 } as const;
const NESTED = 0x8000;
const LIST_ELEM = 1;
const RULE = { TABLE: 1, CHAIN: 2, EXPRESSIONS: 4 } as const;
const SET = {
  ...{ TABLE: 1, NAME: 2, FLAGS: 3, KEY_TYPE: 4, KEY_LENGTH: 5, DATA_TYPE: 6, DATA_LENGTH: 7 },
  ...{ DESCRIPTION: 9, ID: 10, USER_DATA: 13 },
} as const;
/** Anonymous, constant, a map. */
const MAP_FLAGS = 1 | 2 | 8;
const ELEMENTS = { TABLE: 1, SET: 2, LIST: 3, SET_ID: 4 } as const;
/** Elements per message. Their list is one netlink attribute, which holds at most 64 KiB. */
const ELEMENTS_AT_ONCE = 1_000;
/** The kernel replaces `%d` by a free number. */
const MAP_NAME = '__map%d';
/** Data type ids of `nft`, which needs them to print the map. `bits` is the width of one id in a concatenated type. */
const TYPE = { integer: 4, ipv4: 7, ipv6: 8, port: 13, bits: 6 } as const;

const NUMBER_BYTES = 4;
/** Registers have 16 bytes each; NEXT_4 addresses bytes 4 to 7 of the first register. */
const REGISTER = { FIRST: 1, SECOND: 2, NEXT_4: 9 } as const;
const PROTOCOLS = { tcp: 6, udp: 17, sctp: 132 } as const;

/** What differs between the address families: numbers, and the place of the source address in the IP header. */
const FAMILIES = {
  ip: { number: AF_INET, type: TYPE.ipv4, bytes: 4, sourceAt: 12, portAfter: REGISTER.NEXT_4 },
  ip6: { number: AF_INET6, type: TYPE.ipv6, bytes: 16, sourceAt: 8, portAfter: REGISTER.SECOND },
} as const;
const NETWORK_HEADER = 1;
const DESTINATION_PORT = { header: 2, at: 2, bytes: 2 } as const;
type FamilyNumbers = (typeof FAMILIES)[keyof typeof FAMILIES];

/** Returns the messages that give existing chains of a table their new content. */
export function chainRequests(table: string, chains: readonly Chain[]): Buffer[] {
  return chains.flatMap(({ name, to, family = 'ip' }, i) => {
    const numbers = FAMILIES[family];
    const chain = [text(RULE.TABLE, table), text(RULE.CHAIN, name)];
    const clear = nftablesMessage(MESSAGE.DELRULE, 0, numbers.number, chain);
    if (to === undefined) return [clear];
    const mapId = i + 1;
    const expressions = nested(RULE.EXPRESSIONS, ...dnatExpressions(to, numbers, mapId));
    const map = to.addresses.length === 1 ? [] : mapRequests(table, to, numbers, mapId);
    const rule = nftablesMessage(MESSAGE.NEWRULE, NLM_F.CREATE | NLM_F.APPEND, numbers.number, [
      ...chain,
      expressions,
    ]);
    return [clear, ...map, rule];
  });
}

/** Returns the messages that create the map from numbers to destinations, which the rule refers to by its id. */
function mapRequests(
  table: string,
  { addresses, port }: Destinations,
  { number, type, bytes }: FamilyNumbers,
  id: number,
): Buffer[] {
  const isPlain = port === undefined;
  const set = nftablesMessage(MESSAGE.NEWSET, NLM_F.CREATE, number, [
    text(SET.TABLE, table),
    text(SET.NAME, MAP_NAME),
    numeric(SET.FLAGS, MAP_FLAGS),
    numeric(SET.KEY_TYPE, TYPE.integer),
    numeric(SET.KEY_LENGTH, NUMBER_BYTES),
    numeric(SET.DATA_TYPE, isPlain ? type : (type << TYPE.bits) | TYPE.port),
    numeric(SET.DATA_LENGTH, isPlain ? bytes : bytes + 4),
    numeric(SET.ID, id),
    nested(SET.DESCRIPTION, numeric(1, addresses.length)),
    attribute(SET.USER_DATA, byteOrders(isPlain)),
  ]);
  // Parts of a concatenation are padded to 4 bytes.
  const suffix = isPlain
    ? Buffer.alloc(0)
    : Buffer.concat([uint16(port.targetPort).swap16(), Buffer.alloc(2)]);
  const elements = addresses.map((address, i) => {
    const key = Buffer.alloc(NUMBER_BYTES);
    key.writeUInt32LE(i);
    return nested(LIST_ELEM, value(1, key), value(2, Buffer.concat([ipBytes(address), suffix])));
  });
  const parts = Array.from({ length: Math.ceil(elements.length / ELEMENTS_AT_ONCE) }, (_, i) =>
    elements.slice(i * ELEMENTS_AT_ONCE, (i + 1) * ELEMENTS_AT_ONCE),
  );
  const adding = parts.map((part) =>
    nftablesMessage(MESSAGE.NEWSETELEM, NLM_F.CREATE, number, [
      text(ELEMENTS.TABLE, table),
      text(ELEMENTS.SET, MAP_NAME),
      numeric(ELEMENTS.SET_ID, id),
      nested(ELEMENTS.LIST, ...part),
    ]),
  );
  return [set, ...adding];
}

/** Tells `nft` the byte order of keys (the machine's) and data (the network's), so that it prints the map correctly. */
function byteOrders(isPlain: boolean): Buffer {
  // Each entry: type, length, value.
  return Buffer.from([0, 4, 1, 0, 0, 0, 1, 4, isPlain ? 2 : 0, 0, 0, 0]);
}

function dnatExpressions(to: Destinations, family: FamilyNumbers, mapId: number): Buffer[] {
  const { addresses, port } = to;
  const [first = ''] = addresses;
  const protocol = port === undefined ? [] : onlyProtocol(PROTOCOLS[port.protocol]);
  if (addresses.length > 1)
    return [
      ...protocol,
      ...chosenNumber(to, family),
      expression('lookup', [
        numeric(2, REGISTER.FIRST),
        numeric(3, REGISTER.FIRST),
        text(1, MAP_NAME),
        numeric(4, mapId),
      ]),
      dnat(family, port && family.portAfter),
    ];
  const load = (register: number, bytes: Buffer): Buffer =>
    expression('immediate', [numeric(1, register), value(2, bytes)]);
  const loadPort = port === undefined ? [] : [load(REGISTER.SECOND, uint16(port.targetPort).swap16())];
  return [
    ...protocol,
    load(REGISTER.FIRST, ipBytes(first)),
    ...loadPort,
    dnat(family, port && REGISTER.SECOND),
  ];
}

/** meta l4proto PROTOCOL */
function onlyProtocol(protocol: number): Buffer[] {
  const META_L4PROTO = 16;
  return [
    expression('meta', [numeric(2, META_L4PROTO), numeric(1, REGISTER.FIRST)]),
    expression('cmp', [numeric(1, REGISTER.FIRST), numeric(2, 0), value(3, Buffer.from([protocol]))]),
  ];
}

/** Puts the index of a destination into the first register: by round robin, or by a hash of the client's address. */
function chosenNumber(
  { addresses, byClient, clientIsPort }: Destinations,
  { sourceAt, bytes }: FamilyNumbers,
): Buffer[] {
  const count = addresses.length;
  if (!byClient)
    return [
      expression('numgen', [numeric(1, REGISTER.FIRST), numeric(2, count), numeric(3, 0), numeric(4, 0)]),
    ];
  const client = clientIsPort ? DESTINATION_PORT : { header: NETWORK_HEADER, at: sourceAt, bytes };
  return [
    expression('payload', [
      numeric(1, REGISTER.SECOND),
      numeric(2, client.header),
      numeric(3, client.at),
      numeric(4, client.bytes),
    ]),
    expression('hash', [
      ...[
        numeric(1, REGISTER.SECOND),
        numeric(2, REGISTER.FIRST),
        numeric(3, client.bytes),
        numeric(4, count),
      ],
      ...[numeric(5, AFFINITY_SEED), numeric(6, 0), numeric(7, 0)],
    ]),
  ];
}

function dnat({ number }: FamilyNumbers, portRegister: number | undefined): Buffer {
  const DESTINATION = 1;
  return expression('nat', [
    numeric(1, DESTINATION),
    numeric(2, number),
    numeric(3, REGISTER.FIRST),
    ...(portRegister === undefined ? [] : [numeric(5, portRegister)]),
  ]);
}

function expression(name: string, attributes: readonly Buffer[]): Buffer {
  return nested(LIST_ELEM, text(1, name), nested(2, ...attributes));
}

/** A value in a set or register. */
function value(type: number, bytes: Buffer): Buffer {
  return nested(type, attribute(1, bytes));
}

function nested(type: number, ...attributes: readonly Buffer[]): Buffer {
  return attribute(type | NESTED, Buffer.concat(attributes));
}

function text(type: number, content: string): Buffer {
  return attribute(type, cString(content));
}

function numeric(type: number, content: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(content);
  return attribute(type, bytes);
}
