import type { Task } from '#proto/types/objects.ts';
import { isAskedToStop, TaskState } from '#proto/types/states.ts';
import type { StoreEvent } from '../../store/view.ts';

const ENDS: Readonly<Partial<Record<TaskState, TaskEnd['action']>>> = {
  [TaskState.Complete]: 'complete',
  [TaskState.Failed]: 'fail',
  [TaskState.Rejected]: 'reject',
};

export interface TaskEnd {
  readonly action: 'complete' | 'fail' | 'reject';
  readonly task: Task;
}

/** Returns the end of a task that was not asked to stop, if the event is one. */
export function taskEndOf(event: StoreEvent): TaskEnd | undefined {
  if (event.table !== 'task') return undefined;
  const { row: task, previous } = event;
  const action = task && ENDS[task.status.state];
  if (!task || !action || !previous || previous.status.state === task.status.state) return undefined;
  return isAskedToStop(previous) ? undefined : { action, task };
}
