import type { Node, Task } from '#proto/types/objects.ts';
import { isJob } from '#proto/types/specs.ts';
import { isAskedToStop, TaskState } from '#proto/types/states.ts';
import { tiedNodeOf } from '#proto/types/volumes/host-folders.ts';
import { isDead } from '#scheduler/slots.ts';
import type { Change } from '../store/changes.ts';
import type { StoreView } from '../store/view.ts';
import type { Controller, Plan, ReconcileContext } from './controller.ts';
import { nodesInScope } from './in-scope.ts';
import { keepsData } from './lifecycle.ts';
import { EMPTY_PLAN, joinPlans, waitUntil } from './plans.ts';
import { isRunning, isStarting } from './slots.ts';
import { boundVolumesOf } from './volumes/bindings.ts';

/**
 * A task on a node that has been down for this long is marked as orphaned, which frees its addresses. Swarm uses the
 * same 24 hours.
 */
const ORPHANED_AFTER_MS = 24 * 3_600_000;

/**
 * Asks the tasks of nodes that are down to stop, so that their slots are filled elsewhere. Running tasks of services are left to
 * `handover`, because the node may return before a successor runs. Tasks of a node that was removed or has been down for a day
 * are marked as orphaned, except running tasks whose data is on the node: a successor could only start beside them.
 */
export const nodeDownController: Controller = {
  name: 'node-down',
  plan(view, context) {
    const down = nodesInScope(view, context.scope).filter((node) => node.status.state === 'down');
    return joinPlans([
      ...down.map((node) => planDown(view, node, context.nowMs)),
      { changes: planRemoved(view, context) },
    ]);
  },
};

function planDown(view: StoreView, node: Node, nowMs: number): Plan {
  const tasks = view.tasks.byNode(node.id).filter((task) => !isDead(task));
  if (tasks.length === 0) return EMPTY_PLAN;
  const active = tasks.filter((task) => !isAskedToStop(task));
  const overMs = (node.status.sinceMs ?? node.updatedAtMs) + ORPHANED_AFTER_MS;
  if (nowMs < overMs) {
    const changes = active.filter((task) => !mayContinue(view, task)).map(stop);
    return joinPlans([{ changes }, waitUntil(overMs)]);
  }
  const isGivenUp = (task: Task): boolean => !mayContinue(view, task) || !hasDataOnNode(view, task);
  const lost = tasks
    .filter(isGivenUp)
    .map((task) => orphan(task, nowMs, 'Task belonged to a node that has been down for 24 hours'));
  return { changes: [...active.filter(isGivenUp).map(stop), ...lost] };
}

function hasDataOnNode(view: StoreView, task: Task): boolean {
  const spec = view.services.get(task.serviceId)?.spec;
  if (task.status.hasWrittenFiles || (spec && tiedNodeOf(spec) === task.nodeId)) return true;
  return boundVolumesOf(view, task).some(({ data }) => data?.nodeId === task.nodeId);
}

/** Whether a task may keep running if its node returns before a successor runs. */
function mayContinue(view: StoreView, task: Task): boolean {
  const service = view.services.get(task.serviceId);
  if (service === undefined || isJob(service.spec.mode)) return false;
  // Only the daemon may be away, while a database initialises or converts its data.
  return isRunning(task) || (isStarting(task) && keepsData(view, service));
}

function planRemoved(view: StoreView, { scope, nowMs }: ReconcileContext): Change[] {
  const removed = [...scope.nodes].filter((id) => view.nodes.get(id) === undefined);
  const tasks = removed.sort().flatMap((id) => view.tasks.byNode(id));
  return tasks
    .filter((task) => !isDead(task))
    .flatMap((task) => {
      const orphaned = orphan(task, nowMs, 'Task belonged to a node that has been deleted');
      return isAskedToStop(task) ? [orphaned] : [stop(task), orphaned];
    });
}

function stop(task: Task): Change {
  return { kind: 'setDesired', taskId: task.id, desired: TaskState.Shutdown };
}

function orphan(task: Task, nowMs: number, message: string): Change {
  const { startedAtMs, container } = task.status;
  return {
    kind: 'setTaskStatus',
    taskId: task.id,
    status: {
      state: TaskState.Orphaned,
      atMs: nowMs,
      message,
      ...(startedAtMs === undefined ? {} : { startedAtMs }),
      ...(container === undefined ? {} : { container }),
    },
  };
}
