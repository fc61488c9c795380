import type { AssignedTask } from '#proto/types/assignments.ts';
import type { Task } from '#proto/types/objects.ts';
import { TaskState } from '#proto/types/states.ts';
import { inheritanceOf } from '../../orchestrator/inheritance.ts';
import { nodeNameOf } from '../../orchestrator/slots.ts';
import type { StoreView } from '../../store/view.ts';

/** Tells a node from which task's container a new task takes files over. */
export function inheritedFilesOf(view: StoreView, task: Task): Pick<AssignedTask, 'predecessor'> {
  const inheritance = task.status.state < TaskState.Running ? inheritanceOf(view, task) : undefined;
  if (inheritance === undefined) return {};
  const { from, isRestart, sharesFiles, volumePaths } = inheritance;
  const writtenOn = sharesFiles && from.status.hasWrittenFiles && from.nodeId;
  return {
    predecessor: {
      taskId: from.id,
      ...(isRestart && { isRestart }),
      ...(volumePaths.length > 0 && { volumePaths }),
      ...(writtenOn && { writtenFilesOn: nodeNameOf(view.nodes, writtenOn) }),
    },
  };
}
