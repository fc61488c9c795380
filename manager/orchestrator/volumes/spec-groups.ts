import { memoize } from '#proto/base/memoize.ts';
import type { DeploymentSpec } from '#proto/types/deployment.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import type { Task } from '#proto/types/objects.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { type NamedMount, namedMountsOf } from '#proto/types/volumes/rules.ts';
import type { Pin } from '#scheduler/place.ts';
import type { StoreView } from '../../store/view.ts';
import { placementCheckOf } from '../placement.ts';
import { isAccepting } from '../slots.ts';
import { stackOf } from '../stacks.ts';
import { sharesVolumes } from './sharing.ts';

/* The services of a deployment that must run on one node, also those that do not exist yet. */

/** Returns the mounts of volumes that are plain folders, with one name for all replicas. */
export function commonMountsOf(spec: ServiceSpec): NamedMount[] {
  const revision = revisionOf(spec);
  const second = namedMountsOf(revision, 2).map(({ source }) => source);
  return namedMountsOf(revision, 1).filter(({ source }) => second.includes(source));
}

/** Returns the services in groups: two that have a key in common are in the same one. */
export function groupsOf(
  specs: readonly ServiceSpec[],
  keysOf: (spec: ServiceSpec) => readonly string[],
): ServiceSpec[][] {
  let groups: { readonly specs: ServiceSpec[]; readonly keys: Set<string> }[] = [];
  for (const spec of specs) {
    const keys = keysOf(spec);
    if (keys.length === 0) continue;
    const met = groups.filter((group) => keys.some((key) => group.keys.has(key)));
    const joined = {
      specs: [...met.flatMap((group) => group.specs), spec],
      keys: new Set([...met.flatMap((group) => [...group.keys]), ...keys]),
    };
    groups = [...groups.filter((group) => !met.includes(group)), joined];
  }
  return groups.map((group) => group.specs);
}

/**
 * Returns a node for a task that suits all services of its group. A deployment writes them one after the other, and the first
 * task decides the node: if that did not suit a later service, the group would have to move. Undefined if any node will do.
 */
export function groupPinOf(view: StoreView, { serviceId, slot }: Task): Pin | undefined {
  const service = view.deployments.unfinished.size === 0 ? undefined : view.services.get(serviceId);
  const stack = service && stackOf(service);
  const [deployment] = stack === undefined ? [] : view.deployments.unfinishedOf(stack);
  const group = service && deployment && groupsByName(deployment.spec).get(service.spec.name);
  // Only the first replica shares its namespaces.
  if (!service || !group || (slot !== 1 && sharedVolumesOf(service.spec).length === 0)) return undefined;
  const own = [...view.nodes.all()].filter(isAccepting).filter(placementCheckOf(service.spec.task));
  const common = group.reduce((nodes, { task }) => nodes.filter(placementCheckOf(task)), own);
  const homes = group
    .flatMap((spec) => namedMountsOf(revisionOf(spec), 1))
    .map(({ source }) => view.volumes.get(source)?.data?.nodeId);
  const node =
    common.find(({ id }) => homes.includes(id)) ?? (common.length < own.length ? common[0] : undefined);
  return node && { nodeId: node.id };
}

/** Returns the keys by which `groupsOf` puts services that share namespaces into one group. */
export function joinKeysOf(spec: ServiceSpec): string[] {
  return [spec.name, ...(settingsOf(spec).joins?.fullNames ?? [])].map((name) => `service ${name}`);
}

function sharedVolumesOf(spec: ServiceSpec): string[] {
  return sharesVolumes(spec) ? commonMountsOf(spec).map(({ source }) => source) : [];
}

const groupsByName = memoize(
  new WeakMap<DeploymentSpec, ReadonlyMap<string, ServiceSpec[]>>(),
  ({ services }) => {
    const keysOf = (spec: ServiceSpec): string[] => [...joinKeysOf(spec), ...sharedVolumesOf(spec)];
    const groups = groupsOf(services, keysOf).filter(({ length }) => length > 1);
    return new Map(groups.flatMap((group) => group.map(({ name }) => [name, group])));
  },
);

function revisionOf({ name, labels = {}, task }: ServiceSpec): Parameters<typeof namedMountsOf>[0] {
  return { serviceId: name as ServiceId, serviceName: name, serviceLabels: labels, task };
}
