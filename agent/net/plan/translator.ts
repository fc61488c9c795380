import { addressNumber, formatAddress, parseAddress6 } from '#proto/base/ip.ts';
import type { PlanContext } from './context.ts';
import {
  addLink,
  deviceSetting,
  type Item,
  link,
  loopback6,
  neighbour,
  packetHook,
  route,
  route6,
  translation,
} from './items.ts';

/*
 * IPv6 clients reach containers that only have IPv4 through a veth pair on which the kernel translates packets. An address
 * within TRANSLATED_PREFIX embeds an IPv4 address, so published ports are balanced as for IPv4.
 */

/**
 * The /96 prefix of translated addresses, in a range for local use (RFC 8215). It is checksum-neutral (its 16-bit words sum
 * to 0 in one's complement), so the checksums of translated packets remain valid.
 */
export const TRANSLATED_PREFIX = '64:ff9b:1:fffe::';
const TRANSLATED_BITS = 96;
const GATEWAY = 'fe80::1';
const IPV6_MAC = '02:5a:00:00:00:06';
const IPV4_MAC = '02:5a:00:00:00:04';
/** A packet grows by 20 bytes when it is translated to IPv6. */
const MTU = 1_520;
/**
 * The largest TCP segment that a container sends to an IPv6 client. It fits the minimum IPv6 MTU (1,280 bytes), because
 * ICMPv6 "packet too big" messages are not translated.
 */
export const SEGMENT_BYTES_MAX = 1_220;

/** Returns the IPv6 address that stands for an IPv4 address. */
export function translated(address: string): string {
  return formatAddress((parseAddress6(TRANSLATED_PREFIX) as bigint) + BigInt(addressNumber(address)));
}

/** Whether an IPv6 address is a translated IPv4 address, that is, begins with TRANSLATED_PREFIX. */
export function isTranslated(address: string): boolean {
  return address.startsWith(TRANSLATED_PREFIX.slice(0, -1));
}

/** Plans the veth pair in the node's namespace. IPv6 packets leave through one end and arrive at the other as IPv4. */
export function translatorItems({ names }: PlanContext): Item[] {
  const { ipv6, ipv4, client } = names.translator;
  const ends = { mtu: MTU, fixed: 'veth' } as const;
  return [
    link({
      ...{ ...ends, name: ipv6, group: names.insideGroup },
      create: addLink({
        ...{ name: ipv6, mac: IPV6_MAC, mtu: MTU, group: names.insideGroup },
        driver: {
          kind: 'veth',
          peer: { name: ipv4, mac: IPV4_MAC, mtu: MTU, group: names.meshGroup },
        },
      }),
    }),
    link({ ...ends, name: ipv4, group: names.meshGroup }),
    packetHook(ipv6),
    packetHook(ipv4),
    translation(ipv6, 'ipv4'),
    translation(ipv4, 'ipv6'),
    deviceSetting(ipv6, 'disable_ipv6', 0, 'ipv6'),
    deviceSetting(ipv6, 'accept_ra', 0, 'ipv6'),
    neighbour(ipv6, GATEWAY, IPV4_MAC),
    route6(`${TRANSLATED_PREFIX}/${TRANSLATED_BITS}`, ipv6, GATEWAY),
    loopback6(ipv6, addressNumber(client)),
    route({ to: client, device: ipv4 }),
    neighbour(ipv4, client, IPV6_MAC),
  ];
}
