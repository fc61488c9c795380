import { isIpv4, withoutPrefixLength } from '#proto/base/ip.ts';
import type { NetworkPeer } from '#proto/types/assignments.ts';
import { ALL_PORTS } from '#proto/types/reach.ts';
import { parseNodePort } from '#proto/types/settings/reach-table.ts';
import type { LocalNetwork } from '../../../core/networks/node-network.ts';
import type { PlanContext } from '../context.ts';
import { type Fragment, fragmentPart, NODE_NAMESPACE } from '../fragment.ts';
import { deviceSetting, type Item } from '../items.ts';
import { gatewayLink, outerVethName, routeLink } from '../names.ts';
import { blockOf, gatewayAddressOf, meshAddressOf } from '../sandbox.ts';
import { type AttachmentRecord, isForRoutesOnly, type SandboxRecord } from '../sandbox-record.ts';
import { portKey } from '../services.ts';
import type { Family, SetElement } from '../table.ts';
import { addressesOf } from './rules.ts';

type Locals = ReadonlyMap<string, LocalNetwork>;

/** A source address of a container's packets to the node. `range` has all that it could use on that link. */
interface Source {
  readonly address: string;
  readonly range: string;
  readonly family: Family;
}

/** Plans the limits and grants of one container in the node's tables. */
export function reachFragment(context: PlanContext, locals: Locals, sandbox: SandboxRecord): Fragment {
  const { hasMetadata, nodePorts, isClosed, rules } = sandbox.reach ?? {};
  const isLimited = nodePorts !== undefined || (rules?.allowTo !== undefined && !rules.onlyRecords);
  const bridged = sandbox.attachments.filter((on) => locals.get(on.networkId)?.driver === 'bridge');
  const exit = gatewayAddressOf(context.mesh, sandbox);
  const sources: Source[] = [
    ...(exit === undefined ? [] : [{ address: exit, range: blockOf(exit), family: 'ip' } as const]),
    ...bridged.flatMap(sourcesOn),
  ];
  const ports = (nodePorts ?? []).flatMap(keyOfPort);
  const elements = sources.flatMap(({ address, range, family }): SetElement[] => [
    ...(hasMetadata ? [{ set: 'with_metadata', key: address, family }] : []),
    ...(nodePorts ? [{ set: 'strangers', key: range, family }] : []),
    ...(isClosed ? [{ set: 'closed', key: range, family }] : []),
    ...ports.map((port) => ({ set: 'granted', key: `${address} . ${port}`, family })),
  ]);
  const pinned = bridged.filter((on) => isLimited || isClosed || isApart(sandbox, locals.get(on.networkId)));
  const items = isLimited && meshAddressOf(context.mesh, sandbox) ? [withoutIpv6(sandbox)] : [];
  const pins = context.lacks.includes('bridge') ? [] : pinned.flatMap((on) => pinElements(sandbox, on));
  return new Map([[NODE_NAMESPACE, fragmentPart({ items, elements: [...elements, ...pins] })]]);
}

/** Without this, a container that turns IPv6 on could reach the node at the link-local address of its mesh link. */
function withoutIpv6(sandbox: SandboxRecord): Item {
  const device = (isForRoutesOnly(sandbox) ? routeLink : gatewayLink)(sandbox.containerId);
  return deviceSetting(device, 'disable_ipv6', 1, 'ipv6');
}

/** Whether a container exchanges packets on a network only with those of its zone. */
export function isApart({ reach }: SandboxRecord, network: { readonly name: string } | undefined): boolean {
  return network !== undefined && reach?.apartOn?.includes(network.name) === true;
}

export function sourcesOn({ address: cidr, ipv6 }: AttachmentRecord): Source[] {
  const sourceOf = (own: string, family: Family): Source => {
    const address = withoutPrefixLength(own);
    return { address, range: address, family };
  };
  return [sourceOf(cidr, 'ip'), ...(ipv6 ? [sourceOf(ipv6.address, 'ip6')] : [])];
}

/** Returns the name of a container's port on a bridge, as nftables takes it. */
export function bridgePortOf({ containerId }: SandboxRecord, { number }: AttachmentRecord): string {
  return `"${outerVethName(containerId, number)}"`;
}

/** Invalid text must not reach an nftables command. */
function keyOfPort(text: string): string[] {
  const [port = ALL_PORTS, protocol = ''] = parseNodePort(text)?.split('/') ?? [];
  return port === ALL_PORTS ? [] : [portKey(protocol, Number(port))];
}

function pinElements(sandbox: SandboxRecord, on: AttachmentRecord): SetElement[] {
  const port = bridgePortOf(sandbox, on);
  return [
    { set: 'pinned', key: port },
    { set: 'own_mac', key: `${port} . ${on.mac}` },
    ...sourcesOn(on).map(({ address, family }) => ({ set: `own_${family}`, key: `${port} . ${address}` })),
  ].map((element) => ({ ...element, family: 'bridge' }));
}

/** Plans the IPv6 addresses of the other nodes, and the ports at which nodes serve routes. */
export function peerPortsFragment(context: PlanContext, peers: readonly NetworkPeer[]): Fragment {
  const own = {
    dataPathAddr: context.mesh?.local ?? '',
    addresses: [],
    routePorts: context.openIngressPorts,
  };
  const families: Family[] = context.ipv6 ? ['ip', 'ip6'] : ['ip'];
  const elements = families.flatMap((family) => {
    const nodes = [own, ...peers].map(({ dataPathAddr, addresses, routePorts = [] }) => {
      const all = addressesOf(family, [dataPathAddr, ...addresses]);
      return { addresses: family === 'ip' ? all.filter(isIpv4) : all, ports: routePorts.map(Number) };
    });
    const routes = nodes.flatMap(({ addresses, ports }) =>
      addresses.flatMap((address) => ports.map((port) => `${address} . ${port}`)),
    );
    const of6 = family === 'ip6' ? nodes.flatMap(({ addresses }) => addresses) : [];
    return [
      ...[...new Set(routes)].map((key) => ({ set: 'route_ports', key, family })),
      ...[...new Set(of6)].map((key) => ({ set: 'nodeips', key, family })),
    ];
  });
  return new Map([[NODE_NAMESPACE, fragmentPart({ elements })]]);
}
