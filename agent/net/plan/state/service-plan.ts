import { changedRows, tableWith } from '#proto/base/changed-rows.ts';
import type { PortConfig } from '#proto/types/specs.ts';
import type { PlanContext } from '../context.ts';
import { type Fragment, type Fragments, SERVICE_CAUSE } from '../fragment.ts';
import { isProxied, type ProxyListeners } from '../published/proxied.ts';
import { portKey, type ServiceGroup, type ServicePort, serviceFragment } from '../services.ts';
import type { Family } from '../table.ts';

/** What the fragments of services are made from. */
export interface ServicePlanInput {
  readonly context: PlanContext;
  /** By service id. */
  readonly groups: ReadonlyMap<string, ServiceGroup>;
  /** The ports that containers of this node publish (`claimKey`). */
  readonly claimed: ReadonlySet<string>;
  readonly listeners: ProxyListeners;
}

export interface ServicePlan extends ServicePlanInput {
  /** The ports that each service publishes on this node, by service id. Services without such ports are missing. */
  readonly ports: ReadonlyMap<string, readonly ServicePort[]>;
  /** By cause. */
  readonly fragments: Fragments;
}

/**
 * Plans all services. If only tasks or services without published ports changed, replans just the affected services.
 * Otherwise checks all services, because two can want the same port, but still reuses the unchanged fragments.
 */
export function planServices(input: ServicePlanInput, before?: ServicePlan): ServicePlan {
  const { context, groups, claimed } = input;
  if (before?.context !== context || before.claimed.symmetricDifference(claimed).size > 0)
    return planAll(input, undefined);
  const { put, removed } = changedRows(before.groups, groups);
  const keepsPorts = (id: string, group?: ServiceGroup): boolean => {
    const old = before.groups.get(id);
    return old?.service === group?.service || meshPortsOf(old).length + meshPortsOf(group).length === 0;
  };
  const isSameProxy = JSON.stringify(before.listeners) === JSON.stringify(input.listeners);
  const isPartial =
    isSameProxy && put.every((row) => keepsPorts(...row)) && removed.every(([id]) => keepsPorts(id));
  if (!isPartial) return planAll(input, before);
  const fragments = put.map(([id, group]): [string, Fragment] => [
    `${SERVICE_CAUSE}${id}`,
    serviceFragment(context, group, before.ports.get(id) ?? []),
  ]);
  const gone = removed.map(([id]) => `${SERVICE_CAUSE}${id}`);
  return { ...input, ports: before.ports, fragments: tableWith(before.fragments, fragments, gone) };
}

function planAll(input: ServicePlanInput, before: ServicePlan | undefined): ServicePlan {
  const { context, groups, listeners } = input;
  const families: readonly Family[] = context.translates ? ['ip', 'ip6'] : ['ip'];
  const claimed = new Set(input.claimed);
  const ports = new Map<string, readonly ServicePort[]>();
  const fragments = new Map<string, Fragment>();
  for (const [id, group] of groups) {
    const own = freePorts(group, families, claimed).map((one) => withListener(one, group, listeners));
    for (const key of keysOf(own)) claimed.add(key);
    if (own.length > 0) ports.set(id, own);
    const cause = `${SERVICE_CAUSE}${id}`;
    const isUnchanged =
      before?.groups.get(id) === group && portsText(before.ports.get(id) ?? []) === portsText(own);
    const known = isUnchanged ? before.fragments.get(cause) : undefined;
    fragments.set(cause, known ?? serviceFragment(context, group, own));
  }
  return { ...input, ports, fragments };
}

function portsText(ports: readonly ServicePort[]): string {
  return [...keysOf(ports), ...ports.map(({ listener }) => listener)].join();
}

function withListener(one: ServicePort, { service }: ServiceGroup, listeners: ProxyListeners): ServicePort {
  const listener = listeners[one.port.publishedPort ?? 0];
  const isUsed = service !== undefined && listener !== undefined && isProxied(service, one.port);
  return isUsed ? { ...one, listener } : one;
}

/** Returns the ports that the service publishes on every node, each once. */
function meshPortsOf(group: ServiceGroup | undefined): readonly PortConfig[] {
  const ports = group?.service?.endpoint.ports ?? [];
  const published = ports.filter((port) => port.publishMode === 'ingress' && (port.publishedPort ?? 0) > 0);
  return [...new Map(published.map((port) => [portKey(port.protocol, port.publishedPort), port])).values()];
}

/** Returns the ports of a service, for the families in which they are free on this node. */
function freePorts(
  group: ServiceGroup,
  families: readonly Family[],
  claimed: ReadonlySet<string>,
): ServicePort[] {
  return meshPortsOf(group)
    .map((port) => ({
      port,
      families: families.filter(
        (family) => !claimed.has(claimKey(family, port.protocol, port.publishedPort)),
      ),
    }))
    .filter((port) => port.families.length > 0);
}

function keysOf(ports: readonly ServicePort[]): string[] {
  return ports.flatMap(({ port, families }) =>
    families.map((family) => claimKey(family, port.protocol, port.publishedPort)),
  );
}

export function claimKey(family: Family, protocol: string, port: number | undefined): string {
  return `${family} ${portKey(protocol, port)}`;
}
