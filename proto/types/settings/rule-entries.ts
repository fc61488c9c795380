import { formatSubnet, isIpv6, parseSubnet, parseSubnet6, type Subnet } from '../../base/ip.ts';
import type { PortProtocol } from '../specs.ts';
import type { ValueType } from './value-types.ts';

/* The values of the labels `shoal.network.allow-from` and `shoal.network.allow-to`. */

/** Both ends are included. */
interface PortRange {
  readonly protocol: PortProtocol;
  readonly first: number;
  readonly last: number;
}

export type RulePeer =
  | { readonly kind: 'service'; readonly name: string }
  | { readonly kind: 'subnet'; readonly subnet: Subnet<number | bigint> }
  /** In lower case. `*.example.com` stands for all names below `example.com`. */
  | { readonly kind: 'host'; readonly name: string };

export type RuleEntry = RulePeer & {
  /** As it was written. */
  readonly text: string;
  /** The ports of the server. Absent: all ports and protocols. */
  readonly ports?: PortRange;
};

/** The value that allows no connection. An empty value is invalid, because it usually comes from an unset variable. */
export const NOTHING = 'none';
/** The first packet of a connection is compared with each entry in turn. */
export const RULE_ENTRIES_MAX = 100;
const SERVICE = /^[a-zA-Z0-9][\w-]{0,63}$/;
/** The last part begins with a letter, so that a mistyped address is no host name. */
const HOST = /^(\*\.|[a-z0-9_][\w-]{0,62}\.)([a-z0-9_][\w-]{0,62}\.)*[a-z][\w-]{0,62}$/i;
const HOST_CHARS_MAX = 253;
const PORTS = /^([1-9]\d{0,4})(?:-([1-9]\d{0,4}))?(?:\/(tcp|udp|sctp))?$/;
const PORT_MAX = 65_535;

export const ALLOWED_CLIENTS = entriesOf(
  'services, addresses or subnets',
  'web, worker:5432, 203.0.113.0/24',
  ({ kind }) => kind !== 'host',
);

export const ALLOWED_SERVERS = entriesOf(
  'services, addresses, subnets or host names',
  'db:5432, statsd:8125/udp, 10.1.0.0/16:8000-8099, [2001:db8::1]:443, *.example.com:443',
  () => true,
);

function entriesOf(
  kinds: string,
  example: string,
  fits: (entry: RuleEntry) => boolean,
): ValueType<readonly RuleEntry[]> {
  return {
    expected: `${NOTHING}, or 1 to ${RULE_ENTRIES_MAX} ${kinds} separated by commas, such as ${example}`,
    parse(text) {
      if (text.trim() === NOTHING) return [];
      const items = itemsOf(text);
      if (items.length === 0 || items.length > RULE_ENTRIES_MAX) return undefined;
      const entries = items.flatMap((item) => parseRuleEntry(item) ?? []).filter(fits);
      return entries.length === items.length ? entries : undefined;
    },
    wrongPart: (text) =>
      itemsOf(text).find((item) => {
        const entry = parseRuleEntry(item);
        return entry === undefined || !fits(entry);
      }),
  };
}

/** A block scalar of YAML has one entry on each line. */
function itemsOf(text: string): string[] {
  return text.split(/[,\n]/).flatMap((item) => item.trim() || []);
}

/** Returns undefined for an invalid text. */
export function parseRuleEntry(text: string): RuleEntry | undefined {
  // An IPv6 address has two colons or more, and needs brackets before a port.
  const [, name = text, portsText] =
    /^\[(.*:.*)\](?::(.*))?$/.exec(text) ?? /^([^:]*):([^:]*)$/.exec(text) ?? [];
  const peer = parsePeer(name);
  if (portsText === undefined) return peer && { ...peer, text };
  const ports = parsePorts(portsText);
  return peer && ports && { ...peer, text, ports };
}

function parsePeer(text: string): RulePeer | undefined {
  if (SERVICE.test(text)) return text === NOTHING ? undefined : { kind: 'service', name: text };
  if (text.length <= HOST_CHARS_MAX && HOST.test(text)) return { kind: 'host', name: text.toLowerCase() };
  const [parse, bits] = isIpv6(text) ? [parseSubnet6, 128] : [parseSubnet, 32];
  const subnet = parse(text.includes('/') ? text : `${text}/${bits}`);
  return subnet && { kind: 'subnet', subnet };
}

function parsePorts(text: string): PortRange | undefined {
  const [, from, to = from, protocol = 'tcp'] = PORTS.exec(text) ?? [];
  const [first, last] = [Number(from), Number(to)];
  return first <= last && last <= PORT_MAX ? { protocol: protocol as PortProtocol, first, last } : undefined;
}

/** Returns the value of a label with these entries. */
export function formatRuleEntries(entries: readonly (RulePeer & Pick<RuleEntry, 'ports'>)[]): string {
  return entries.map(formatEntry).join(', ') || NOTHING;
}

function formatEntry(entry: RulePeer & Pick<RuleEntry, 'ports'>): string {
  const name = entry.kind === 'subnet' ? subnetText(entry.subnet) : entry.name;
  if (entry.ports === undefined) return name;
  const { protocol, first, last } = entry.ports;
  const range = first === last ? first : `${first}-${last}`;
  return `${isIpv6(name) ? `[${name}]` : name}:${range}${protocol === 'tcp' ? '' : `/${protocol}`}`;
}

function subnetText(subnet: Subnet<number | bigint>): string {
  const text = formatSubnet(subnet);
  return subnet.first === subnet.last ? text.replace(/\/\d+$/, '') : text;
}
