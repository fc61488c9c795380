import type { Node, Task } from '#proto/types/objects.ts';
import { TaskState } from '#proto/types/states.ts';
import { type Amounts, amountsOf } from '#scheduler/demand.ts';
import { compareAge, isActive } from '#scheduler/slots.ts';
import type { Change } from '../store/changes.ts';
import type { StoreView } from '../store/view.ts';
import type { Controller, ReconcileContext } from './controller.ts';
import { nodesInScope } from './in-scope.ts';

/**
 * Shuts down tasks on nodes that no longer have the resources their tasks reserve, newest tasks first. Nodes that no
 * longer satisfy the placement of a service are handled by `rolling` and `global`.
 */
export const enforcer: Controller = {
  name: 'enforcer',
  plan(view, context) {
    // The scheduler never reserves more than a node has, so only a change of the node can cause a shortage.
    const nodes = nodesInScope(view, context.scope);
    return { changes: nodes.flatMap((node) => planNode(view, node, context)) };
  },
};

function planNode(view: StoreView, node: Node, { usage }: ReconcileContext): Change[] {
  if (node.description === undefined) return [];
  const capacity = amountsOf(node.description.resources);
  // Fast path: the counters also include stopping tasks, so if their total fits, there is no shortage.
  const shortage = shortageOf(capacity, [usage.nodes.of(node.id)?.reserved ?? new Map()]);
  if (![...shortage.values()].some((amount) => amount > 0)) return [];
  const tasks = view.tasks.byNode(node.id).filter(hasReservation);
  const reservations = new Map(tasks.map((task) => [task, reservationOf(view, task)]));
  const short = shortageOf(capacity, [...reservations.values()]);
  const leaving: Change[] = [];
  for (const task of tasks.sort((a, b) => b.createdAtMs - a.createdAtMs || compareAge(b, a))) {
    const reservation = reservations.get(task) as Amounts;
    if (![...reservation].some(([name, amount]) => amount > 0 && (short.get(name) ?? 0) > 0)) continue;
    for (const [name, amount] of reservation) short.set(name, (short.get(name) ?? 0) - amount);
    leaving.push({ kind: 'setDesired', taskId: task.id, desired: TaskState.Shutdown });
  }
  return leaving;
}

/** A task of a global service has a node before it is assigned, but reserves nothing until then. */
function hasReservation(task: Task): boolean {
  return isActive(task) && task.status.state >= TaskState.Assigned;
}

function reservationOf(view: StoreView, task: Task): Amounts {
  return amountsOf(view.revision(task.serviceId, task.specVersion)?.task.resources?.reservations);
}

/** For each resource, the sum of the reservations minus the capacity. */
function shortageOf(capacity: Amounts, reservations: readonly Amounts[]): Map<string, number> {
  const short = new Map([...capacity].map(([name, amount]) => [name, -amount]));
  for (const reservation of reservations) {
    for (const [name, amount] of reservation) short.set(name, (short.get(name) ?? 0) + amount);
  }
  return short;
}
