import { withoutPrefixLength } from '#proto/base/ip.ts';
import type { NetworkState } from '#proto/types/assignments.ts';
import { entriesOf, type RuleDirection } from '#proto/types/network-rules.ts';
import type { NetworkRules } from '#proto/types/reach.ts';
import type { PlanContext, RouterContext } from '../context.ts';
import { type Fragment, fragmentPart } from '../fragment.ts';
import { bothFamilies } from '../ipv6.ts';
import { routerNamespace } from '../names.ts';
import { ROUTER_DEVICE } from '../node.ts';
import type { SandboxRecord } from '../sandbox-record.ts';
import { addressesOn } from '../services.ts';
import type { Chain, Family, SetElement } from '../table.ts';
import { familyOf, type Member, Members, RuleWriter } from './chains.ts';

/*
 * The rules in the router of an overlay network. The client's node judges the rules of both ends: it knows its own containers from
 * their first packet, and every server to which it has a route. The server's node judges again, because the client's may be out of
 * date. It accepts a client that it does not know yet: that one has just started, so its node has the newer rules.
 */

interface End extends Member {
  /** The ends with the same id have the same chains. */
  readonly id: string;
  readonly rules: NetworkRules | undefined;
  readonly isLocal: boolean;
}

interface Sources {
  readonly cluster: NetworkState | undefined;
  readonly sandboxes: readonly SandboxRecord[];
}

const FROM_OTHER_NODE = `iifname "${ROUTER_DEVICE}"`;

export function overlayRulesFragment(
  context: PlanContext,
  router: RouterContext,
  sources: Sources,
): Fragment {
  const ends = endsOn(context, router, sources);
  const peers = { all: new Members(ends), local: new Members(ends.filter(({ isLocal }) => isLocal)) };
  const families: Family[] = router.subnet6 === undefined ? ['ip'] : ['ip', 'ip6'];
  const chains: Chain[] = [];
  const elements: SetElement[] = [];
  for (const [id, same] of Map.groupBy(ends, (end) => end.id))
    for (const family of families)
      for (const direction of ['to', 'from'] as const) {
        const rules = rulesOf(same[0] as End, direction, family, peers);
        if (rules === undefined) continue;
        const name = `${direction}_${id}`;
        chains.push({ name, family, to: undefined, rules });
        for (const key of same.flatMap(({ addresses }) => addresses))
          if (familyOf(key) === family)
            elements.push({ set: `rules_${direction}`, key, value: `jump ${name}`, family });
      }
  if (ends.some(({ isLocal, rules }) => isLocal && rules?.allowFrom !== undefined))
    for (const key of ends.flatMap(({ addresses }) => addresses))
      elements.push({ set: 'rules_peers', key, family: familyOf(key) });
  return new Map([[routerNamespace(router.id), fragmentPart({ chains, elements })]]);
}

/** Returns undefined if this node need not judge that direction. Only the client's node records what would be refused. */
function rulesOf(
  { service, rules, isLocal }: End,
  direction: RuleDirection,
  family: Family,
  peers: Readonly<Record<'all' | 'local', Members>>,
): string[] | undefined {
  const entries = entriesOf(rules, direction);
  if (entries === undefined || (!isLocal && direction === 'to' && rules?.onlyRecords)) return undefined;
  const writer = new RuleWriter(family, direction);
  const ofOtherNodes = rules?.onlyRecords ? 'return' : `${writer.peer} != @rules_peers return`;
  return [
    ...writer.members(service, entries, isLocal ? peers.all : peers.local),
    ...(isLocal && direction === 'from' ? [`${FROM_OTHER_NODE} ${ofOtherNodes}`] : []),
    writer.uncovered(rules),
  ];
}

/** If two containers have one address, as for a moment after its reuse, the node's own counts, and of those the newer. */
function endsOn({ mesh }: PlanContext, router: RouterContext, { cluster, sandboxes }: Sources): End[] {
  const byAddress = new Map<string, Omit<End, 'addresses'>>();
  for (const { nodeId, serviceId, networks, countsAs: followed } of cluster?.endpoints.values() ?? []) {
    if (nodeId === mesh?.nodeId) continue;
    const { countsAs, name = serviceId, rules } = cluster?.services.get(serviceId) ?? {};
    const end = {
      id: serviceId,
      service: (followed ?? countsAs ?? name) || undefined,
      rules,
      isLocal: false,
    };
    for (const address of addressesOn(router.id, networks)) byAddress.set(address, end);
  }
  for (const { containerId, attachments, reach: { service, rules } = {} } of sandboxes)
    for (const { address } of attachments.filter(({ networkId }) => networkId === router.id))
      byAddress.set(withoutPrefixLength(address), {
        id: containerId.slice(0, 12),
        service,
        rules,
        isLocal: true,
      });
  return Array.from(byAddress, ([address, end]) => ({ ...end, addresses: bothFamilies(router, [address]) }));
}
