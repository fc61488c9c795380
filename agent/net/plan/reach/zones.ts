import { isIpv6, withoutPrefixLength } from '#proto/base/ip.ts';
import type { EndpointInfo } from '#proto/types/assignments.ts';
import type { LocalNetwork } from '../../../core/networks/node-network.ts';
import type { PlanContext, RouterContext } from '../context.ts';
import { type Fragment, fragmentPart, NODE_NAMESPACE } from '../fragment.ts';
import { bothFamilies } from '../ipv6.ts';
import { routerNamespace } from '../names.ts';
import type { SandboxRecord } from '../sandbox-record.ts';
import { addressesOn } from '../services.ts';
import type { SetElement, TableFamily } from '../table.ts';
import { bridgePortOf, isApart, sourcesOn } from './elements.ts';

/*
 * Fills the sets of the chain `zones`. All packets of a container pass its own node, so that node alone keeps it apart, in both
 * directions. A network on which none of the node's containers is apart has no elements.
 */

/** A container on a network, with the addresses or bridge ports by which the tables know it. */
interface Member {
  readonly zone: string | undefined;
  readonly isApart: boolean;
  readonly keys: readonly { readonly key: string; readonly family: TableFamily }[];
}

/** Above the marks of other programs, and unlike Shoal's own (names.ts, lost/resets.ts). */
const FIRST_MARK = 0x5c000000;

/** Plans the zones of all bridges. A container could also send to its neighbour through the node, so that has them, too. */
export function bridgeZonesFragment(
  { lacks }: PlanContext,
  locals: ReadonlyMap<string, LocalNetwork>,
  sandboxes: Iterable<SandboxRecord>,
): Fragment {
  const members = [...sandboxes].flatMap((sandbox) =>
    sandbox.attachments.flatMap((on) => {
      const network = locals.get(on.networkId);
      if (network?.driver !== 'bridge') return [];
      const keys = [
        ...sourcesOn(on).map(({ address, family }) => ({ key: address, family })),
        ...(lacks.includes('bridge') ? [] : [{ key: bridgePortOf(sandbox, on), family: 'bridge' } as const]),
      ];
      return { zone: sandbox.reach?.zone, isApart: isApart(sandbox, network), keys };
    }),
  );
  return new Map([[NODE_NAMESPACE, fragmentPart({ elements: zoneElements(members) })]]);
}

/** Plans the zones in the router of an overlay network. */
export function routerZonesFragment(
  { mesh }: PlanContext,
  router: RouterContext,
  { sandboxes, endpoints }: { sandboxes: Iterable<SandboxRecord>; endpoints: Iterable<EndpointInfo> },
): Fragment {
  const keysOf = (addresses: string[]): Member['keys'] =>
    bothFamilies(router, addresses).map((key) => ({ key, family: isIpv6(key) ? 'ip6' : 'ip' }));
  const own = [...sandboxes].flatMap((sandbox) =>
    sandbox.attachments
      .filter((on) => on.networkId === router.id)
      .map((on) => {
        const keys = keysOf([withoutPrefixLength(on.address)]);
        return { zone: sandbox.reach?.zone, isApart: isApart(sandbox, on.overlay), keys };
      }),
  );
  const others = [...endpoints]
    .filter(({ nodeId }) => nodeId !== mesh?.nodeId)
    .map(({ zone, networks }) => ({ zone, isApart: false, keys: keysOf(addressesOn(router.id, networks)) }));
  const elements = zoneElements([...own, ...others]);
  return new Map([[routerNamespace(router.id), fragmentPart({ elements })]]);
}

/** If two members have one address, as for a moment after its reuse, the first counts. */
function zoneElements(members: readonly Member[]): SetElement[] {
  const zones = [...new Set(members.filter((each) => each.isApart).map(({ zone }) => zone))];
  const byKey = new Map<string, SetElement[]>();
  for (const { zone, isApart: isAlone, keys } of members) {
    const mark = FIRST_MARK + zones.indexOf(zone);
    for (const { key, family } of keys)
      byKey.getOrInsertComputed(key, () =>
        mark < FIRST_MARK
          ? []
          : [
              ...(isAlone ? [{ set: 'apart', key, family }] : []),
              { set: 'zone_of', key, value: `${mark}`, family },
              { set: 'in_zone', key: `${mark} . ${key}`, family },
            ],
      );
  }
  return [...byKey.values()].flat();
}
