import { LIMITS } from '#proto/base/limits.ts';
import type { NetworkId } from '#proto/types/ids.ts';
import type { Network, Service, Task } from '#proto/types/objects.ts';
import { networkIdsOf } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { isDead, isOver } from '#scheduler/slots.ts';
import type { Change } from '../store/changes.ts';
import type { StoreView } from '../store/view.ts';
import type { Controller, Scope } from './controller.ts';
import { isStillJoined } from './dependencies/lost-hosts.ts';
import { awaitedRunOf, runsOf } from './due-jobs/due.ts';
import { servicesInScope, stateOf } from './in-scope.ts';
import { holderOf, inheritanceOf, mayInherit } from './inheritance.ts';
import { hasTasksOn } from './network-tasks.ts';
import { rejectionsOf } from './rejections.ts';
import { isFailure } from './rollout/judge.ts';
import { updatePolicy } from './rollout/policies.ts';
import type { ServiceState } from './service-state.ts';
import { activeOf, newestOf, type Slot } from './slots.ts';
import { isBeingDeployed } from './stacks.ts';

/** Ended tasks that a slot keeps while its service is being deployed, whatever the swarm's limit. */
const DEPLOYED_HISTORY_MIN = 3;

/**
 * Deletes rows that are no longer needed: ended tasks that are marked for removal, task history beyond the limit, removed
 * services and networks once their last task is gone, tasks of deleted services, and global tasks of deleted nodes.
 */
export const reaper: Controller = {
  name: 'reaper',
  plan(view, context) {
    const changes = servicesInScope(view, context.scope).flatMap((service) =>
      planService(view, service, context.nowMs),
    );
    return { changes: [...changes, ...networks(view), ...tasksWithoutService(view, context.scope)] };
  },
};

function planService(view: StoreView, service: Service, nowMs: number): Change[] {
  const state = stateOf(view, service);
  const removed = state.tasks
    .filter((task) => task.desired === TaskState.Remove && isOver(task))
    .map(({ task }) => drop(task));
  if (!service.pendingDelete) return [...removed, ...history(state, nowMs)];
  if (state.tasks.length === 0) return [{ kind: 'delete', table: 'service', id: service.id }];
  const kept = state.tasks.filter((task) => task.desired < TaskState.Remove);
  return [...removed, ...kept.map(({ task }) => markForRemoval(task))];
}

function history(state: ServiceState, nowMs: number): Change[] {
  const { view, service } = state;
  const requested = view.cluster?.spec.taskHistoryPerSlot ?? LIMITS.taskHistoryPerSlot;
  // A deployment counts failed tasks, and reports their logs.
  const least = requested >= 0 && isBeingDeployed(view, service) ? DEPLOYED_HISTORY_MIN : requested;
  const limit = Math.min(Math.max(requested, least), LIMITS.taskHistoryPerSlotMax);
  const slots = state.slotsWhere(
    (tasks) => state.isGlobal || (limit >= 0 && tasks.length > limit && tasks.filter(isOver).length > limit),
  );
  return slots.flatMap((slot) => {
    if (state.isGlobal && state.node(slot) === undefined) return slot.tasks.map(markForRemoval);
    const dead = slot.tasks.filter((task) => isDead(task) && !isStillNeeded(state, slot, task, nowMs));
    const excess = limit < 0 ? [] : dead.slice(0, Math.max(0, dead.length - limit));
    const rejections = excess.length === 0 ? [] : rejectionsOf(slot);
    return excess.filter((task) => !rejections.includes(task)).map(drop);
  });
}

/**
 * Whether other controllers still need an ended task: the last task of a slot without active tasks, from which the
 * restart policy decides; one in whose namespaces a task still runs; one whose files a successor may
 * take over; a lost run for which other services wait; or a failure that counts against a running update.
 */
function isStillNeeded(state: ServiceState, slot: Slot, task: Task, nowMs: number): boolean {
  if (activeOf(slot).length === 0 && newestOf(slot) === task) return true;
  if (isStillJoined(state.view, state.service, task) || hasFilesToPass(state, slot, task)) return true;
  if (reservesAddresses(slot, task)) return true;
  if (runsOf(slot).at(-1) === task && awaitedRunOf(state) !== undefined) return true;
  const status = state.service.update;
  if (status?.state !== 'updating' && status?.state !== 'rollback_started') return false;
  const policy = updatePolicy(state, status, nowMs);
  return slot.tasks.find((other) => isFailure(state, policy, other, nowMs)) === task;
}

/** The last task that had addresses reserves them until a successor has its own (allocator/reservations.ts). */
function reservesAddresses(slot: Slot, task: Task): boolean {
  if (!activeOf(slot).some(({ status }) => status.state === TaskState.New)) return false;
  return slot.tasks.findLast(({ networks }) => networks.length > 0) === task;
}

function hasFilesToPass({ view, service }: ServiceState, slot: Slot, task: Task): boolean {
  if (!mayInherit(view, service) || holderOf(view, task)?.id !== task.id) return false;
  const active = activeOf(slot);
  return active.length === 0 || active.some((next) => inheritanceOf(view, next) !== undefined);
}

/** Removes tasks whose service no longer exists. */
function tasksWithoutService(view: StoreView, scope: Scope): Change[] {
  const removedServices = [...scope.services].filter((id) => view.services.get(id) === undefined);
  const tasks = removedServices.sort().flatMap((id) => view.tasks.byService(id));
  return tasks.flatMap((task) => {
    if (isDead(task)) return [drop(task)];
    return task.desired < TaskState.Remove ? [markForRemoval(task)] : [];
  });
}

function networks(view: StoreView): Change[] {
  const leaving = [...view.networks.all()].filter((network) => network.pendingDelete);
  if (leaving.length === 0) return [];
  return leaving.filter((network) => !isUsed(view, network.id)).map(dropNetwork);
}

function isUsed(view: StoreView, id: NetworkId): boolean {
  for (const { spec } of view.services.all()) if (networkIdsOf(spec.task).includes(id)) return true;
  return hasTasksOn(view, id);
}

function drop(task: Task): Change {
  return { kind: 'delete', table: 'task', id: task.id };
}

function dropNetwork(network: Network): Change {
  return { kind: 'delete', table: 'network', id: network.id };
}

function markForRemoval(task: Task): Change {
  return { kind: 'setDesired', taskId: task.id, desired: TaskState.Remove };
}
