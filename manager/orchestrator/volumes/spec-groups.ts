import { memoize } from '#proto/base/memoize.ts';
import type { DeploymentSpec } from '#proto/types/deployment.ts';
import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import type { Task } from '#proto/types/objects.ts';
import { settingsOf, volumeSettingsOf } from '#proto/types/settings/read.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { type NamedMount, namedMountsOf } from '#proto/types/volumes/rules.ts';
import { placedTasks } from '#scheduler/cluster-facts.ts';
import type { Pin } from '#scheduler/place.ts';
import type { StoreView } from '../../store/view.ts';
import { placementCheckOf } from '../placement.ts';
import { isAccepting } from '../slots.ts';
import { stackOf } from '../stacks.ts';
import { isWhollyBound, sharesVolumes } from './sharing.ts';

/* The services of a deployment that must run on one node, also those that do not exist yet. */

/** Returns the mounts of volumes that are plain folders, with one name for all replicas. */
export function commonMountsOf(spec: ServiceSpec): NamedMount[] {
  const revision = revisionOf(spec);
  const second = namedMountsOf(revision, 2).map(({ source }) => source);
  return namedMountsOf(revision, 1).filter(({ source }) => second.includes(source));
}

/** Whether managers may follow the volume of a mount. One without labels, as of an external volume, has those of the volume. */
export function isFollowable({ volumes }: StoreView, { source, volume }: NamedMount): boolean {
  const row = volumes.get(source);
  const hasLabels = Object.keys(volume?.labels ?? {}).length > 0;
  return (
    volumeSettingsOf(hasLabels ? volume : row).follows && !row?.copies.some(({ folder }) => folder?.hasDriver)
  );
}

/** Whether a service runs, or will run, where the data of a volume is. It does not if it has used the folders of several nodes. */
export function gathersAt(view: StoreView, spec: ServiceSpec, mount: NamedMount): boolean {
  if (!sharesVolumes(spec) || !isFollowable(view, mount)) return false;
  const row = view.volumes.get(mount.source);
  if (row === undefined) return true;
  const folders = row.wasRemoved ? 0 : row.copies.filter(({ folder }) => folder).length;
  const user = row.users.find(({ serviceId }) => serviceId === view.services.byName(spec.name)?.id);
  return folders <= 1 || (user === undefined ? row.data !== undefined : isWhollyBound(user));
}

/** Returns the names of the volumes at whose data a service runs. */
export function gatheringVolumesOf(view: StoreView, spec: ServiceSpec): string[] {
  return commonMountsOf(spec).flatMap((mount) => (gathersAt(view, spec, mount) ? mount.source : []));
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
export function groupPinOf(view: StoreView, task: Task): Pin | undefined {
  const group = groupOf(view, task);
  const service = group && view.services.get(task.serviceId);
  if (!service || !group) return undefined;
  const own = [...view.nodes.all()].filter(isAccepting).filter(placementCheckOf(service.spec.task));
  const common = group.reduce((nodes, spec) => nodes.filter(placementCheckOf(spec.task)), own);
  const homes = homesOf(view, group);
  const node =
    common.find(({ id }) => homes.includes(id)) ?? (common.length < own.length ? common[0] : undefined);
  return node && { nodeId: node.id };
}

/** Returns the services of the running deployment with which a task must share a node. The order is the same for all of them. */
export function groupOf(view: StoreView, { serviceId, slot }: Task): readonly ServiceSpec[] | undefined {
  const service = view.deployments.unfinished.size === 0 ? undefined : view.services.get(serviceId);
  const stack = service && stackOf(service);
  const [deployment] = stack === undefined ? [] : view.deployments.unfinishedOf(stack);
  const linked = service && deployment && linkedByName(deployment.spec).get(service.spec.name);
  // Only the first replica shares its namespaces.
  if (!service || !linked || (slot !== 1 && gatheringVolumesOf(view, service.spec).length === 0))
    return undefined;
  const groups = groupsOf(linked, (spec) => [...joinKeysOf(spec), ...gatheringVolumesOf(view, spec)]);
  return groups.find((group) => group.length > 1 && group.some(({ name }) => name === service.spec.name));
}

/** Returns the nodes of a group's data. Until its shared volumes have a node, those of its tasks count. */
function homesOf(view: StoreView, group: readonly ServiceSpec[]): NodeId[] {
  const ofData = group
    .flatMap((spec) => namedMountsOf(revisionOf(spec), 1))
    .flatMap(({ source }) => view.volumes.get(source)?.data?.nodeId ?? []);
  if (ofData.length > 0 || group.every((spec) => gatheringVolumesOf(view, spec).length === 0)) return ofData;
  return group
    .flatMap(({ name }) => view.services.byName(name) ?? [])
    .flatMap(({ id }) => placedTasks(view, id))
    .flatMap(({ slot, nodeId }) => (slot === 1 && nodeId) || []);
}

/** Returns the keys by which `groupsOf` puts services that share namespaces into one group. */
export function joinKeysOf(spec: ServiceSpec): string[] {
  return [spec.name, ...(settingsOf(spec).joins?.fullNames ?? [])].map((name) => `service ${name}`);
}

function sharedVolumesOf(spec: ServiceSpec): string[] {
  return sharesVolumes(spec) ? commonMountsOf(spec).map(({ source }) => source) : [];
}

/** The groups if every volume were followed. They depend on no state, and spare most tasks a look at the whole stack. */
const linkedByName = memoize(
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
