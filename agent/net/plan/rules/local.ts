import { coversPeer, entriesOf, type RuleDirection } from '#proto/types/network-rules.ts';
import { DEFAULT_BRIDGE } from '#proto/types/reach.ts';
import type { LocalNetwork } from '../../../core/networks/node-network.ts';
import type { PlanContext } from '../context.ts';
import { type Fragment, fragmentPart, NODE_NAMESPACE } from '../fragment.ts';
import { bridgeCidr, bridgeMac } from '../local.ts';
import { gatewayLink } from '../names.ts';
import { bridgePortOf, sourcesOn } from '../reach/elements.ts';
import { type AttachmentRecord, hasGateway, type SandboxRecord } from '../sandbox-record.ts';
import type { Chain, Family, SetElement } from '../table.ts';
import { familyOf, Members, RuleWriter } from './chains.ts';

/* The rules for the node's own containers: for their connections to the outside, and for those on bridges. */

type Locals = ReadonlyMap<string, LocalNetwork>;

/** An address that a container has got for a host name, in a response that is still valid. */
export interface ResolvedHost {
  readonly name: string;
  readonly address: string;
}

/** By container id. */
export type ResolvedHosts = ReadonlyMap<string, readonly ResolvedHost[]>;

interface Sources {
  readonly locals: Locals;
  readonly sandboxes: readonly SandboxRecord[];
  readonly resolved: ResolvedHosts | undefined;
}

export function localRulesFragment(context: PlanContext, { locals, sandboxes, resolved }: Sources): Fragment {
  const members = sandboxes.map((sandbox) => ({
    sandbox,
    service: sandbox.reach?.service,
    addresses: bridgeAddressesOf(locals, sandbox),
  }));
  const peers = new Members(members);
  const chains: Chain[] = [];
  const elements: SetElement[] = members.flatMap(({ addresses }) =>
    addresses.map((key) => ({ set: 'rules_peers', key, family: familyOf(key) })),
  );
  for (const { sandbox, addresses } of members)
    for (const family of familiesOf(context))
      for (const direction of ['to', 'from'] as const) {
        if (entriesOf(sandbox.reach?.rules, direction) === undefined) continue;
        const name = `${direction}_${sandbox.containerId.slice(0, 12)}`;
        const keys = addresses.filter((address) => familyOf(address) === family);
        const leading = keys.map((key) => ({ set: `rules_${direction}`, key }));
        if (direction === 'to' && family === 'ip') {
          if (hasGateway(sandbox))
            leading.push({ set: 'rules_links', key: `"${gatewayLink(sandbox.containerId)}"` });
          if (asksOutside(locals, sandbox))
            elements.push(...keys.map((key) => ({ set: 'rules_resolved', key })));
        }
        if (leading.length === 0) continue;
        const hosts = resolved?.get(sandbox.containerId) ?? [];
        chains.push({
          name,
          family,
          to: undefined,
          rules: rulesOf(sandbox, direction, family, { peers, hosts }),
        });
        elements.push(...leading.map((element) => ({ ...element, value: `jump ${name}`, family })));
      }
  if (!context.lacks.includes('bridge')) elements.push(...detourElements(locals, sandboxes));
  return new Map([[NODE_NAMESPACE, fragmentPart({ chains, elements })]]);
}

/** Returns the families in which the node's tables have rules. */
export function familiesOf({ lacks }: PlanContext): Family[] {
  return lacks.includes('ipv6') ? ['ip'] : ['ip', 'ip6'];
}

function rulesOf(
  { reach: { service, rules } = {} }: SandboxRecord,
  direction: RuleDirection,
  family: Family,
  { peers, hosts }: { readonly peers: Members; readonly hosts: readonly ResolvedHost[] },
): string[] {
  const entries = entriesOf(rules, direction) ?? [];
  const writer = new RuleWriter(family, direction);
  const ofHosts = entries.flatMap((entry) => {
    const covered = hosts.filter(({ name }) => coversPeer(entry, { hostNames: [name] }));
    return writer.addresses(
      covered.map(({ address }) => address),
      entry,
    );
  });
  return [
    ...writer.members(service, entries, peers),
    `${writer.peer} @rules_peers ${writer.uncovered(rules)}`,
    ...writer.subnets(entries),
    ...ofHosts,
    writer.uncovered(rules),
  ];
}

function bridged(locals: Locals, { attachments }: SandboxRecord): AttachmentRecord[] {
  return attachments.filter(({ networkId }) => locals.get(networkId)?.driver === 'bridge');
}

export function bridgeAddressesOf(locals: Locals, sandbox: SandboxRecord): string[] {
  return bridged(locals, sandbox).flatMap((on) => sourcesOn(on).map(({ address }) => address));
}

/** Whether the container's resolv.conf has other nameservers than the node's resolver. */
function asksOutside(locals: Locals, sandbox: SandboxRecord): boolean {
  const isDefault = ({ networkId }: AttachmentRecord): boolean =>
    locals.get(networkId)?.name === DEFAULT_BRIDGE;
  return !hasGateway(sandbox) && sandbox.attachments.every(isDefault);
}

/** Fills the sets of `bridgeRulesBase`. The node cannot route on a bridge without an address, and must not on one without `icc`. */
function detourElements(locals: Locals, sandboxes: readonly SandboxRecord[]): SetElement[] {
  const ports = sandboxes.flatMap((sandbox) =>
    bridged(locals, sandbox).map((on) => ({
      on,
      key: bridgePortOf(sandbox, on),
      rules: sandbox.reach?.rules,
    })),
  );
  const ruled = ports.filter(({ rules }) => rules !== undefined);
  const networks = new Set(ruled.map(({ on }) => on.networkId));
  const gateways = ports.flatMap(({ on, key }) => {
    const network = networks.has(on.networkId) ? locals.get(on.networkId) : undefined;
    const isRouted = network !== undefined && bridgeCidr(network) !== undefined && !network.apart;
    return isRouted ? [{ set: 'rules_gateways', key, value: bridgeMac(network) }] : [];
  });
  return [
    ...gateways,
    ...ruled.map(({ key }) => ({ set: 'rules_senders', key })),
    ...new Set(ruled.map(({ on }) => on.mac)).values().map((key) => ({ set: 'rules_receivers', key })),
    ...ruled.flatMap(({ key, rules }) => (rules?.onlyRecords ? [] : { set: 'rules_sealed', key })),
  ].map((element) => ({ ...element, family: 'bridge' }));
}
