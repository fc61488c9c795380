import { changedRows, tableWith } from '#proto/base/changed-rows.ts';
import { isIpv6 } from '#proto/base/ip.ts';
import type { NetworkState } from '#proto/types/assignments.ts';
import type { LocalNetwork } from '../../core/networks/node-network.ts';
import { type NodeFacts, type PlanContext, planContextOf } from './context.ts';
import type { Fragment, Fragments } from './fragment.ts';
import { hasIpv6, localFragment } from './local.ts';
import { addressesFragment, meshFragment, nodeFragment, peerFragment, translatorFragment } from './node.ts';
import { chooseLoopbackPorts, type LoopbackChoice, loopbackFragment } from './published/loopback.ts';
import type { ProxyListeners } from './published/proxied.ts';
import { isApart, peerPortsFragment, reachFragment } from './reach/elements.ts';
import { bridgeZonesFragment, routerZonesFragment } from './reach/zones.ts';
import { routerFragment } from './router.ts';
import { localRulesFragment, type ResolvedHosts } from './rules/local.ts';
import { overlayRulesFragment } from './rules/overlay.ts';
import { publishedRulesFragment } from './rules/published.ts';
import { isUnspecifiedAddress, sandboxFragment } from './sandbox.ts';
import type { SandboxRecord } from './sandbox-record.ts';
import { type ServiceGroups, serviceGroupsOf } from './state/service-groups.ts';
import { claimKey, planServices, type ServicePlan } from './state/service-plan.ts';
import { membersFragment, wireguardFragment } from './wireguard/device.ts';

/** The inputs that determine the data plane of a node. */
export interface PlanInput {
  readonly facts: NodeFacts;
  readonly cluster?: NetworkState;
  readonly sandboxes: ReadonlyMap<string, SandboxRecord>;
  readonly locals: ReadonlyMap<string, LocalNetwork>;
  readonly listeners?: ProxyListeners;
  readonly resolved?: ResolvedHosts;
}

/** The wanted data plane. If the inputs of a fragment are the same objects as before, the fragment is reused. */
export interface Plan {
  readonly context: PlanContext;
  readonly fragments: Fragments;
  /** The inputs of each fragment, except those of services. */
  readonly inputs: ReadonlyMap<string, readonly unknown[]>;
  readonly groups: ServiceGroups;
  readonly services: ServicePlan;
  readonly loopback: LoopbackChoice;
}

/** Returns the wanted data plane for these inputs. Reuses the unchanged fragments of `before`. */
export function makePlan(input: PlanInput, before?: Plan): Plan {
  const { facts, cluster, sandboxes, locals } = input;
  const context = planContextOf(
    facts,
    cluster,
    sandboxes.values(),
    before?.context,
    hasIpv6(locals.values()),
  );
  const groups = serviceGroupsOf(cluster, before?.groups);
  const cache = new FragmentCache(before);
  const peers = clusterPeers(cluster);
  cache.add('node', [context], () => nodeFragment(context));
  if (context.mesh?.wireguard) cache.add('wireguard', [context], () => wireguardFragment(context));
  cache.add('mesh', [context], () => meshFragment(context));
  cache.add('translator', [context], () => translatorFragment(context));
  cache.add('addresses', [facts.addresses.join(), facts.dataPathAddr, cluster?.peers], () =>
    addressesFragment(facts.addresses, facts.dataPathAddr, peers),
  );
  for (const network of locals.values())
    cache.add(`local:${network.id}`, [context, network], () => localFragment(context, network));
  for (const router of Object.values(context.routers))
    cache.add(`network:${router.id}`, [context], () => routerFragment(context, router));
  for (const peer of peers)
    cache.add(`peer:${peer.nodeId}`, [context, peer], () => peerFragment(context, peer));
  if (
    cluster &&
    context.mesh?.wireguard &&
    Object.values(context.routers).some(({ isEncrypted }) => isEncrypted)
  )
    cache.add('members', [context, cluster.endpoints, cluster.peers], () =>
      membersFragment(context, cluster),
    );
  for (const sandbox of sandboxes.values()) {
    const used = sandbox.attachments.map((on) => locals.get(on.networkId));
    cache.add(`sandbox:${sandbox.containerId}`, [context, sandbox, ...used], () =>
      sandboxFragment(context, locals, sandbox),
    );
  }
  planReach(cache, context, input);
  if (context.hasRules) planRules(cache, context, input);
  const busy = facts.busyLoopbackPorts ?? [];
  const loopback = chooseLoopbackPorts({ context, cluster, groups: groups.byService, sandboxes, busy });
  const chosen = loopback.published.flatMap(({ group, port }) => [group, port]);
  if (chosen.length > 0)
    cache.add('loopback', [context, ...chosen], () => loopbackFragment(context, loopback));
  const claimed = claimedPorts(sandboxes.values());
  const { listeners = {} } = input;
  const services = planServices({ context, groups: groups.byService, claimed, listeners }, before?.services);
  const fragments = allFragments({ context, services, own: cache.fragments }, before);
  return { context, fragments, inputs: cache.inputs, groups, services, loopback };
}

/** Adds the fragments that keep containers to their reach. */
function planReach(
  cache: FragmentCache,
  context: PlanContext,
  { cluster, sandboxes, locals }: PlanInput,
): void {
  const all = [...sandboxes.values()];
  const limited = all.filter(({ reach }) => reach !== undefined);
  for (const sandbox of limited) {
    const used = sandbox.attachments.map((on) => locals.get(on.networkId));
    cache.add(`reach:${sandbox.containerId}`, [context, sandbox, ...used], () =>
      reachFragment(context, locals, sandbox),
    );
  }
  if (limited.some(({ reach }) => reach?.nodePorts))
    cache.add('peer-ports', [context, cluster?.peers], () =>
      peerPortsFragment(context, clusterPeers(cluster)),
    );
  const divided = new Set(
    limited.flatMap((sandbox) =>
      sandbox.attachments
        .filter((on) => isApart(sandbox, on.overlay ?? locals.get(on.networkId)))
        .map((on) => on.networkId),
    ),
  );
  if (divided.values().some((id) => locals.has(id)))
    cache.add('zones', [context, ...all, ...locals.values()], () =>
      bridgeZonesFragment(context, locals, all),
    );
  for (const router of Object.values(context.routers).filter(({ id }) => divided.has(id)))
    cache.add(`zones:${router.id}`, [context, cluster?.endpoints, ...all], () =>
      routerZonesFragment(context, router, { sandboxes: all, endpoints: cluster?.endpoints.values() ?? [] }),
    );
}

/** Adds the fragments for the rules of services. */
function planRules(cache: FragmentCache, context: PlanContext, input: PlanInput): void {
  const { cluster, locals, resolved, listeners = {} } = input;
  const { services, endpoints } = cluster ?? {};
  const sandboxes = [...input.sandboxes.values()];
  const common = [context, ...sandboxes, ...locals.values()];
  cache.add('rules', [resolved, ...common], () =>
    localRulesFragment(context, { locals, sandboxes, resolved }),
  );
  cache.add('rules:ports', [services, JSON.stringify(listeners), ...common], () =>
    publishedRulesFragment(context, { services, locals, sandboxes, listeners }),
  );
  for (const router of Object.values(context.routers))
    cache.add(`rules:${router.id}`, [services, endpoints, ...common], () =>
      overlayRulesFragment(context, router, { cluster, sandboxes }),
    );
}

/** Merges the fragments of the node and of services. If only a few changed, the unchanged ones are not copied. */
function allFragments(
  { context, services, own }: Pick<Plan, 'context' | 'services'> & { readonly own: Fragments },
  before: Plan | undefined,
): Fragments {
  // A new context changes all fragments. Rebuild the map in order: router devices before the routes that use them.
  if (before?.context !== context) return new Map([...own, ...services.fragments]);
  const changed = changedRows(before.services.fragments, services.fragments);
  const put = [...own].filter(([cause, fragment]) => before.fragments.get(cause) !== fragment);
  const removed = [...before.inputs.keys()].filter((cause) => !own.has(cause));
  return tableWith(
    before.fragments,
    [...put, ...changed.put],
    [...removed, ...changed.removed.map(([cause]) => cause)],
  );
}

function clusterPeers(cluster: NetworkState | undefined) {
  const peers = [...(cluster?.peers.values() ?? [])];
  return peers.filter((peer) => peer.nodeId !== cluster?.self.nodeId);
}

/** Whether a container of this node or a service of the cluster publishes ports, or this node serves HTTP routes. */
export function publishesPorts({
  cluster,
  sandboxes,
}: {
  readonly cluster: NetworkState | undefined;
  readonly sandboxes: ReadonlyMap<string, SandboxRecord>;
}): boolean {
  if (cluster?.self.ingress !== undefined) return true;
  for (const { ports } of sandboxes.values()) if (ports.length > 0) return true;
  for (const { endpoint } of cluster?.services.values() ?? [])
    if (endpoint.ports.some((port) => port.publishMode === 'ingress')) return true;
  return false;
}

/**
 * Returns the ports that containers of this node publish at every address of a family. A container keeps its port if a
 * service publishes it later.
 */
function claimedPorts(sandboxes: Iterable<SandboxRecord>): Set<string> {
  const claimed = new Set<string>();
  for (const { ports } of sandboxes) {
    for (const { hostIp, protocol, hostPort } of ports)
      if (isUnspecifiedAddress(hostIp))
        claimed.add(claimKey(isIpv6(hostIp) ? 'ip6' : 'ip', protocol, hostPort));
  }
  return claimed;
}

/** Collects fragments and reuses those whose inputs did not change. */
class FragmentCache {
  readonly fragments = new Map<string, Fragment>();
  readonly inputs = new Map<string, readonly unknown[]>();
  readonly #before: Plan | undefined;

  constructor(before: Plan | undefined) {
    this.#before = before;
  }

  add(cause: string, inputs: readonly unknown[], make: () => Fragment): void {
    const known = this.#before?.inputs.get(cause);
    const isUnchanged = known !== undefined && sameInputs(known, inputs);
    this.inputs.set(cause, isUnchanged ? known : inputs);
    this.fragments.set(cause, isUnchanged ? (this.#before?.fragments.get(cause) as Fragment) : make());
  }
}

function sameInputs(a: readonly unknown[], b: readonly unknown[]): boolean {
  return a.length === b.length && a.every((value, i) => value === b[i]);
}
