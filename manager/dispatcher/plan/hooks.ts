import type { AssignedTask } from '#proto/types/assignments.ts';
import type { Service, Task } from '#proto/types/objects.ts';
import { TASK_SETTINGS } from '#proto/types/settings/task-table.ts';
import type { StoreView } from '../../store/view.ts';
import { newestLabelsFor } from './ingress/task-routes.ts';

/* The `pre_stop` hooks of a task follow the labels of its service while it runs. Pure. */

const { label } = TASK_SETTINGS.preStop;

/** Returns the hooks that were last set for a task's container: those of a newer image may not exist in it. */
export function preStopOf(view: StoreView, task: Task): Pick<AssignedTask, 'preStop'> {
  const hasHadHooks = view
    .revisionsOf(task.serviceId)
    .some((each) => each.serviceLabels?.[label] !== undefined);
  return hasHadHooks ? { preStop: newestLabelsFor(view, task)?.[label] ?? '[]' } : {};
}

export function changesPreStop(previous: Service | undefined, row: Service | undefined): boolean {
  return previous?.spec.labels?.[label] !== row?.spec.labels?.[label];
}
