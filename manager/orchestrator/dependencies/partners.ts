import type { ServiceId } from '#proto/types/ids.ts';
import { taskVersionOf } from '#proto/types/job-schedule.ts';
import type { Service } from '#proto/types/objects.ts';
import { isOneOff, settingsOf } from '#proto/types/settings/read.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import { isActive } from '#scheduler/slots.ts';
import type { StoreView } from '../../store/view.ts';
import { boundVolumesOf, type MountingTask } from '../volumes/bindings.ts';
import { directJoinersOf, firstSlotOf, hostServiceOf } from './joins.ts';

/* Tasks that share namespaces run on one node, so the volumes of each of them bind the others. */

/** Returns the services that a service joins or is joined by. */
export function neighboursOf(view: StoreView, id: ServiceId): Service[] {
  if (view.services.joining.size === 0) return [];
  const host = hostServiceOf(view, settingsOf(view.services.joining.get(id)?.spec));
  return [...(host ? [host] : []), ...directJoinersOf(view, id)];
}

/** Returns the services whose tasks end with those of `host`, because they run in its namespaces, also through others. */
export function joinersOf(view: StoreView, host: Service): Service[] {
  return allJoinersOf(view, host).filter(({ id }) => view.tasks.byService(id).some(isActive));
}

/** Like `joinersOf`, with the services that have no task now. */
export function allJoinersOf(view: StoreView, host: Service): Service[] {
  if (view.services.joining.size === 0) return [];
  const group = new Map([[host.id, host]]);
  // The loop also visits the entries that it adds.
  for (const id of group.keys()) for (const each of directJoinersOf(view, id)) group.set(each.id, each);
  return [...group.values()].slice(1);
}

/** Returns one task with the current spec for each service that must run on the node of a task, also through others. */
export function partnersOf(view: StoreView, task: MountingTask): MountingTask[] {
  if (task.slot === 0 || neighboursOf(view, task.serviceId).length === 0) return [];
  const own = view.services.get(task.serviceId) as Service;
  if (settingsOf(own.spec).joins === undefined && task.slot !== firstSlotOf(view, own)) return [];
  return sharingGroupOf(view, [own])
    .filter((each) => each.id !== own.id && !each.pendingDelete && !isOneOff(each.spec))
    .map((each) => ({ serviceId: each.id, specVersion: taskVersionOf(each), slot: firstSlotOf(view, each) }));
}

/** Returns these services and all that share namespaces with them, also through others. */
export function sharingGroupOf(view: StoreView, services: readonly Service[]): Service[] {
  const group = new Map(services.map((service) => [service.id, service]));
  // The loop also visits the entries that it adds.
  for (const id of group.keys()) for (const other of neighboursOf(view, id)) group.set(other.id, other);
  return [...group.values()];
}

/** Returns a volume with data that a partner needs, and that thereby decides the node of a task. */
export function partnerVolumeOf(view: StoreView, task: MountingTask): Volume | undefined {
  return partnersOf(view, task)
    .flatMap((partner) => boundVolumesOf(view, partner))
    .find(({ data }) => data?.nodeId !== undefined && data.state !== 'new');
}
