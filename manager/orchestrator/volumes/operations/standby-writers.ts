import type { ServiceId } from '#proto/types/ids.ts';
import type { LazyTask } from '#proto/types/lazy-task.ts';
import { isJob } from '#proto/types/specs.ts';
import { isAskedToStop } from '#proto/types/states.ts';
import { isOlder, newestOf } from '#proto/types/volumes/copies.ts';
import type { StandbyCopy } from '#proto/types/volumes/volume.ts';
import { isOver } from '#scheduler/slots.ts';
import type { StoreView } from '../../../store/view.ts';
import { isOnNode, mountOf, tasksByVolume } from '../bindings.ts';
import type { VolumeRow } from './operation.ts';

/* Records whose writes a standby copy may lack. The tasks cannot tell that later, because scaling down deletes them. */

/** Returns the row with the present writers added to its copies; undefined if it stays as it is. */
export function withNewWriters(view: StoreView, volume: VolumeRow): VolumeRow | undefined {
  const { standby, operation } = volume;
  const complete = standby && extended(view, volume, standby);
  const row = complete && { ...volume, standby: complete };
  if (operation?.kind !== 'standby') return row;
  const begun = extended(view, volume, operation.standby);
  return begun ? { ...(row ?? volume), operation: { ...operation, standby: begun } } : row;
}

function extended(view: StoreView, volume: VolumeRow, copy: StandbyCopy): StandbyCopy | undefined {
  const { writers } = copy;
  if (writers === undefined) return undefined;
  const added = presentWritersOf(view, volume).filter((id) => !writers.includes(id));
  if (added.length === 0) return undefined;
  // One-off tasks would let the list grow without a bound.
  return { ...copy, writers: [...writers.filter((id) => view.services.get(id)), ...added] };
}

/** Whether the copy may lack the last writes of a service that is stopped or scaled down. Its tasks may still be ending. */
export function isOlderThanStop(view: StoreView, volume: VolumeRow): boolean {
  return uncopiedWritersOf(view, volume).some((id) => openTasksOf(view, volume, id).every(isAskedToStop));
}

/** Whether the copy may lack the last writes of a service whose tasks have all ended, or of a container outside services. */
export function lacksLastWrites(view: StoreView, volume: VolumeRow): boolean {
  const { users, standby } = volume;
  const hasEnded = (id: ServiceId): boolean => openTasksOf(view, volume, id).length === 0;
  if (uncopiedWritersOf(view, volume).some(hasEnded)) return true;
  // A removed service is no user any more.
  const isBehind =
    isOlder(standby?.mark, newestOf(volume)) || (users.length === 0 && Boolean(standby?.writers?.length));
  return isBehind && users.every(({ serviceId }) => hasEnded(serviceId));
}

/** Jobs count only when they are stopped: a copy after each run would pause the other tasks more often than the interval says. */
function uncopiedWritersOf(view: StoreView, { users, standby }: VolumeRow): ServiceId[] {
  return users.flatMap(({ serviceId, isBound }) => {
    const service = view.services.get(serviceId);
    if (!isBound || service === undefined || (isJob(service.spec.mode) && !service.stopped)) return [];
    // A copy without the list may lack anything.
    return (standby?.writers?.includes(serviceId) ?? true) ? serviceId : [];
  });
}

/** Returns the services whose tasks may write to the data now. */
export function presentWritersOf(view: StoreView, volume: VolumeRow): ServiceId[] {
  const writes = (task: LazyTask): boolean =>
    isOnNode(task) && task.nodeId === volume.data?.nodeId && !mountOf(view, task, volume.id)?.readOnly;
  return volume.users
    .map(({ serviceId }) => serviceId)
    .filter((id) => openTasksOf(view, volume, id).some(writes));
}

function openTasksOf(view: StoreView, volume: VolumeRow, id: ServiceId): LazyTask[] {
  return (tasksByVolume(view, id).get(volume.id) ?? []).filter((task) => !isOver(task));
}
