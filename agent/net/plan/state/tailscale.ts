/*
 * Tailscale drops packets from 100.64.0.0/10 that do not come from its own device. Clusters that were created before release
 * 0.4.0 have their mesh addresses in that range. So Shoal inserts a `return` rule for its devices at the top of Tailscale's
 * chains; all other rules of the machine still apply.
 */
import { type FirewallAction, type NftChain, type NftRule, objectsIn } from '../firewalls.ts';
import type { InstanceNames } from '../names.ts';

export const TAILSCALE_CHAINS = ['ts-input', 'ts-forward'];

/** Returns Tailscale's chains for IPv4 in the output of `nft -j list chains`. */
export function tailscaleChains(json: string): NftChain[] {
  return objectsIn<NftChain>(json, 'chain').filter(
    ({ family, name }) => (family === 'ip' || family === 'inet') && TAILSCALE_CHAINS.includes(name),
  );
}

/**
 * Returns the input of `iptables-restore --noflush` that adds the exemption to a chain or removes it; undefined if the
 * chain needs no change. `listing` is the output of `iptables -S CHAIN`.
 */
export function iptablesExemption(
  { table, insideGroup, meshGroup }: InstanceNames,
  chain: string,
  listing: string,
  presence: FirewallAction,
): string | undefined {
  const rules = listing.split('\n').filter((line) => line.startsWith('-A '));
  const own = rules.filter((rule) => rule.includes(` --comment ${table} `));
  const wanted = (presence === 'stay' ? [insideGroup, meshGroup] : []).map(
    (group) =>
      `${chain} -m comment --comment ${table} -m devgroup --src-group 0x${group.toString(16)} -j RETURN`,
  );
  const isDrop = (rule: string): boolean => rule.endsWith(' -j DROP');
  if (own.length === wanted.length && precede(own, rules, isDrop)) return undefined;
  const commands = [...own.map((rule) => rule.replace('-A ', '-D ')), ...wanted.map((rule) => `-I ${rule}`)];
  return ['*filter', ...commands, 'COMMIT', ''].join('\n');
}

/** Like `iptablesExemption`, as an nft script. `json` is the output of `nft -j list chain`. */
export function nftExemption(
  { table, insideGroup, meshGroup }: InstanceNames,
  chain: NftChain,
  json: string,
  presence: FirewallAction,
): string | undefined {
  const rules = objectsIn<NftRule>(json, 'rule');
  const own = rules.filter(({ comment }) => comment === table);
  const which = `${chain.family} ${chain.table} ${chain.name}`;
  const wanted = (presence === 'stay' ? [insideGroup, meshGroup] : []).map(
    (group) => `insert rule ${which} iifgroup ${group} return comment "${table}"`,
  );
  const isDrop = ({ expr }: NftRule): boolean => expr.some((statement) => 'drop' in statement);
  if (own.length === wanted.length && precede(own, rules, isDrop)) return undefined;
  return [...own.map(({ handle }) => `delete rule ${which} handle ${handle}`), ...wanted, ''].join('\n');
}

/** Whether all `own` rules come before the first rule that drops. */
function precede<Rule>(
  own: readonly Rule[],
  rules: readonly Rule[],
  isDrop: (rule: Rule) => boolean,
): boolean {
  const drop = rules.findIndex(isDrop);
  return drop < 0 || own.every((rule) => rules.indexOf(rule) < drop);
}
