import { MINUTE_MS, NS_PER_MS } from '#proto/base/duration.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { TaskState } from '#proto/types/states.ts';
import { placedTasks } from '#scheduler/cluster-facts.ts';
import { nodesTriedLast } from '#scheduler/failures.ts';
import { filterNodes } from '#scheduler/filter-nodes.ts';
import { expectedBytesOf } from '#scheduler/memory.ts';
import type { CountedNodes } from '#scheduler/node-loads.ts';
import {
  crowdedNodes,
  isKeptApart,
  isRebalanced,
  type Share,
  taskSharesPerNode,
} from '#scheduler/rebalance.ts';
import { runningSinceMs } from '#scheduler/slots.ts';
import type { Plan, ReconcileContext } from './controller.ts';
import { partnersOf } from './dependencies/partners.ts';
import { hasOwnData } from './inheritance.ts';
import { writtenDataOf } from './lifecycle.ts';
import { EMPTY_PLAN, waitUntil } from './plans.ts';
import { isStep } from './roles.ts';
import { type ServiceState, updateOrderOf } from './service-state.ts';
import { activeOf, endedByItself, newestOf, type Slot } from './slots.ts';
import { stackOf } from './stacks.ts';
import { successorTask } from './succession.ts';
import type { Progress } from './update-progress.ts';
import { pinOf } from './volumes/pins.ts';
import { groupPinOf } from './volumes/spec-groups.ts';

/* Decides when and from where tasks move so that a service is spread over its nodes again. */

/** A move that no user has asked for waits until its nodes have not changed for this time. */
const STEADY_MS = MINUTE_MS;

/** Interval at which the task spread of an automatically rebalanced service is checked. */
const REBALANCE_EVERY_MS = 60_000;

/** The memory of the tasks that one plan moves. They have no node yet, so the usage lacks them. */
export interface Claims {
  bytes: number;
}

/**
 * Moves tasks off nodes that have too many tasks of the service, but only while all its tasks are running and up to date.
 * Adds the moved tasks to `claims`.
 */
export function planRebalancing(
  progress: Progress,
  { usage, isForecast }: ReconcileContext,
  claims: Claims,
): Plan {
  const { state } = progress;
  // In a forecast, such a move is no effect of the change.
  if (!isRebalanced(state.service) && (isForecast || !sharesOneNode(state))) return EMPTY_PLAN;
  const fromMs = mayRebalanceAtMs(progress);
  if (fromMs > progress.nowMs) return waitUntil(fromMs);
  const slotsAvoiding = (avoided: readonly NodeId[]): Slot[] =>
    slotsToMove(progress, nodesToMoveFrom(progress, usage, claims, avoided));
  // A task that is meant for such a node would restart where it is. A requested rebalancing waits for the node.
  const { id: serviceId, specVersion } = state.service;
  const slots = slotsAvoiding(nodesTriedLast(state.view, { serviceId, specVersion }, progress.nowMs));
  // The next pass knows which nodes the moved tasks have got.
  if (slots.length === 0 && claims.bytes > 0) return waitUntil(progress.nowMs);
  if (slots.length === 0 && state.service.rebalancing && slotsAvoiding([]).length === 0)
    return { changes: [{ kind: 'setRebalancing', serviceId, on: false }] };
  // Poll, because this service is not queued when tasks of other services end and free resources.
  if (slots.length === 0) return waitUntil(nextCheckMs(progress));
  claims.bytes += slots.length * taskBytesOf(state);
  const startFirst = updateOrderOf(state.service) === 'start-first';
  return { changes: slots.map((slot) => successorTask(state, slot, { startFirst })) };
}

function taskBytesOf({ view, service }: ServiceState): number {
  const revision = view.revision(service.id, service.specVersion);
  return revision === undefined ? 0 : expectedBytesOf(revision, view.memoryEstimates);
}

/** Whether all replicas are on one node, although they should be apart and could leave it. Decodes no task in the usual case. */
function sharesOneNode({ view, service }: ServiceState): boolean {
  if (view.nodes.size < 2 || !isKeptApart(service) || writtenDataOf(service.spec).length > 0) return false;
  const [first, ...others] = placedTasks(view, service.id);
  if (first === undefined || others.length === 0 || others.some(({ nodeId }) => nodeId !== first.nodeId))
    return false;
  return (pinOf(view, first.task) ?? groupPinOf(view, first.task)) === undefined;
}

function nextCheckMs({ state, nowMs }: Progress): number {
  return [...state.view.nodes.all()]
    .map(({ updatedAtMs }) => updatedAtMs + STEADY_MS)
    .reduce((first, atMs) => (atMs > nowMs ? Math.min(first, atMs) : first), nowMs + REBALANCE_EVERY_MS);
}

/** Tasks moved at a time if the update parallelism of the service is unlimited. */
const MOVES_MAX = 10;

/**
 * Returns when rebalancing may begin: once every slot has had exactly one running, up-to-date task for the monitor period.
 * Returns Infinity while a slot has no such task.
 */
function mayRebalanceAtMs({ state, config }: Progress): number {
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

/** Returns the slots whose tasks should move now. A task stays with its volumes and written files, and those that share namespaces stay. */
function slotsToMove(progress: Progress, sources: readonly NodeId[]): Slot[] {
  const { slots, view } = progress.state;
  const moving = new Set<Slot>();
  for (const nodeId of sources) {
    const mayMove = (slot: Slot): boolean =>
      newestOf(slot).nodeId === nodeId &&
      !hasOwnData(view, newestOf(slot)) &&
      partnersOf(view, newestOf(slot)).length === 0;
    const slot = slots.findLast((each) => !moving.has(each) && mayMove(each));
    if (slot !== undefined) moving.add(slot);
  }
  return [...moving];
}

/** The nodes from which one task each should move now. */
function nodesToMoveFrom(
  { state, config, nowMs }: Progress,
  usage: CountedNodes,
  claims: Claims,
  avoided: readonly NodeId[],
): NodeId[] {
  const { view, service, slots } = state;
  const { preferences = [] } = service.spec.task.placement ?? {};
  const used = slots.map((slot) => newestOf(slot).nodeId);
  // The usual case, without reading all nodes: no two tasks on one node.
  if (preferences.length === 0 && new Set(used).size === used.length) return [];
  const revision = view.revision(service.id, service.specVersion);
  if (revision === undefined) return [];
  const found = filterNodes(view, usage, revision, false);
  const failing = new Set([...nodesWithFailures(state), ...avoided]);
  const shares = taskSharesPerNode(found, isRebalanced(service) ? preferences : [], failing, claims.bytes);
  if (isRebalanced(service)) return crowdedNodes(shares, config.parallelism || MOVES_MAX);
  // The scheduler may choose any node with room.
  const isSteady = ({ nodeId }: Share): boolean =>
    nowMs - (view.nodes.get(nodeId)?.updatedAtMs ?? 0) >= STEADY_MS;
  const involved = shares.filter(({ tasks, room }) => tasks > 0 || room > 0);
  return involved.every(isSteady) && !isBusy(state) ? crowdedNodes(shares, 1) : [];
}

/** Whether a move could fail a deployment, or cut a step short. */
function isBusy({ view, service }: ServiceState): boolean {
  const stack = stackOf(service);
  return isStep(service) || (stack !== undefined && view.deployments.unfinishedOf(stack).length > 0);
}

/**
 * Returns the nodes on which a task has failed, and could again. Tasks from before a node's last change do not count: a
 * reboot lets all of them fail.
 */
function nodesWithFailures({ view, slots }: ServiceState): Set<NodeId> {
  const failed = slots.flatMap(({ tasks }) => tasks.filter(endedByItself));
  return new Set(
    failed.flatMap(({ nodeId, createdAtMs }) =>
      nodeId && createdAtMs >= (view.nodes.get(nodeId)?.updatedAtMs ?? 0) ? nodeId : [],
    ),
  );
}
