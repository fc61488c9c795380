import { isIpv6 } from '#proto/base/ip.ts';
import { memoize } from '#proto/base/memoize.ts';
import type { NetworkState, ServiceInfo } from '#proto/types/assignments.ts';
import { bindingOf, type LoopbackPort } from '#proto/types/settings/loopback-ports.ts';
import type { PortBinding } from '../../../core/networks/node-network.ts';
import { meets } from '../choose-ports.ts';
import type { PlanContext } from '../context.ts';
import { type Fragment, fragmentPart, NODE_NAMESPACE } from '../fragment.ts';
import type { SandboxRecord } from '../sandbox-record.ts';
import { portChain, portKey, reachablePart, type ServiceGroup } from '../services.ts';

/*
 * The ports that services publish at loopback addresses. The managers refuse no conflict, because two stacks may have the same
 * port on different nodes. So each node decides, and such a port never takes the connections of another owner.
 */

interface Claim {
  readonly service: ServiceInfo;
  readonly port: LoopbackPort;
}

export interface LoopbackInput {
  readonly context: PlanContext;
  readonly cluster: NetworkState | undefined;
  readonly groups: ReadonlyMap<string, ServiceGroup>;
  readonly sandboxes: ReadonlyMap<string, SandboxRecord>;
  /** The ports that programs of the node use (`bindingOf`). */
  readonly busy: readonly string[];
}

interface PublishedPort {
  readonly group: ServiceGroup;
  readonly port: LoopbackPort;
}

export interface LoopbackChoice {
  readonly published: readonly PublishedPort[];
  /** Why ports are not published. Covers only services with a task on this node, where users expect the port. */
  readonly problems: readonly string[];
}

/** Returns the claims to each binding, that of the oldest service first. */
const claimsOf = memoize(new WeakMap<NetworkState['services'], Claim[][]>(), (services) => {
  const claims = [...services.values()]
    .filter(({ loopbackPorts }) => loopbackPorts !== undefined)
    .sort((a, b) => (a.createdAtMs ?? 0) - (b.createdAtMs ?? 0) || (a.id < b.id ? -1 : 1))
    .flatMap((service) => (service.loopbackPorts ?? []).map((port) => ({ service, port })));
  return [...Map.groupBy(claims, ({ port }) => bindingOf(port)).values()];
});

/** Returns the names of the services that publish ports at all addresses, by `portKey`. */
const publishersOf = memoize(new WeakMap<NetworkState['services'], Map<string, string>>(), (services) => {
  const entries = [...services.values()].flatMap(({ name, endpoint }) =>
    endpoint.ports
      .filter(({ publishMode }) => publishMode === 'ingress')
      .map(({ protocol, publishedPort }) => [portKey(protocol, publishedPort), name] as const),
  );
  return new Map(entries);
});

/** Returns the loopback ports of all services, each binding once. */
export function loopbackPortsOf(cluster: NetworkState | undefined): LoopbackPort[] {
  return (cluster ? claimsOf(cluster.services) : []).flatMap(([first]) => first?.port ?? []);
}

export function asPortBinding({ address, protocol, publishedPort, targetPort }: LoopbackPort): PortBinding {
  return { hostIp: address, protocol, hostPort: publishedPort, containerPort: targetPort };
}

/**
 * Decides which loopback ports this node publishes. A port that several services name leads only to one with a task on this
 * node. Otherwise its clients would reach another service, such as another database, while that task is replaced.
 */
export function chooseLoopbackPorts(input: LoopbackInput): LoopbackChoice {
  const { context, cluster, groups } = input;
  const isHere = ({ service }: Claim): boolean =>
    groups.get(service.id)?.endpoints.some(({ nodeId }) => nodeId === cluster?.self.nodeId) ?? false;
  const published: PublishedPort[] = [];
  const problems: string[] = [];
  for (const claims of cluster && context.mesh ? claimsOf(cluster.services) : []) {
    const local = claims.filter(isHere);
    const [first] = claims.length === 1 ? claims : local;
    const group = first && groups.get(first.service.id);
    if (first === undefined || group === undefined) continue;
    const obstacle = obstacleTo(first.port, input);
    if (obstacle === undefined) published.push({ group, port: first.port });
    const reason = obstacle ?? takenBy(`service ${first.service.name}`);
    for (const { service, port } of local.slice(obstacle === undefined ? 1 : 0))
      problems.push(`service ${service.name} does not get ${bindingOf(port)} on this node: ${reason}`);
  }
  return {
    published,
    problems: [...problems, ...published.flatMap((row) => unreachableProblems(row, input))],
  };
}

/** A task without an overlay network gets its mesh address when it is created. */
function unreachableProblems({ group, port }: PublishedPort, { cluster }: LoopbackInput): string[] {
  const name = group.service?.name;
  const isUnreachable = group.endpoints.some(
    ({ nodeId, active, meshAddr }) => nodeId === cluster?.self.nodeId && active && meshAddr === undefined,
  );
  const remedy = `if the task is older than the port, run "shoal service update --force ${name}"; the networks host and none have no such ports`;
  return isUnreachable ? [`${bindingOf(port)} does not reach the task of service ${name}: ${remedy}`] : [];
}

function obstacleTo(port: LoopbackPort, { context, cluster, sandboxes, busy }: LoopbackInput) {
  if (isIpv6(port.address) && !context.translates)
    return 'the node has no IPv6, or its kernel cannot translate packets (CONFIG_NET_CLS_BPF); publish it at 127.0.0.1';
  const service = cluster && publishersOf(cluster.services).get(portKey(port.protocol, port.publishedPort));
  if (service !== undefined) return takenBy(`service ${service}`);
  const binding = asPortBinding(port);
  const container = sandboxes.values().find(({ ports }) => ports.some((other) => meets(binding, other)));
  if (container !== undefined) return takenBy(`container ${container.names[0] ?? container.containerId}`);
  return busy.includes(bindingOf(port)) ? takenBy('another program') : undefined;
}

function takenBy(owner: string): string {
  return `${owner} uses the port; give one of them another port or another node`;
}

/** Plans the chosen ports. The node's tables look up loopback addresses only for its own connections (node.ts). */
export function loopbackFragment(context: PlanContext, { published }: LoopbackChoice): Fragment {
  const { mesh } = context;
  if (mesh === undefined) return new Map();
  const rows = published.map(({ group: whole, port }) => {
    const group = reachablePart(context, whole);
    const endpoints = group.endpoints.filter(
      ({ nodeId }) => port.publishMode === 'ingress' || nodeId === mesh.nodeId,
    );
    const family = isIpv6(port.address) ? 'ip6' : 'ip';
    const name = `l_${port.address.replace(/\W/g, '_')}_${port.protocol}_${port.publishedPort}`;
    const key = `${port.address} . ${portKey(port.protocol, port.publishedPort)}`;
    return {
      chain: portChain(mesh, { ...group, endpoints }, { name, port, family }),
      element: { set: 'ports_ip', key, value: `goto ${name}`, family } as const,
    };
  });
  const part = { chains: rows.map(({ chain }) => chain), elements: rows.map(({ element }) => element) };
  return new Map([[NODE_NAMESPACE, fragmentPart(part)]]);
}
