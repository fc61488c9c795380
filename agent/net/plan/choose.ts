import { invalid, ShoalError } from '#proto/base/errors.ts';
import {
  addressNumber,
  containsAddress,
  formatAddress,
  macOf,
  parseAddress,
  parseAddress6,
  type Subnet,
  subnet6Of,
  subnetOf,
  withoutPrefixLength,
} from '#proto/base/ip.ts';
import type { NetworkInfo, NetworkState } from '#proto/types/assignments.ts';
import { ENCRYPTED_OPTION } from '#proto/types/encryption.ts';
import { MESH_SLOTS_MAX } from '#proto/types/mesh.ts';
import type { AttachmentRequest, LocalNetwork, SandboxRequest } from '../node-network.ts';
import { choosePorts, type PortFacts } from './choose-ports.ts';
import { ipv6For } from './ipv6.ts';
import type { AttachmentRecord, SandboxRecord } from './sandbox-record.ts';

const MAC = /^([0-9a-f]{2}:){5}[0-9a-f]{2}$/i;

/** The state on which the assignment of addresses and ports depends. */
export interface ChoiceFacts extends PortFacts {
  /** The mesh slot that was assigned last. The search continues after it, so that released slots are reused late. */
  readonly lastSlot: number;
}

/** Assigns addresses, ports and a mesh slot to a new sandbox. Errors have Docker's texts. */
export function chooseSandbox(request: SandboxRequest, facts: ChoiceFacts): SandboxRecord {
  if (facts.sandboxes.has(request.containerId))
    throw new ShoalError('CONFLICT', `container ${request.containerId} has a network namespace already`);
  const attachments: AttachmentRecord[] = [];
  for (const wanted of request.attachments) attachments.push(chooseAttachment(wanted, attachments, facts));
  return withSlot(
    {
      containerId: request.containerId,
      names: request.names,
      attachments,
      ports: choosePorts(request, attachments, facts),
      mesh: request.mesh,
      ...(request.dns === undefined ? {} : { dns: request.dns }),
      ...(request.setsNdots === undefined ? {} : { setsNdots: request.setsNdots }),
      ...(request.fixedNetwork ? { fixedNetwork: true } : {}),
    },
    facts,
  );
}

/** Returns the sandbox with one network added or removed. */
export function withNetworkChange(
  sandbox: SandboxRecord,
  change: { readonly add: AttachmentRequest } | { readonly remove: string },
  facts: ChoiceFacts,
): SandboxRecord {
  const attachments =
    'add' in change
      ? [...sandbox.attachments, chooseAttachment(change.add, sandbox.attachments, facts)]
      : sandbox.attachments.filter((on) => on.networkId !== change.remove);
  return withSlot({ ...sandbox, attachments }, facts);
}

/** Assigns a mesh slot if the container is on an overlay network or publishes ports through the mesh. */
function withSlot(sandbox: SandboxRecord, facts: ChoiceFacts): SandboxRecord {
  const { slot, ...rest } = sandbox;
  if (!sandbox.mesh && sandbox.attachments.every((on) => on.overlay === undefined)) return rest;
  return { ...rest, slot: slot ?? chooseSlot(facts) };
}

/** Assigns the addresses on one network to a container that has the attachments `others`. */
function chooseAttachment(
  wanted: AttachmentRequest,
  others: readonly AttachmentRecord[],
  facts: ChoiceFacts,
): AttachmentRecord {
  const number = firstFree(others.map((on) => on.number));
  if (wanted.mac !== undefined && !MAC.test(wanted.mac)) throw invalid(`invalid MAC address ${wanted.mac}`);
  const common = { networkId: wanted.networkId, number, aliases: wanted.aliases, ...linksOf(wanted) };
  if (others.some((on) => on.networkId === wanted.networkId))
    throw new ShoalError('FORBIDDEN', `the container is on network ${wanted.networkId} already`);
  const local = facts.locals.get(wanted.networkId);
  if (local?.subnet !== undefined && local.gateway !== undefined) {
    const subnet = subnetOf(local.subnet);
    const taken = [...facts.sandboxes.values()].flatMap((sandbox) => sandbox.attachments);
    const used = taken.filter((on) => on.networkId === local.id).map((on) => withoutPrefixLength(on.address));
    const address = chooseAddress(
      local,
      subnet,
      [...used, local.gateway, ...(local.reserved ?? [])],
      wanted.address,
    );
    const mac = wanted.mac ?? macOf(address);
    const used6 = taken.filter((on) => on.networkId === local.id).flatMap((on) => on.ipv6?.address ?? []);
    return {
      ...common,
      ...chooseIpv6(local, used6, wanted.address6),
      ...linkLocalOf(wanted, local),
      address: `${address}/${subnet.bits}`,
      gateway: local.gateway,
      mac,
    };
  }
  return { ...common, ...chooseOverlay(wanted, facts.cluster) };
}

function firstFree(taken: readonly number[]): number {
  let number = 0;
  while (taken.includes(number)) number++;
  return number;
}

/** Returns the `--link` aliases in lower case, the form in which names are compared. */
function linksOf({ links = {} }: AttachmentRequest): Pick<AttachmentRecord, 'links'> {
  const named = Object.entries(links).map(([alias, name]) => [alias.toLowerCase(), name.toLowerCase()]);
  return named.length === 0 ? {} : { links: Object.fromEntries(named) };
}

const LINK_LOCAL_BITS = 16;
const LINK_LOCAL_BITS6 = 64;

/** Returns the link-local addresses as CIDRs. IPv6 addresses are left out on a network without IPv6. */
function linkLocalOf(
  { linkLocal = [] }: AttachmentRequest,
  { ipv6 }: LocalNetwork,
): Pick<AttachmentRecord, 'linkLocal'> {
  const applied = linkLocal.flatMap((ip) => {
    const number6 = parseAddress6(ip);
    if (number6 === undefined && parseAddress(ip) === undefined)
      throw invalid(`invalid link-local IP address: ${ip}`);
    if (number6 === undefined) return [`${ip}/${LINK_LOCAL_BITS}`];
    return ipv6 === undefined ? [] : [`${formatAddress(number6)}/${LINK_LOCAL_BITS6}`];
  });
  return applied.length === 0 ? {} : { linkLocal: applied };
}

/** Assigns an IPv6 address. Returns an empty object for a network without IPv6. */
function chooseIpv6(
  { name, ipv6 }: LocalNetwork,
  used: readonly string[],
  wanted: string | undefined,
): Pick<AttachmentRecord, 'ipv6'> {
  const requestedAddress = wanted === undefined ? undefined : parseAddress6(wanted);
  const subnet = ipv6 && subnet6Of(ipv6.subnet);
  if (
    wanted !== undefined &&
    (requestedAddress === undefined || !subnet || !containsAddress(subnet, requestedAddress))
  )
    throw invalid(`no configured subnet contains IP address ${wanted}`);
  if (!ipv6 || !subnet) return {};
  const taken = new Set(
    [ipv6.gateway, ...used].map((address) => parseAddress6(withoutPrefixLength(address))),
  );
  let number = requestedAddress ?? subnet.first + 1n;
  if (requestedAddress !== undefined && taken.has(requestedAddress))
    throw new ShoalError('FORBIDDEN', 'Address already in use');
  while (taken.has(number)) number += 1n;
  if (!containsAddress(subnet, number))
    throw new ShoalError(
      'RESOURCE_EXHAUSTED',
      `no available IPv6 addresses on this network's address pools: ${name}`,
    );
  return { ipv6: { address: `${formatAddress(number)}/${subnet.bits}`, gateway: ipv6.gateway } };
}

function chooseOverlay(wanted: AttachmentRequest, cluster: NetworkState | undefined) {
  const overlay = [...(cluster?.networks.values() ?? [])].find((network) => network.id === wanted.networkId);
  if (overlay === undefined || overlay.driver !== 'overlay')
    throw new ShoalError('NOT_FOUND', `network ${wanted.networkId} not found`);
  if (ENCRYPTED_OPTION in (overlay.options ?? {}) && overlay.encryption === undefined)
    throw new ShoalError('UNAVAILABLE', `network ${overlay.name}: the managers sent no keys to encrypt it`);
  if (wanted.address === undefined)
    throw invalid(`network ${overlay.name}: managers choose its addresses, and none was given`);
  if ((cluster?.self.meshIndex ?? 0) <= 0)
    throw new ShoalError('UNAVAILABLE', `network ${overlay.name}: this node has no mesh addresses yet`);
  const address = formatAddress(addressNumber(withoutPrefixLength(wanted.address)));
  const { bits } = subnetOf(overlay.subnet);
  return {
    overlay,
    ...overlayIpv6(overlay, address, wanted.address6),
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

/** Returns the requested address, or the lowest free one. */
function chooseAddress(
  network: LocalNetwork,
  subnet: Subnet,
  used: readonly string[],
  wanted: string | undefined,
): string {
  const taken = new Set(used.map(addressNumber));
  const last = subnet.last - 1;
  if (wanted !== undefined) {
    const number = parseAddress(wanted) ?? -1;
    if (number <= subnet.first || number > last)
      throw invalid(`no configured subnet contains IP address ${wanted}`);
    if (taken.has(number)) throw new ShoalError('FORBIDDEN', 'Address already in use');
    return wanted;
  }
  const range = network.ipRange === undefined ? subnet : subnetOf(network.ipRange);
  const end = Math.min(last, range.last);
  for (let number = Math.max(range.first, subnet.first + 1); number <= end; number++)
    if (!taken.has(number)) return formatAddress(number);
  throw new ShoalError(
    'RESOURCE_EXHAUSTED',
    `no available IPv4 addresses on this network's address pools: ${network.name} (${network.id})`,
  );
}

function chooseSlot(facts: ChoiceFacts): number {
  const taken = new Set([...facts.sandboxes.values()].map((sandbox) => sandbox.slot));
  for (let i = 0; i < MESH_SLOTS_MAX; i++) {
    const slot = 1 + ((facts.lastSlot + i) % MESH_SLOTS_MAX);
    if (!taken.has(slot)) return slot;
  }
  throw new ShoalError(
    'RESOURCE_EXHAUSTED',
    `this node has ${MESH_SLOTS_MAX} containers on networks of the cluster, and addresses for no more`,
  );
}
