/*
 * Rules for other firewalls of the machine. An `accept` in one nftables chain does not prevent a later chain from
 * dropping the packet, so a chain that denies by default needs rules for Shoal's packets. These accept everything from
 * and to Shoal's devices; Shoal's own table decides which of the packets pass.
 */
import type { InstanceNames } from './names.ts';
import { RESOLVER_ADDRESS } from './sandbox.ts';

type FirewallHook = 'forward' | 'input';
type Family = 'ip' | 'ip6' | 'inet';

/** A base chain of another program, as `nft -j list chains` shows it. */
export interface ForeignChain {
  readonly family: Family;
  readonly table: string;
  readonly name: string;
  readonly hook: FirewallHook;
  readonly policy: string;
  /** Created by iptables-nft, which cannot read rules that `nft` adds. */
  readonly byIptables: boolean;
}

export interface NftChain {
  readonly family: string;
  readonly table: string;
  readonly name: string;
  readonly type?: string;
  readonly hook?: string;
  readonly policy?: string;
}

export interface NftRule {
  readonly handle: number;
  readonly comment?: string;
  readonly expr: readonly Readonly<Record<string, unknown>>[];
}

export function objectsIn<T>(json: string, kind: string): T[] {
  const { nftables } = JSON.parse(json) as { nftables: readonly Readonly<Record<string, unknown>>[] };
  return nftables.flatMap((entry) => (kind in entry ? [entry[kind] as T] : []));
}

const ANY_INSTANCE = /^shoal(-|$)/;

export interface RulesetSummary {
  /** Chains of other programs that can drop packets of containers. */
  readonly foreign: readonly ForeignChain[];
  /** Whether other Shoal daemons have tables in this namespace. */
  readonly shared: boolean;
}

/** Parses the output of `nft -j list chains`. */
export function readChains(json: string, { table }: Pick<InstanceNames, 'table'>): RulesetSummary {
  const chains = objectsIn<NftChain>(json, 'chain');
  const shared = chains.some((chain) => ANY_INSTANCE.test(chain.table) && chain.table !== table);
  const foreign = chains.flatMap((chain): ForeignChain[] => {
    const { family, table: of, name, type, hook, policy = 'accept' } = chain;
    if (type !== 'filter' || (hook !== 'forward' && hook !== 'input') || ANY_INSTANCE.test(of)) return [];
    if (family !== 'ip' && family !== 'ip6' && family !== 'inet') return [];
    const byIptables = family !== 'inet' && of === 'filter' && name === hook.toUpperCase();
    return [{ family, table: of, name, hook, policy, byIptables }];
  });
  return { foreign, shared };
}

/** `stay` adds Shoal's rules where they are needed; `leave` removes them. */
export type FirewallAction = 'stay' | 'leave';

/**
 * Returns an nft script that adds Shoal's rules to a chain or removes them; undefined if the chain needs no change.
 * `json` is the output of `nft -j list chain`.
 */
export function nftChainScript(
  names: InstanceNames,
  chain: ForeignChain,
  json: string,
  presence: FirewallAction = 'stay',
): string | undefined {
  const rules = objectsIn<NftRule>(json, 'rule');
  const ownRules = rules.filter(({ comment }) => comment === names.table);
  const denies =
    chain.policy === 'drop' ||
    rules.some(isPlainDenial) ||
    (chain.hook === 'input' && rules.some(dropsSharedRange));
  const wanted = denies && presence === 'stay' ? nftRules(names, chain) : [];
  if (ownRules.length === wanted.length) return undefined;
  const which = `${chain.family} ${chain.table} ${chain.name}`;
  return [
    ...ownRules.map(({ handle }) => `delete rule ${which} handle ${handle}`),
    ...wanted.map((rule) => `insert rule ${which} ${rule} accept comment "${names.table}"`),
    '',
  ].join('\n');
}

/** Statements that do not restrict a rule to certain packets. */
const FOR_ALL = ['counter', 'log', 'drop', 'reject'];

function isPlainDenial({ expr }: NftRule): boolean {
  const kinds = expr.flatMap((statement) => Object.keys(statement));
  return (
    kinds.every((kind) => FOR_ALL.includes(kind)) &&
    kinds.some((kind) => kind === 'drop' || kind === 'reject')
  );
}

/** Whether a rule drops packets from 100.64.0.0/10, where older clusters have their mesh addresses. */
function dropsSharedRange({ expr }: NftRule): boolean {
  const matches = JSON.stringify(expr).includes(
    '"saddr"}},"right":{"prefix":{"addr":"100.64.0.0","len":10}}',
  );
  return matches && expr.some((statement) => 'drop' in statement);
}

/** Matches a rule that drops packets from 100.64.0.0/10, in the format of `iptables -S`. */
const DROPS_SHARED_RANGE = /^-A INPUT -s 100\.64\.0\.0\/10 .*-j DROP$/;

/** Such a rule need not be the last: people and programs append theirs behind it. */
const DENIES_ALL = /^-A \S+ (-m comment --comment ("[^"]*"|\S+) )?-j (DROP|REJECT)\b/;

function nftRules(names: InstanceNames, { family, hook }: ForeignChain): string[] {
  const { insideGroup: inside, meshGroup: mesh } = names;
  if (hook === 'forward') return [`iifgroup { ${inside}, ${mesh} }`, `oifgroup { ${inside}, ${mesh} }`];
  return [
    `ct mark ${names.markBase}`,
    ...(family === 'ip6' ? [] : [`iifgroup ${inside} ip daddr ${RESOLVER_ADDRESS}`]),
    // Containers need neighbour discovery for their gateway. `icmpv6` works without /etc/protocols, unlike `ipv6-icmp`.
    ...(family === 'ip' ? [] : [`iifgroup ${inside} meta l4proto icmpv6`]),
  ];
}

/** The output of `iptables -S FORWARD` and `iptables -S INPUT`, or of the same commands of ip6tables. */
export type IptablesListing = Readonly<Record<FirewallHook, string>>;

/**
 * Returns the input of `iptables-restore --noflush` that adds Shoal's rules to the filter table or removes them;
 * undefined if the table needs no change. The rules follow the jump to `DOCKER-USER`, so that an administrator's
 * restrictions there apply first.
 */
export function iptablesScript(
  names: InstanceNames,
  family: 'ip' | 'ip6',
  listing: IptablesListing,
  presence: FirewallAction = 'stay',
): string | undefined {
  const commands = (['forward', 'input'] as const).flatMap((hook) =>
    iptablesCommands(names, listing[hook], presence === 'stay' ? iptablesRules(names, family, hook) : []),
  );
  return commands.length === 0 ? undefined : ['*filter', ...commands, 'COMMIT', ''].join('\n');
}

function iptablesCommands(names: InstanceNames, text: string, needed: readonly string[]): string[] {
  const lines = text.split('\n');
  const rules = lines.filter((line) => line.startsWith('-A '));
  const isOurs = (rule: string): boolean => rule.includes(` --comment ${names.table} `);
  const ownRules = rules.filter(isOurs);
  const others = rules.filter((rule) => !isOurs(rule));
  const rangeDrop = rules.findIndex((rule) => DROPS_SHARED_RANGE.test(rule));
  const denies =
    rangeDrop >= 0 ||
    lines.some((line) => /^-P \S+ DROP$/.test(line)) ||
    others.some((rule) => DENIES_ALL.test(rule));
  const wanted = denies ? needed : [];
  const usersJump = (among: readonly string[]): number => among.indexOf('-A FORWARD -j DOCKER-USER');
  const first = rules.findIndex(isOurs);
  const inPlace = first < 0 || (usersJump(rules) < first && (rangeDrop < 0 || first < rangeDrop));
  if (inPlace && ownRules.join() === wanted.join()) return [];
  const at = usersJump(others) + 2;
  return [
    ...ownRules.map((rule) => rule.replace('-A ', '-D ')),
    ...wanted.map((rule, i) => rule.replace(/^-A (\S+)/, `-I $1 ${at + i}`)),
  ];
}

/** Returns the wanted rules in the format of `iptables -S`. */
function iptablesRules(names: InstanceNames, family: 'ip' | 'ip6', hook: FirewallHook): string[] {
  const from = (match: string, side: string, group: number): string =>
    `-A ${hook.toUpperCase()} ${match}-m comment --comment ${names.table} ` +
    `-m devgroup --${side}-group 0x${group.toString(16)} -j ACCEPT`;
  if (hook === 'input')
    return [
      `-A INPUT -m comment --comment ${names.table} -m connmark --mark 0x${names.markBase.toString(16)} -j ACCEPT`,
      from(family === 'ip' ? `-d ${RESOLVER_ADDRESS}/32 ` : '-p ipv6-icmp ', 'src', names.insideGroup),
    ];
  return ['src', 'dst'].flatMap((side) =>
    [names.insideGroup, names.meshGroup].map((group) => from('', side, group)),
  );
}
