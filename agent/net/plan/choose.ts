import { invalid, ShoalError } from '#proto/base/errors.ts';
import {
  addressNumber,
  formatAddress,
  macOf,
  parseAddress6,
  subnet6Of,
  subnetOf,
  withoutPrefixLength,
} from '#proto/base/ip.ts';
import type { NetworkInfo, NetworkState } from '#proto/types/assignments.ts';
import { ENCRYPTED_OPTION } from '#proto/types/encryption.ts';
import { onlyNodePorts, type Reach } from '#proto/types/reach.ts';
import { carriesTraffic } from '#proto/types/wireguard.ts';
import type { AttachmentRequest, SandboxRequest } from '../../core/networks/node-network.ts';
import { chooseAddresses, disablesIpv6 } from './attachment/addresses.ts';
import { chooseDevice } from './attachment/devices.ts';
import { byGatewayOrder } from './attachment/order.ts';
import { chooseSlot, type SlotFacts } from './attachment/slots.ts';
import { choosePorts, type PortFacts } from './choose-ports.ts';
import { ipv6For } from './ipv6.ts';
import { type AttachmentRecord, hasGateway, type SandboxRecord } from './sandbox-record.ts';

const MAC = /^([0-9a-f]{2}:){5}[0-9a-f]{2}$/i;

/** The state on which the assignment of addresses and ports depends. */
export type ChoiceFacts = PortFacts & SlotFacts;

/** Assigns addresses, ports and a mesh slot to a new sandbox. Errors have Docker's texts. */
export function chooseSandbox(request: SandboxRequest, facts: ChoiceFacts): SandboxRecord {
  if (facts.sandboxes.has(request.containerId))
    throw new ShoalError('CONFLICT', `container ${request.containerId} has a network namespace already`);
  const attachments = withAttachments(
    { containerId: request.containerId, attachments: [] },
    request.attachments,
    facts,
  );
  return withSlot(
    {
      containerId: request.containerId,
      names: request.names,
      attachments,
      ports: choosePorts(request, attachments, facts),
      mesh: request.mesh,
      ...(request.routedService && { routedService: request.routedService }),
      ...(request.dns === undefined ? {} : { dns: request.dns }),
      ...(request.setsNdots === undefined ? {} : { setsNdots: request.setsNdots }),
      ...(request.fixedNetwork ? { fixedNetwork: true } : {}),
      ...(request.reach && { reach: withBuildPorts(request, facts.cluster) }),
    },
    facts,
  );
}

/** Returns the reach of a new container, for a build instruction with the ports that its project may use. */
function withBuildPorts(
  { reach = {}, buildProject }: SandboxRequest,
  cluster: NetworkState | undefined,
): Reach {
  const granted = Object.entries(cluster?.self.reach?.buildPorts ?? {}).find(
    ([name]) => name === buildProject,
  );
  const { nodePorts: _, ...rest } = reach;
  return granted === undefined ? reach : { ...rest, ...onlyNodePorts(granted[1].split(',')) };
}

/** Returns the sandbox with one network added or removed. */
export function withNetworkChange(
  sandbox: SandboxRecord,
  change: { readonly add: AttachmentRequest } | { readonly remove: string },
  facts: ChoiceFacts,
): SandboxRecord {
  const attachments =
    'add' in change
      ? withAttachments(sandbox, [change.add], facts)
      : sandbox.attachments.filter((on) => on.networkId !== change.remove);
  return withSlot({ ...sandbox, attachments }, facts);
}

/** Returns the sandbox with the mesh addresses at which the HTTP routes of a service reach it. */
export function withRoutes(sandbox: SandboxRecord, routedService: string, facts: ChoiceFacts): SandboxRecord {
  if ((facts.cluster?.self.meshIndex ?? 0) <= 0)
    throw new ShoalError('UNAVAILABLE', 'this node has no mesh addresses yet');
  return withSlot({ ...sandbox, routedService }, facts);
}

/** Assigns a mesh slot if the container needs mesh addresses. */
function withSlot(sandbox: SandboxRecord, facts: ChoiceFacts): SandboxRecord {
  const { slot, ...rest } = sandbox;
  if (!hasGateway(sandbox) && sandbox.routedService === undefined) return rest;
  return { ...rest, slot: slot ?? chooseSlot(facts, sandbox.routedService) };
}

/** Returns the container's attachments together with new ones. */
function withAttachments(
  { containerId, attachments }: Pick<SandboxRecord, 'containerId' | 'attachments'>,
  added: readonly AttachmentRequest[],
  facts: ChoiceFacts,
): AttachmentRecord[] {
  const all = [...attachments];
  const requested = added.flatMap(({ device }) => device ?? []);
  for (const wanted of added) {
    if (all.some((on) => on.networkId === wanted.networkId))
      throw new ShoalError('FORBIDDEN', `the container is on network ${wanted.networkId} already`);
    const prefix = facts.locals.get(wanted.networkId)?.devicePrefix;
    const device = chooseDevice(wanted, { others: all, requested, prefix });
    all.push({ ...settingsOf(wanted), ...device, ...addressesOn(containerId, wanted, all, facts) });
  }
  return byGatewayOrder(all, facts.locals);
}

function settingsOf(wanted: AttachmentRequest) {
  const { networkId, aliases, gatewayPriority, sysctls } = wanted;
  return {
    networkId,
    aliases,
    ...linksOf(wanted),
    ...(gatewayPriority ? { gatewayPriority } : {}),
    ...(sysctls && { sysctls }),
  };
}

/** Assigns the addresses on one network to a container that has the attachments `others`. */
function addressesOn(
  containerId: string,
  wanted: AttachmentRequest,
  others: readonly AttachmentRecord[],
  facts: ChoiceFacts,
) {
  if (wanted.mac !== undefined && !MAC.test(wanted.mac)) throw invalid(`invalid MAC address ${wanted.mac}`);
  const local = facts.locals.get(wanted.networkId);
  if (local === undefined) return chooseOverlay(wanted, facts.cluster);
  const taken = [...facts.sandboxes.values()].flatMap((sandbox) => sandbox.attachments);
  return chooseAddresses(containerId, wanted, local, [...taken, ...others]);
}

/** Returns the `--link` aliases in lower case, the form in which names are compared. */
function linksOf({ links = {} }: AttachmentRequest): Pick<AttachmentRecord, 'links'> {
  const named = Object.entries(links).map(([alias, name]) => [alias.toLowerCase(), name.toLowerCase()]);
  return named.length === 0 ? {} : { links: Object.fromEntries(named) };
}

function chooseOverlay(wanted: AttachmentRequest, cluster: NetworkState | undefined) {
  const overlay = [...(cluster?.networks.values() ?? [])].find((network) => network.id === wanted.networkId);
  if (overlay === undefined || overlay.driver !== 'overlay')
    throw new ShoalError('NOT_FOUND', `network ${wanted.networkId} not found`);
  if (ENCRYPTED_OPTION in (overlay.options ?? {}) && overlay.encryption === undefined)
    throw new ShoalError('UNAVAILABLE', `network ${overlay.name}: the managers did not mark it as encrypted`);
  if (overlay.encryption && !carriesTraffic(cluster?.self.wireguard))
    throw new ShoalError(
      'UNAVAILABLE',
      `network ${overlay.name} is encrypted, and WireGuard is not on yet: see "shoal cluster tunnels"`,
    );
  if (wanted.address === undefined)
    throw invalid(`network ${overlay.name}: managers choose its addresses, and none was given`);
  if ((cluster?.self.meshIndex ?? 0) <= 0)
    throw new ShoalError('UNAVAILABLE', `network ${overlay.name}: this node has no mesh addresses yet`);
  const address = formatAddress(addressNumber(withoutPrefixLength(wanted.address)));
  const { bits } = subnetOf(overlay.subnet);
  return {
    overlay,
    ...(disablesIpv6(wanted) ? {} : overlayIpv6(overlay, address, wanted.address6)),
    address: `${address}/${bits}`,
    gateway: overlay.gateway,
    mac: wanted.mac ?? macOf(address),
  };
}

/** Returns the IPv6 address derived from the IPv4 address. Throws INVALID_ARGUMENT if another one is requested. */
function overlayIpv6(
  overlay: NetworkInfo,
  address: string,
  requested: string | undefined,
): Pick<AttachmentRecord, 'ipv6'> {
  const own = ipv6For(overlay, address);
  if (requested !== undefined && parseAddress6(requested) !== parseAddress6(own ?? ''))
    throw invalid(
      own === undefined
        ? `no configured subnet contains IP address ${requested}`
        : `network ${overlay.name}: the IPv6 address that belongs to ${address} is ${own}, not ${requested}`,
    );
  if (own === undefined || overlay.subnet6 === undefined) return {};
  const { bits } = subnet6Of(overlay.subnet6);
  return { ipv6: { address: `${own}/${bits}`, gateway: ipv6For(overlay, overlay.gateway) as string } };
}
