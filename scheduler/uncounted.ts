import type { Task } from '#proto/types/objects.ts';
import type { TaskState } from '#proto/types/states.ts';

/** Returns the tasks in this state that the draft changed after `version`, and that the usage counters therefore lack. */
export function uncounted(
  { tasks }: { readonly tasks: { drafted(): readonly Task[] } },
  version: number,
  state: TaskState,
): Task[] {
  return tasks.drafted().filter((task) => task.status.state === state && task.version > version);
}
