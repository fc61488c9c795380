import { formatAddress } from '#proto/base/ip.ts';
import type { Family } from '../table.ts';

/*
 * The kernel counts the packets that no entry of a network rule covers. The size of its sets bounds the work of the daemon, however
 * many packets there are, and one busy client hides no other.
 */

/** By the label that does not cover the packet: `allow-to` of its sender, or `allow-from` of its receiver. */
export const REFUSAL_SETS = { to: 'refused_to', from: 'refused_from' } as const;

/** The most combinations of two addresses and a port in one set. */
export const REFUSAL_SET_SIZE = 1_024;
/** Longer than a restart of the daemon. */
const KEPT_S = 60;

/** Returns the chains `note_to` and `note_from`, which count a packet and return, with their sets. */
export function refusalChains(family: Family): string {
  const type = family === 'ip' ? 'ipv4_addr' : 'ipv6_addr';
  const key = `${family} saddr . ${family} daddr . meta l4proto . th dport`;
  return Object.entries(REFUSAL_SETS)
    .map(
      ([direction, set]) => `set ${set} {
    type ${type} . ${type} . inet_proto . inet_service; flags dynamic, timeout; size ${REFUSAL_SET_SIZE}; timeout ${KEPT_S}s;
  }
  chain note_${direction} {
    meta l4proto { tcp, udp, sctp } update @${set} { ${key} counter }
    meta l4proto != { tcp, udp, sctp } update @${set} { ${key} & 0 counter }
  }`,
    )
    .join('\n  ');
}

export interface RefusedPacket {
  readonly source: string;
  readonly destination: string;
  /** A name such as `tcp`, or the number of a rare protocol. */
  readonly protocol: string;
  /** 0 for a protocol without ports. */
  readonly port: number;
}

const PROTOCOLS: Readonly<Record<number, string>> = {
  1: 'icmp',
  6: 'tcp',
  17: 'udp',
  58: 'icmp',
  132: 'sctp',
};

/** Decodes the key of an element, given as hexadecimal digits. The kernel pads each field to four bytes. */
export function packetOf(family: Family, key: string): RefusedPacket {
  const digits = family === 'ip' ? 8 : 32;
  const field = (at: number, length: number): bigint => BigInt(`0x${key.slice(at, at + length)}`);
  const address = (at: number): string =>
    formatAddress(family === 'ip' ? Number(field(at, digits)) : field(at, digits));
  const protocol = Number(field(2 * digits, 2));
  return {
    source: address(0),
    destination: address(digits),
    protocol: PROTOCOLS[protocol] ?? `${protocol}`,
    port: Number(field(2 * digits + 8, 4)),
  };
}
