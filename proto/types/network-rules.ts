import { containsAddress, parseAddress, parseAddress6 } from '../base/ip.ts';
import { memoize } from '../base/memoize.ts';
import type { NetworkRules } from './reach.ts';
import { RULE_SETTINGS } from './settings/network-table.ts';
import type { RuleEntry } from './settings/rule-entries.ts';
import type { LabelMap } from './specs.ts';

/* What the rules of services allow. The nodes compile the same into nftables (agent/net/plan/rules). */

/** `to`: the rules of the client, `allow-to`. `from`: those of the server, `allow-from`. */
export type RuleDirection = 'to' | 'from';

/** One end of a connection. A task on a network that it shares with the other end has `service`, and no address counts for it. */
export interface Party {
  /** The full name; see `Reach.service`. */
  readonly service?: string | undefined;
  readonly address?: string | undefined;
  /** The names that the client has resolved to the address, and whose answers are still valid. */
  readonly hostNames?: readonly string[] | undefined;
}

/** The port of the server: for a task, the one inside its container. Protocols such as ICMP have no number. */
export interface ServerPort {
  readonly protocol: string;
  readonly port?: number | undefined;
}

export type RuleVerdict =
  | { readonly kind: 'no-label' | 'own-service' }
  /** `index` is the entry's position in the label. */
  | { readonly kind: 'entry'; readonly entry: RuleEntry; readonly index: number }
  /** No entry covers the connection. It passes all the same if the rules only record. */
  | { readonly kind: 'refused' | 'recorded' };

export interface ConnectionVerdict extends Readonly<Record<RuleDirection, RuleVerdict>> {
  readonly isAllowed: boolean;
}

type End = Party & { readonly rules?: NetworkRules | undefined };

/** Returns whether the rules of both ends allow a new connection, and by which entries. */
export function judgeConnection(client: End, server: End, port: ServerPort): ConnectionVerdict {
  const to = judge(client, 'to', server, port);
  const from = judge(server, 'from', client, port);
  return { isAllowed: to.kind !== 'refused' && from.kind !== 'refused', to, from };
}

function judge(
  { service, rules }: End,
  direction: RuleDirection,
  peer: Party,
  port: ServerPort,
): RuleVerdict {
  const entries = entriesOf(rules, direction);
  if (entries === undefined) return { kind: 'no-label' };
  if (service !== undefined && service === peer.service) return { kind: 'own-service' };
  const index = entries.findIndex((each) => coversPeer(each, peer) && coversPort(each, port));
  const entry = entries[index];
  if (entry !== undefined) return { kind: 'entry', entry, index };
  return { kind: rules?.onlyRecords ? 'recorded' : 'refused' };
}

export function coversPeer(entry: RuleEntry, { service, address = '', hostNames = [] }: Party): boolean {
  if (entry.kind === 'service') return entry.name === service;
  if (service !== undefined) return false;
  if (entry.kind === 'host') return hostNames.some((name) => coversHostName(entry.name, name.toLowerCase()));
  const number = parseAddress(address) ?? parseAddress6(address);
  return number !== undefined && containsAddress(entry.subnet, number);
}

function coversHostName(pattern: string, name: string): boolean {
  return pattern.startsWith('*') ? name.endsWith(pattern.slice(1)) : name === pattern;
}

export function coversPort({ ports }: RuleEntry, { protocol, port = 0 }: ServerPort): boolean {
  return ports === undefined || (ports.protocol === protocol && ports.first <= port && port <= ports.last);
}

/** Returns the entries of one direction; undefined without its label. An invalid value allows nothing. */
export function entriesOf(
  rules: NetworkRules | undefined,
  direction: RuleDirection,
): readonly RuleEntry[] | undefined {
  return rules && parsed(rules)[direction];
}

const parsed = memoize(
  new WeakMap<NetworkRules, Record<RuleDirection, readonly RuleEntry[] | undefined>>(),
  ({ allowFrom, allowTo }) => ({
    from: allowFrom === undefined ? undefined : (RULE_SETTINGS.allowFrom.type.parse(allowFrom) ?? []),
    to: allowTo === undefined ? undefined : (RULE_SETTINGS.allowTo.type.parse(allowTo) ?? []),
  }),
);

/** Whether a label is one of the three with a service's rules. They also count among the labels of its containers. */
export function isRuleLabel(label: string): boolean {
  return Object.values(RULE_SETTINGS).some((setting) => setting.label === label);
}

/** Whether the labels limit or record the connections of a service. */
export function hasRules(labels: LabelMap = {}): boolean {
  const { allowFrom, allowTo, enforcesRules: enforces } = RULE_SETTINGS;
  return (
    allowFrom.label in labels ||
    allowTo.label in labels ||
    enforces.type.parse(labels[enforces.label] ?? '') === false
  );
}
