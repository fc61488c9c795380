import { changedRows } from '#proto/base/changed-rows.ts';
import { formatAddress, parseAddress6 } from '#proto/base/ip.ts';
import { memoize } from '#proto/base/memoize.ts';
import type { Tuple } from '#proto/types/flows.ts';
import {
  type FragmentPart,
  type Fragments,
  type NamespaceId,
  NODE_NAMESPACE,
  SERVICE_CAUSE,
} from './fragment.ts';
import type { Plan } from './plan.ts';
import { flowsTo, type StaleFlows, type UdpFrontend, type UdpFrontends } from './stale-flows.ts';

/*
 * A frontend is a virtual address or a published port. The kernel translates a UDP flow by its first datagram, and each further
 * datagram renews the entry. So an entry that leads elsewhere than its frontend does now would last as long as its sender.
 */

/** The nftables maps from frontends to their chains. */
const MAPS = ['vips', 'ports', 'ports_ip'];

const frontendsOf = memoize(new WeakMap<FragmentPart, UdpFrontends>(), ({ chains, elements }) => {
  const byVerdict = new Map(chains.map(({ family = 'ip', name, to }) => [`${family} goto ${name}`, to]));
  const frontends = new Map<string, UdpFrontend>();
  for (const { set, key, value, family = 'ip' } of elements) {
    const fields = key.split(' . ');
    if (!MAPS.includes(set) || (set !== 'vips' && !fields.includes('udp'))) continue;
    const to = byVerdict.get(`${family} ${value}`);
    const name = [family, ...fields.filter((field) => field !== 'udp').map(asListed)].join(' ');
    frontends.set(name, { targets: new Set(to?.addresses.map(asListed)), port: to?.port?.targetPort });
  }
  return frontends;
});

/** Returns an IPv6 address in the form that `conntrack` lists, and any other text unchanged. */
function asListed(text: string): string {
  const address = text.includes(':') ? parseAddress6(text) : undefined;
  return address === undefined ? text : formatAddress(address);
}

/**
 * Returns the namespaces whose UDP entries must be compared with their frontends after a change of the plan. In `replaced`, the
 * whole table was loaded, so its former rules are unknown.
 */
export function misdirectedFlows(
  before: Fragments,
  plan: Plan,
  replaced: Iterable<NamespaceId>,
): StaleFlows[] {
  const namespaces = new Set(replaced);
  const { put, removed } = changedRows(before, plan.fragments);
  for (const [cause, fragment] of put)
    for (const [id, part] of fragment)
      if (!namespaces.has(id) && isRedirected(before.get(cause)?.get(id), part)) namespaces.add(id);
  // A container can send to its clients until it ends, and so create entries in the reverse direction.
  if (removed.some(([cause]) => cause.startsWith('sandbox:'))) namespaces.add(NODE_NAMESPACE);
  return [...namespaces].flatMap((namespace): StaleFlows[] => {
    const frontends = frontendsIn(plan, namespace);
    return frontends.size === 0 ? [] : [{ namespace, kind: 'udp', addresses: new Set(), frontends }];
  });
}

/** Whether a frontend has got its first target, or has lost one. */
function isRedirected(before: FragmentPart | undefined, after: FragmentPart): boolean {
  const former = before && frontendsOf(before);
  return frontendsOf(after)
    .entries()
    .some(([name, { targets, port }]) => {
      const old = former?.get(name);
      if (old === undefined || old.targets.size === 0) return targets.size > 0;
      return old.port !== port || !old.targets.isSubsetOf(targets);
    });
}

function frontendsIn(plan: Plan, namespace: NamespaceId): UdpFrontends {
  const all = new Map<string, UdpFrontend>();
  for (const [cause, fragment] of plan.fragments) {
    const part = fragment.get(namespace);
    if (part === undefined) continue;
    const kept = remoteTargets(plan, cause, namespace);
    for (const [name, frontend] of frontendsOf(part))
      all.set(name, kept ? { ...frontend, targets: frontend.targets.union(kept) } : frontend);
  }
  return all;
}

/** A service that prefers local tasks sends no new flow to its other active tasks, but existing flows stay with them. */
function remoteTargets({ groups, context }: Plan, cause: string, id: NamespaceId) {
  if (!cause.startsWith(SERVICE_CAUSE)) return undefined;
  const group = groups.byService.get(cause.slice(SERVICE_CAUSE.length));
  if (!group?.service?.preferLocal) return undefined;
  const active = group.endpoints.filter((endpoint) => endpoint.active);
  return flowsTo(active, 'udp', context).find(({ namespace }) => namespace === id)?.addresses;
}

/**
 * Whether a UDP entry takes the datagrams for a frontend elsewhere than to one of its targets. A port without an address is
 * published at the addresses in `local`.
 */
export function isMisdirected(
  reply: Tuple & { readonly original: Tuple },
  frontends: UdpFrontends,
  local: ReadonlySet<string>,
): boolean {
  const frontendOf = ({ destination: address, destinationPort: port }: Tuple): UdpFrontend | undefined => {
    const family = address.includes(':') ? 'ip6' : 'ip';
    const exact = frontends.get(`${family} ${address}`) ?? frontends.get(`${family} ${address} ${port}`);
    return exact ?? (local.has(address) ? frontends.get(`${family} ${port}`) : undefined);
  };
  const { original } = reply;
  const asked = frontendOf(original);
  if (asked !== undefined) return !isTarget(asked, reply);
  // If a container sent first and masquerading gave it the published port, the client's datagrams count as replies.
  const taken = original.source === reply.destination ? undefined : frontendOf(reply);
  return taken !== undefined && !isTarget(taken, original);
}

function isTarget({ targets, port }: UdpFrontend, { source, sourcePort }: Tuple): boolean {
  return targets.has(source) && (port === undefined || port === sourcePort);
}
