import type { ServiceId } from '#proto/types/ids.ts';
import type { LazyTask } from '#proto/types/lazy-task.ts';
import type { Service } from '#proto/types/objects.ts';
import { TaskState } from '#proto/types/states.ts';
import { isNamedFolder, type NamedMount } from '#proto/types/volumes/rules.ts';
import { isOver } from '#scheduler/slots.ts';
import type { StoreView } from '../../store/view.ts';
import { type MountingTask, mountOf, mountsOf, tasksByVolume } from './bindings.ts';

/** How a service uses one volume. */
export interface Use {
  readonly service: Service;
  readonly mount: NamedMount;
  /** False if only tasks name the volume: the service was removed, or its spec has changed. */
  readonly isInSpec: boolean;
  /** The volume's name contains the slot. */
  readonly isPerSlot: boolean;
  /** The slots of the service that are not being removed, in order. */
  readonly slots: readonly number[];
  /** The tasks that mount the volume, also those that have ended. */
  readonly tasks: readonly LazyTask[];
}

const NO_USES: ReadonlyMap<string, Use> = new Map();

/** Returns the volumes that a service names in its spec, or in a task that has not ended; by name. */
export function usesOf(view: StoreView, id: ServiceId): ReadonlyMap<string, Use> {
  const service = view.services.get(id);
  if (service === undefined) return NO_USES;
  const recorded = view.volumes.size === 0 ? [] : view.volumes.byService(id).map((row) => row.id);
  if (recorded.length === 0 && !service.spec.task.container.mounts?.some(isNamedFolder)) return NO_USES;
  const all = view.tasks.lazyByService(id);
  const slots = [...new Set(all.filter(({ desired }) => desired < TaskState.Remove).map(({ slot }) => slot))];
  const tasks = tasksByVolume(view, id);
  const uses = new Map<string, Use>();
  const add = (task: MountingTask, isInSpec: boolean, only?: string): void => {
    for (const mount of mountsOf(view, task)) {
      const name = mount.source;
      if (uses.has(name) || name !== (only ?? name)) continue;
      const next = { serviceId: id, specVersion: task.specVersion, slot: task.slot + 1 };
      const isPerSlot = mountOf(view, next, name) === undefined;
      uses.set(name, { service, mount, isInSpec, isPerSlot, slots, tasks: tasks.get(name) ?? [] });
    }
  };
  const inSpec = (slot: number): MountingTask => ({ serviceId: id, specVersion: service.specVersion, slot });
  if (!service.pendingDelete) {
    for (const slot of slots.length > 0 ? slots : [firstSlotOf(service)]) add(inSpec(slot), true);
    // The volume of a slot that was scaled away stays in use, so that no prune takes it.
    for (const name of recorded)
      if (!uses.has(name)) for (const slot of numbersIn(name)) add(inSpec(slot), true, name);
  }
  for (const task of all) if (!isOver(task)) add(task, false);
  return uses;
}

function firstSlotOf({ spec: { mode } }: Service): number {
  return mode.kind === 'global' || mode.kind === 'global-job' ? 0 : 1;
}

/** Returns the numbers that a template may have put into a name: both 21 and 1 for `db21`. */
function numbersIn(name: string): number[] {
  return [...name.matchAll(/(?=([1-9]\d*))/g)].map(([, digits]) => Number(digits));
}
