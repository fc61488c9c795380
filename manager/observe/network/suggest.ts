import type { LabelSuggestion, Refusal } from '#proto/api/network.ts';
import { formatSubnet } from '#proto/base/ip.ts';
import { memoize } from '#proto/base/memoize.ts';
import { peerText, RULE_LABELS, serverText } from '#proto/text/refusals.ts';
import { entriesOf, judgeConnection, type Party } from '#proto/types/network-rules.ts';
import type { Service } from '#proto/types/objects.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { NOTHING, parseRuleEntry, RULE_ENTRIES_MAX } from '#proto/types/settings/rule-entries.ts';
import { shortName, stackOf } from '#proto/types/stacks.ts';
import { meantService, networkRulesOf } from '../../orchestrator/policy/network-rules.ts';
import { type StoreView, wholeOf } from '../../store/view.ts';

/* Compares refusals with the present labels, and writes the labels that would cover them. */

/** A connection that one label of a service must cover. */
type Need = Pick<Refusal, 'Service' | 'Direction' | 'Peer' | 'Protocol' | 'Port'>;

/** A name or an address with a port, as an entry would have it. */
interface Wanted {
  readonly name: string;
  readonly need: Need;
}

/**
 * The ways to fit many peers into one label, the most exact first: the bits that stay of IPv4 and IPv6 addresses, the parts
 * that stay of host names, and whether ports stay.
 */
const WIDTHS = [
  { bits: [32, 128], parts: Infinity, hasPorts: true },
  { bits: [24, 64], parts: 3, hasPorts: true },
  { bits: [16, 48], parts: 2, hasPorts: true },
  { bits: [0, 0], parts: 2, hasPorts: true },
  { bits: [32, 128], parts: Infinity, hasPorts: false },
  { bits: [0, 0], parts: 2, hasPorts: false },
] as const;
const UNCOVERED_MAX = 10;

const rulesIn = memoize(
  new WeakMap<StoreView, (name: string) => ReturnType<typeof networkRulesOf>>(),
  (view) =>
    memoize(new Map<string, ReturnType<typeof networkRulesOf>>(), (name) => {
      const service = view.services.byName(name);
      return service ? networkRulesOf(wholeOf(view), service) : {};
    }),
);

/** Whether the present label would neither refuse nor record the connection. */
export function isAllowedNow(view: StoreView, { Service, Direction, Peer, Protocol, Port }: Need): boolean {
  const own = rulesIn(view)(Service);
  const port = { protocol: Protocol, port: Port };
  // The client may use each of the names alone.
  const peers: Party[] = Peer.HostNames?.map((name) => ({ address: Peer.Address, hostNames: [name] })) ?? [
    { address: Peer.Address, service: Peer.Service },
  ];
  return peers.every((peer) => {
    const { kind } =
      Direction === 'to' ? judgeConnection(own, peer, port).to : judgeConnection(peer, own, port).from;
    return kind !== 'refused' && kind !== 'recorded';
  });
}

/** Returns the labels that must change. With `only`: those of that service, and those that do not cover it. */
export function suggestionsFor(
  view: StoreView,
  refusals: readonly Refusal[],
  only?: string,
): LabelSuggestion[] {
  const needs = refusals
    .flatMap((each) => [each, ...atServer(view, each)])
    .flatMap(forEachName)
    .filter((each) => !isAllowedNow(view, each));
  const byService = [...Map.groupBy(needs, ({ Service }) => Service)].sort(([a], [b]) => a.localeCompare(b));
  return byService.flatMap(([name, own]) => {
    const service = view.services.byName(name);
    const concerns = own.some(({ Service, Peer }) => !only || [Service, Peer.Service].includes(only));
    return service && concerns ? labelsOf(view, service, own) : [];
  });
}

/** Several names may have led to one address, and the label may already cover some of them. */
function forEachName(need: Need): Need[] {
  return (
    need.Peer.HostNames?.map((name) => ({ ...need, Peer: { ...need.Peer, HostNames: [name] } })) ?? [need]
  );
}

/** A connection that the client's label has refused never met the server's. */
function atServer(view: StoreView, { Service, Direction, Peer, ...port }: Refusal): Need[] {
  if (Direction === 'from' || !Peer.Service || !view.services.byName(Peer.Service)) return [];
  return [{ ...port, Service: Peer.Service, Direction: 'from', Peer: { Address: '', Service } }];
}

function labelsOf(view: StoreView, service: Service, needs: readonly Need[]): LabelSuggestion[] {
  const { allowFrom, allowTo } = settingsOf(service.spec);
  const { rules } = rulesIn(view)(service.spec.name);
  const Stack = stackOf(service.spec.labels);
  return (['from', 'to'] as const).flatMap((direction) => {
    const own = needs.filter(({ Direction }) => Direction === direction);
    const written = direction === 'to' ? allowTo : allowFrom;
    // A service without labels records both directions. With only one label, the other direction would be open.
    if (own.length === 0 && (written || !entriesOf(rules, direction))) return [];
    const kept = written?.map(({ text }) => text) ?? [];
    const value = coveringValue(kept, own, (need) => namesOf(view, service, need));
    return { Service: service.spec.name, ...(Stack && { Stack }), Label: RULE_LABELS[direction], ...value };
  });
}

function coveringValue(
  kept: readonly string[],
  needs: readonly Need[],
  names: (need: Need) => string[],
): Pick<LabelSuggestion, 'Value' | 'Wider' | 'Uncovered'> {
  const wanted = needs.flatMap((need) => names(need).map((name) => ({ name, need })));
  const entriesAt = (width: (typeof WIDTHS)[number]): string[] =>
    [...new Set(wanted.map((each) => entryOf(each, width)))].sort();
  const room = RULE_ENTRIES_MAX - kept.length;
  const entries = entriesAt(WIDTHS.find((width) => entriesAt(width).length <= room) ?? WIDTHS[0]);
  const added = entries.slice(0, room);
  const exact = new Set(wanted.map(({ name, need }) => serverText(name, need.Protocol, need.Port)));
  const unnamed = needs.filter((need) => names(need).length === 0).map(({ Peer }) => peerText(Peer));
  const uncovered = [...new Set([...unnamed, ...entries.slice(room)])];
  const more = uncovered.length - UNCOVERED_MAX;
  return {
    Value: [...new Set([...kept, ...added])].join(', ') || NOTHING,
    Wider: added.filter((entry) => !exact.has(entry)),
    Uncovered: more > 0 ? [...uncovered.slice(0, UNCOVERED_MAX), `${more} more`] : uncovered,
  };
}

/** Returns the names by which the service's label can mean the peer; none for a service that it cannot name. */
function namesOf(
  view: StoreView,
  { spec }: Service,
  { Peer: { Service, HostNames, Address } }: Need,
): string[] {
  if (Service === undefined) {
    const isHost = (name: string): boolean =>
      !name.includes('*') && parseRuleEntry(`${name}:1`)?.kind === 'host';
    return HostNames?.every(isHost) ? [...HostNames] : [Address];
  }
  if (view.services.byName(Service) === undefined) return [];
  const means = (name: string): boolean =>
    parseRuleEntry(name)?.kind === 'service' && meantService(wholeOf(view), spec, name) === Service;
  return [shortName(stackOf(spec.labels) ?? '', Service), Service].filter(means).slice(0, 1);
}

function entryOf(
  { name, need: { Protocol, Port } }: Wanted,
  { bits, parts, hasPorts }: (typeof WIDTHS)[number],
): string {
  const entry = parseRuleEntry(name);
  let peer = name;
  if (entry?.kind === 'host' && name.split('.').length > parts)
    peer = ['*', ...name.split('.').slice(-parts)].join('.');
  if (entry?.kind === 'subnet') peer = subnetAround(entry.subnet.first, bits) ?? name;
  return hasPorts && Port !== undefined ? serverText(peer, Protocol, Port) : peer;
}

/** Returns undefined if that is the address alone. */
function subnetAround(
  address: number | bigint,
  [bits4, bits6]: readonly [number, number],
): string | undefined {
  if (bits4 === 32) return undefined;
  if (typeof address === 'number')
    return formatSubnet({ first: address - (address % 2 ** (32 - bits4)), bits: bits4 });
  return formatSubnet({ first: address - (address % 2n ** BigInt(128 - bits6)), bits: bits6 });
}
