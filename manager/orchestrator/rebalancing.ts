import { NS_PER_MS } from '#proto/base/duration.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { TaskState } from '#proto/types/states.ts';
import { filterNodes } from '#scheduler/filter-nodes.ts';
import type { CountedNodes } from '#scheduler/node-loads.ts';
import { crowdedNodes, taskSharesPerNode } from '#scheduler/rebalance.ts';
import { runningSinceMs } from '#scheduler/slots.ts';
import { partnersOf } from './dependencies/partners.ts';
import { activeOf, endedByItself, newestOf, type Slot } from './slots.ts';
import type { Progress } from './update-progress.ts';
import { boundVolumesOf } from './volumes/bindings.ts';

/* Decides when and from where tasks move so that a service is spread evenly over its nodes again. */

/** Tasks moved at a time if the update parallelism of the service is unlimited. */
const MOVES_MAX = 10;

/**
 * Returns when rebalancing may begin: once every slot has had exactly one running, up-to-date task for the monitor period.
 * Returns Infinity while a slot has no such task.
 */
export function mayRebalanceAtMs({ state, config }: Progress): number {
  const { mode } = state.service.spec;
  if (mode.kind !== 'replicated' || state.slots.length !== mode.replicas) return Number.POSITIVE_INFINITY;
  const sinceMs = (slot: Slot): number => {
    const [task, ...others] = activeOf(slot);
    if (task?.status.state !== TaskState.Running || others.length > 0) return Number.POSITIVE_INFINITY;
    if (state.misfitOf(task) !== undefined) return Number.POSITIVE_INFINITY;
    return runningSinceMs(task) ?? Number.POSITIVE_INFINITY;
  };
  return Math.max(...state.slots.map(sinceMs)) + config.monitorNs / NS_PER_MS;
}

/** Returns the slots whose tasks should move now. A task that is bound to a volume stays with its data, and those that share namespaces stay. */
export function slotsToMove(progress: Progress, usage: CountedNodes): Slot[] {
  const { slots, view } = progress.state;
  const moving = new Set<Slot>();
  for (const nodeId of nodesToMoveFrom(progress, usage)) {
    const mayMove = (slot: Slot): boolean =>
      newestOf(slot).nodeId === nodeId &&
      boundVolumesOf(view, newestOf(slot)).length === 0 &&
      partnersOf(view, newestOf(slot)).length === 0;
    const slot = slots.findLast((each) => !moving.has(each) && mayMove(each));
    if (slot !== undefined) moving.add(slot);
  }
  return [...moving];
}

/** The nodes from which one task each should move now. */
function nodesToMoveFrom({ state, config }: Progress, usage: CountedNodes): NodeId[] {
  const { view, service, slots } = state;
  const { preferences = [] } = service.spec.task.placement ?? {};
  const used = slots.map((slot) => newestOf(slot).nodeId);
  // The usual case, without reading all nodes: no two tasks on one node.
  if (preferences.length === 0 && new Set(used).size === used.length) return [];
  const revision = view.revision(service.id, service.specVersion);
  if (revision === undefined) return [];
  const found = filterNodes(view, usage, revision, false);
  const shares = taskSharesPerNode(found, preferences, nodesWithFailures(slots));
  return crowdedNodes(shares, config.parallelism || MOVES_MAX);
}

/** Returns the nodes with a failed task in the task history. They do not count as targets: a task could fail there again. */
function nodesWithFailures(slots: readonly Slot[]): Set<NodeId> {
  const failed = slots.flatMap(({ tasks }) => tasks.filter(endedByItself));
  return new Set(failed.flatMap(({ nodeId }) => nodeId ?? []));
}
