import type { ContainerSpec } from '#agent/core/containers/record.ts';
import type { TaskId } from '#proto/types/ids.ts';
import { TASK_LABEL } from '#proto/types/specs.ts';
import type { LeasedTask } from '../../lease-keeper/config.ts';
import type { Machine } from '../../machine.ts';

/** Works on the network of a task if it has a process. Takes the container's lock, so that a start in progress ends first. */
export async function withRunning(
  { containers, modules }: Machine['engine'],
  taskId: TaskId,
  work: (netns: string | undefined, spec: ContainerSpec) => Promise<void>,
): Promise<void> {
  const [found] = containers.withLabel(TASK_LABEL, taskId);
  const container = found && modules.containers.get(found.id);
  await container?.lock.run(async () => {
    if (container.hasProcess) await work(container.run.sandbox?.netnsPath, container.spec);
  });
}

/** Returns undefined unless the task has a process, and a network namespace of its own. */
export function processOf({ containers, modules }: Machine['engine'], id: TaskId): LeasedTask | undefined {
  const [found] = containers.withLabel(TASK_LABEL, id);
  const container = found && modules.containers.get(found.id);
  const { init, sandbox } = container?.hasProcess ? container.run : {};
  return init && sandbox && { id, init, netns: sandbox.netnsPath };
}
