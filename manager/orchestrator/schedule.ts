import { assert } from '#proto/base/assert.ts';
import type { NodeId, TaskId } from '#proto/types/ids.ts';
import type { Task } from '#proto/types/objects.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import type { Volume, VolumeData } from '#proto/types/volumes/volume.ts';
import { pendingTasks } from '#scheduler/cluster-facts.ts';
import { NodeLoads } from '#scheduler/node-loads.ts';
import { type Pin, type Placement, place } from '#scheduler/place.ts';
import { blockedTaskChange, type Change } from '../store/changes.ts';
import type { StoreView } from '../store/view.ts';
import type { Controller, Plan } from './controller.ts';
import { withJoins } from './dependencies/join-pins.ts';
import { wantedHostOf } from './dependencies/joins.ts';
import { waitForHeldTasks } from './due-jobs/holds.ts';
import { inheritedFilesPinOf } from './inherited-pins.ts';
import { EMPTY_PLAN, indivisible, joinPlans, waitUntil } from './plans.ts';
import { boundVolumesOf, mountsOf } from './volumes/bindings.ts';
import { waitForNewerMembers } from './volumes/members.ts';
import { nextGeneration } from './volumes/operations/operation.ts';
import { pinOf } from './volumes/pins.ts';
import { rowOf } from './volumes/records.ts';
import { groupOf, groupPinOf } from './volumes/spec-groups.ts';
import { isUnused } from './volumes/unused.ts';

/**
 * Assigns pending tasks to nodes, and gives new volumes the node of their first task. If a task finds no node, writes the
 * reason to its status, and again only when the reason changes.
 */
export const scheduleController: Controller = {
  name: 'schedule',
  plan(view, { nowMs, scope, usage }) {
    const pending = pendingTasks(view, scope.services).filter((task) => !awaitsRecords(view, task));
    if (pending.length === 0) return EMPTY_PLAN;
    const { free, pins, held, heldUntilMs } = applyPins(view, pending, nowMs);
    const loads = new NodeLoads(view.nodes.all(), usage, view.memoryEstimates);
    const { placed, waiting } = place(view, free, loads, nowMs, pins);
    const changes = [...held, ...waiting]
      .filter(({ task, reason }) => task.status.error !== reason)
      .map(({ task, reason }) => blockedTaskChange(task, reason, nowMs));
    return joinPlans([assignments(view, placed, nowMs), { changes }, waitUntil(heldUntilMs)]);
  },
};

/** Whether the row of a task's volume does not list its service yet, because the pass has reached its limit of changes. */
function awaitsRecords(view: StoreView, task: Task): boolean {
  return !mountsOf(view, task).every(({ source }) =>
    view.volumes.get(source)?.users.some(({ serviceId }) => serviceId === task.serviceId),
  );
}

/** Separates the tasks that their volumes or hosts make wait from those that may be placed. */
function applyPins(
  view: StoreView,
  pending: readonly Task[],
  nowMs: number,
): { free: Task[]; pins: Map<TaskId, Pin>; held: Placement['waiting']; heldUntilMs: number } {
  const [free, pins] = [[] as Task[], new Map<TaskId, Pin>()];
  const held: { task: Task; reason: string }[] = [];
  let heldUntilMs = Number.POSITIVE_INFINITY;
  for (const task of pending) {
    const wait = waitForHeldTasks(view, task, nowMs) ?? waitForNewerMembers(view, task, nowMs);
    heldUntilMs = Math.min(heldUntilMs, wait?.untilMs ?? heldUntilMs);
    const pin =
      wait?.reason ??
      withJoins(view, task, pinOf(view, task)) ??
      groupPinOf(view, task) ??
      inheritedFilesPinOf(view, task, nowMs);
    if (typeof pin === 'string') held.push({ task, reason: pin });
    else free.push(task);
    if (typeof pin === 'object') pins.set(task.id, pin);
  }
  return { free, pins, held, heldUntilMs };
}

/** If tasks of one new volume or one group got different nodes, the first decides; the next round or pass places the others there. */
function assignments(view: StoreView, placed: Placement['placed'], nowMs: number): Plan {
  const chosen = new Map<string | ServiceSpec, NodeId>();
  const plans = placed.map(({ task, nodeId }): Plan => {
    const host = wantedHostOf(view, task);
    const assignment: Change = {
      kind: 'assignTask',
      taskId: task.id,
      nodeId,
      ...(host && { joinedTaskId: host.id }),
    };
    const volumes = boundVolumesOf(view, task);
    const keys = [...volumes.map(({ id }) => id), groupOf(view, task)?.[0]].filter(
      (key) => key !== undefined,
    );
    if (keys.some((key) => (chosen.get(key) ?? nodeId) !== nodeId)) return waitUntil(nowMs);
    const moved = volumes.filter(({ id, data }) => !chosen.has(id) && data?.nodeId !== nodeId);
    for (const key of keys) chosen.set(key, nodeId);
    if (moved.length === 0) return { changes: [assignment] };
    assert(
      moved.every((volume) => hasNoData(view, volume)),
      'a task is assigned only to the node of its data',
    );
    return indivisible([...moved.map((volume) => putOnNode(volume, nodeId)), assignment]);
  });
  return joinPlans(plans);
}

function hasNoData(view: StoreView, volume: Volume): boolean {
  return volume.data?.nodeId === undefined || volume.data.state === 'new' || isUnused(view, volume);
}

function putOnNode(volume: Volume, nodeId: NodeId): Change {
  const { wasRemoved: _, data, ...row } = rowOf(volume);
  return { kind: 'putVolume', volume: { ...row, ...(data && { data: onNode(data, nodeId) }) } };
}

/** Only an unused volume changes its node when it is ready. The next generation makes the former node remove its empty folder. */
function onNode(data: VolumeData, nodeId: NodeId): VolumeData {
  if (data.state === 'new') return { ...data, nodeId };
  return { ...data, nodeId, state: 'new', stamp: nextGeneration(data.stamp) };
}
