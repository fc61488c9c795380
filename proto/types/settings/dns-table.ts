import {
  containsAddress,
  formatAddress,
  parseAddress,
  parseAddress6,
  specialRangeIn,
  subnet6Of,
} from '../../base/ip.ts';
import { HOSTS, nameOfA } from './http-types.ts';
import type { Setting } from './setting.ts';
import * as types from './value-types.ts';

const SERVER: types.ValueType<string> = {
  expected: 'HOST[:PORT] of a name server, or the URL of an API without user and password',
  parse: (text) => (/^[\w.:/[\]~-]{1,255}$/.test(text) ? text : undefined),
};

const ADDRESSES_MAX = 4;

/** Loopback and IPv4-mapped, link-local, and multicast. */
const SPECIAL_IPV6 = ['::/64', 'fe80::/10', 'ff00::/8'].map(subnet6Of);

function isSpecial(address: number | bigint): boolean {
  return typeof address === 'number'
    ? specialRangeIn({ first: address, last: address, bits: 32 }) !== undefined
    : SPECIAL_IPV6.some((range) => containsAddress(range, address));
}

/** Parses to the shortest notations. */
const ADDRESSES: types.ValueType<readonly string[]> = {
  expected: `1 to ${ADDRESSES_MAX} IP addresses (not loopback, link-local or multicast) separated by commas, such as 203.0.113.1,2001:db8::1, or none`,
  parse(text) {
    if (text === 'none') return [];
    const items = text.split(',').map((item) => item.trim());
    const numbers = items.flatMap((item) => parseAddress(item) || parseAddress6(item) || []);
    const isValid =
      numbers.length === items.length && items.length <= ADDRESSES_MAX && !numbers.some(isSpecial);
    return isValid ? [...new Set(numbers.map(formatAddress))] : undefined;
  },
};

/** Labels of the swarm. `shoal dns enable` sets those that begin with `shoal.dns`. */
export const DNS_SETTINGS = {
  dnsProvider: {
    label: 'shoal.dns.provider',
    type: types.oneOf('cloudflare', 'hetzner', 'rfc2136'),
    help: "The leader sets DNS records at this provider: those of routes' hosts, and those that certificates for wildcards need.",
  },
  dnsSecret: {
    label: 'shoal.dns.secret',
    type: nameOfA('secret'),
    help: "This secret has the DNS provider's API token, or the TSIG key.",
  },
  dnsServer: {
    label: 'shoal.dns.server',
    type: SERVER,
    help: "For `rfc2136`, the name server that takes updates. For other providers, a URL in place of their API's.",
  },
  dnsKeepsRecords: {
    label: 'shoal.dns.records',
    type: types.BOOLEAN,
    fallback: 'false',
    help: "The leader keeps the A and AAAA records of routes' hosts at the healthy ingress nodes. Otherwise the provider only serves certificates.",
  },
  dnsExcept: {
    label: 'shoal.dns.except',
    type: HOSTS,
    help: 'The leader leaves the A and AAAA records of these hosts alone.',
  },
  dnsTtlMs: {
    label: 'shoal.dns.ttl',
    type: types.duration('1s', '10m', '60s'),
    fallback: '60s',
    help: 'The TTL of A and AAAA records. A reboot waits this long after it has removed an address, also through the address hook.',
  },
  addressHook: {
    label: 'shoal.ingress.address-hook',
    type: nameOfA('service'),
    help: 'A one-off task of this service gets `set ADDRESS…` whenever the addresses of the healthy ingress nodes change.',
  },
} as const satisfies Record<string, Setting>;

export const DNS_NODE_SETTINGS = {
  ingressAddresses: {
    label: 'shoal.ingress.addresses',
    type: ADDRESSES,
    help: "Where visitors reach the node, for DNS records and the address hook. Default: the node's advertised address, or a public one in `shoal.public-address` or `shoal.ssh` if that is private.",
  },
} as const satisfies Record<string, Setting>;
