import type { ServiceId } from '#proto/types/ids.ts';
import type { Service } from '#proto/types/objects.ts';
import { isJob } from '#proto/types/specs.ts';
import { isAskedToStop, TaskState } from '#proto/types/states.ts';
import type { StoreCopy } from '../../store/view.ts';

/**
 * Follows a forecast in `copy`. Returns a function that names the services which were without a running task in between, and
 * have one before and afterwards.
 */
export function watchInterruptions(
  copy: StoreCopy,
  services: readonly Pick<Service, 'id' | 'spec'>[],
): () => string[] {
  const runs = (id: ServiceId): boolean =>
    copy
      .view()
      .tasks.lazyByService(id)
      .some((task) => task.state === TaskState.Running && !isAskedToStop(task));
  const running = services.filter(({ id, spec }) => !isJob(spec.mode) && runs(id));
  const uninterrupted = new Set(running.map(({ id }) => id));
  copy.subscribe(({ events }) => {
    const changed = events.flatMap((event) => (event.table === 'task' && event.row?.serviceId) || []);
    for (const id of new Set(changed)) if (uninterrupted.has(id) && !runs(id)) uninterrupted.delete(id);
  });
  return () => running.filter(({ id }) => !uninterrupted.has(id) && runs(id)).map(({ spec }) => spec.name);
}
