import type { Network, Service } from '#proto/types/objects.ts';
import { networkIdsOf, type ServiceSpec } from '#proto/types/specs.ts';
import { isAskedToStop, isTerminal } from '#proto/types/states.ts';
import { adviceForFull, balancedNetworksOf, needsVipOn } from '../orchestrator/endpoints.ts';
import { stackOf } from '../orchestrator/stacks.ts';
import { type StoreView, wholeOf } from '../store/view.ts';
import { capacityOf } from './address-book.ts';
import { withExpectedSubnet } from './networks.ts';

/*
 * Finds out beforehand that a network has no room for a service. Its update would stop tasks that cannot be replaced, and a waiting
 * virtual IP would take the address of the next task that restarts. Additional replicas are not counted: they wait, as in Swarm.
 */

export interface Shortage {
  /** The name of a service that is new on the network. */
  readonly service: string;
  readonly message: string;
}

/** Returns a shortage for each network that would overflow if `specs` were written, and the `removed` services were gone. */
export function addressShortages(
  scoped: StoreView,
  specs: readonly ServiceSpec[],
  removed: readonly Service[] = [],
): Shortage[] {
  const view = wholeOf(scoped);
  const arrivals = new Map(
    specs.flatMap((spec) => newNetworksOf(view, spec).map((network) => [network.id, { network, spec }])),
  );
  return [...arrivals.values()].flatMap(({ network, spec }) => {
    const capacity = capacityOf(withExpectedSubnet(view, network));
    const demand = demandOn(view, network, [
      ...specsAfter(view, specs, removed),
      ...reservedSpecs(view, stackOf({ spec })),
    ]);
    if (capacity === undefined || demand <= capacity) return [];
    const message = `network ${network.spec.name} has no free address for service ${spec.name}: it has ${capacity}, and would need ${demand}; ${adviceForFull(network)}`;
    return { service: spec.name, message };
  });
}

/** Returns the networks on which a spec needs a virtual IP or addresses for tasks, and the stored spec does not. */
function newNetworksOf(view: StoreView, spec: ServiceSpec): Network[] {
  const before = view.services.byName(spec.name)?.spec;
  const joined = before
    ? networkIdsOf(spec.task).filter((id) => !networkIdsOf(before.task).includes(id))
    : [];
  return [
    ...balancedNetworksOf(view, spec).filter((network) => !(before && needsVipOn(before, network))),
    ...joined.flatMap((id) => view.networks.get(id) ?? []),
  ];
}

function specsAfter(
  view: StoreView,
  specs: readonly ServiceSpec[],
  removed: readonly Service[],
): ServiceSpec[] {
  const replaced = new Set([...specs, ...removed.map(({ spec }) => spec)].map(({ name }) => name));
  const kept = [...view.services.all()].filter(
    ({ spec, pendingDelete }) => !pendingDelete && !replaced.has(spec.name),
  );
  return [...kept.map(({ spec }) => spec), ...specs];
}

/** Returns the specs that the unfinished deployments of other stacks are going to write, or would roll back to. */
function reservedSpecs({ deployments }: StoreView, ownStack: string | undefined): ServiceSpec[] {
  return [...deployments.unfinished.all()]
    .filter(({ stack }) => stack !== ownStack)
    .flatMap(({ spec, status }) => [
      ...spec.services,
      ...status.changed.flatMap(({ before }) => before ?? []),
    ]);
}

/** Returns the addresses that a network must have. A service with several specs counts with the largest. */
function demandOn(view: StoreView, network: Network, specs: readonly ServiceSpec[]): number {
  const containers = [...view.attachments.all()].filter(
    ({ networkId, address }) => networkId === network.id && address,
  );
  const demandOf = (spec: ServiceSpec): number =>
    (needsVipOn(spec, network) ? 1 : 0) +
    (networkIdsOf(spec.task).includes(network.id) ? lastingTaskCount(view, spec) : 0);
  return Map.groupBy(specs, ({ name }) => name)
    .values()
    .reduce((sum, versions) => sum + Math.max(...versions.map(demandOf)), containers.length);
}

/** Returns how many of a service's present tasks go on running with a spec, or are replaced. */
function lastingTaskCount({ services, tasks }: StoreView, { name, mode }: ServiceSpec): number {
  const service = services.byName(name);
  if (service === undefined) return 0;
  const active = tasks
    .lazyByService(service.id)
    .filter((task) => !isAskedToStop(task) && !isTerminal(task.state));
  return mode.kind === 'replicated' ? Math.min(active.length, mode.replicas) : active.length;
}
