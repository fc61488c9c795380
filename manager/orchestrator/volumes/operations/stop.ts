import type { LazyTask } from '#proto/types/lazy-task.ts';
import type { Task } from '#proto/types/objects.ts';
import { isJob } from '#proto/types/specs.ts';
import { isAskedToStop, TaskState } from '#proto/types/states.ts';
import { nextPhaseOf } from '#proto/types/volumes/phases.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import { isOver } from '#scheduler/slots.ts';
import type { StoreView } from '../../../store/view.ts';
import { peerDownText, peerStatesOf } from '../../dependencies/peers.ts';
import { stateOf } from '../../in-scope.ts';
import { isInFirstStart } from '../../lifecycle.ts';
import { type ServiceState, updateConfigOf } from '../../service-state.ts';
import type { Slot } from '../../slots.ts';
import { isLost, taskNameOf } from '../../slots.ts';
import { servicesOfStack, stackOf } from '../../stacks.ts';
import { stepsEndAtMs, withPrerequisites } from '../../steps.ts';
import { brokenMembers, downText, downUntilMs, overdueAtMs } from '../../update-progress.ts';
import { boundTasksOf } from '../bindings.ts';
import { peersOf } from './begin.ts';
import { hasFailedDisk } from './nodes.ts';
import type { Operating } from './operation.ts';
import { isDone, isOperating, replacesData } from './operation.ts';

/* Decides when an operation may stop the tasks of its volumes, and when they have stopped. */

/** A stopped task of a job starts from the beginning, so a move or backup waits this long for its end. */
const JOB_WAIT_MS = 10 * 60_000;

/** Returns the tasks that are bound to one of the volumes, have a node and have not ended. */
export function assignedTasksOf(view: StoreView, volumes: readonly Volume[]): LazyTask[] {
  const tasks = volumes.flatMap((volume) => boundTasksOf(view, volume));
  const assigned = tasks.filter(({ state }) => state >= TaskState.Assigned);
  return [...new Map(assigned.map((task) => [task.task.id, task])).values()];
}

/** Returns the tasks whose end an operation must await. Nothing is known of those on lost nodes. */
export function writersOf(view: StoreView, volumes: readonly Operating[]): LazyTask[] {
  const removals = volumes.filter(({ operation }) => operation.kind === 'remove');
  const tasks = [
    ...assignedTasksOf(view, volumes),
    ...removals.flatMap((each) => leavingTasksOf(view, each)),
  ];
  // A task may hang on a failed disk for ever.
  const isLeftBehind = ({ nodeId }: LazyTask): boolean =>
    hasFailedDisk(view, nodeId) && volumes.every(({ operation }) => replacesData(operation.kind));
  return tasks.filter((task) => !isLost(task, view.nodes) && !isLeftBehind(task));
}

/** Returns the tasks of removed services that may still use the folder, whether or not they are bound. */
function leavingTasksOf(view: StoreView, { users, operation }: Operating): LazyTask[] {
  return users
    .filter(({ serviceId }) => view.services.get(serviceId)?.pendingDelete)
    .flatMap(({ serviceId }) => view.tasks.lazyByService(serviceId))
    .filter((task) => task.nodeId === operation.nodeId && !isOver(task));
}

/** Returns when the running tasks of these volumes may stop: 0 for now, Infinity until other tasks have changed. */
export function mayStopAtMs(view: StoreView, volumes: readonly Operating[], nowMs: number): number {
  return Math.max(0, ...holdsOf(view, volumes, nowMs).map(({ untilMs }) => untilMs));
}

/** Whether an operation is ready to stop its tasks. A change of a service without the volume may let it. */
export function awaitsStop(volume: Volume): volume is Operating {
  return isOperating(volume) && nextPhaseOf(volume.operation) === 'stop' && isDone(volume);
}

interface StopWait {
  readonly reason: string;
  /** It waits for a replica that may never return. */
  readonly isStuck: boolean;
}

/** Returns why an operation that has made its first copy does not stop the tasks. */
export function whyStopWaits(view: StoreView, volume: Volume, nowMs: number): StopWait | undefined {
  if (!awaitsStop(volume)) return undefined;
  const [hold] = holdsOf(view, peersOf(view, volume), nowMs);
  if (hold === undefined) return undefined;
  const { state, down, firstStart, isPeer } = hold;
  if (firstStart !== undefined) {
    const reason = `task ${taskNameOf(state.service, firstStart)} is in its first start, and may still be initialising the volume`;
    return { reason, isStuck: overdueAtMs(state, firstStart) <= nowMs };
  }
  if (down.length === 0) return { reason: `job ${state.service.spec.name} is running`, isStuck: false };
  return {
    reason: isPeer ? peerDownText(state.service) : downText(state, down),
    isStuck: brokenMembers(state, nowMs).some((slot) => down.includes(slot)),
  };
}

/** A service that cannot spare its tasks yet. */
interface Hold {
  readonly state: ServiceState;
  readonly untilMs: number;
  /** Its other slots that are down; none for a job. */
  readonly down: readonly Slot[];
  readonly firstStart?: Task;
  /** The service is another server of the database whose task is to stop. */
  readonly isPeer?: boolean;
}

function holdsOf(view: StoreView, volumes: readonly Operating[], nowMs: number): Hold[] {
  const { kind, isForced, stepAtMs, progressAtMs = stepAtMs } = (volumes[0] as Operating).operation;
  if (isForced || replacesData(kind)) return [];
  const running = assignedTasksOf(view, volumes).filter(
    (task) =>
      (task.state === TaskState.Running || isInFirstStart(view, task.task)) &&
      !isAskedToStop(task) &&
      !isLost(task, view.nodes),
  );
  const holds = [...Map.groupBy(running, ({ serviceId }) => serviceId)].flatMap(([id, tasks]) => {
    const service = view.services.get(id);
    if (service === undefined) return [];
    const state = stateOf(view, service);
    const firstStart = tasks.find((task) => task.state === TaskState.Starting)?.task;
    if (firstStart !== undefined) return { state, untilMs: Number.POSITIVE_INFINITY, down: [], firstStart };
    return isJob(service.spec.mode)
      ? { state, untilMs: progressAtMs + JOB_WAIT_MS, down: [] }
      : [holdOfReplicas(state, tasks, volumes, nowMs), ...holdsOfPeers(state, volumes, nowMs)];
  });
  const ofSteps = holdsOfSteps(view, running, progressAtMs);
  return [...holds, ...ofSteps].filter(({ untilMs }) => untilMs > nowMs);
}

/** A migration fails halfway if its database stops. */
function holdsOfSteps(view: StoreView, stopping: readonly LazyTask[], sinceMs: number): Hold[] {
  const services = new Set(stopping.flatMap(({ serviceId }) => view.services.get(serviceId) ?? []));
  const stacks = new Set([...services].flatMap((service) => stackOf(service) ?? []));
  return [...stacks]
    .flatMap((stack) => servicesOfStack(view, stack))
    .filter((each) => !services.has(each) && !withPrerequisites(view, [each]).isDisjointFrom(services))
    .map((service) => stateOf(view, service))
    .map((state) => ({
      state,
      down: [],
      untilMs: stepsEndAtMs(state, sinceMs),
    }));
}

/** As in an update, no more replicas are down at a time than the parallelism allows. Those that share the volumes stop together. */
function holdOfReplicas(
  state: ServiceState,
  tasks: readonly LazyTask[],
  volumes: readonly Volume[],
  nowMs: number,
): Hold {
  const { parallelism } = updateConfigOf(state.service);
  const down = downSlotsWithout(state, volumes, nowMs).filter(
    ({ key }) => !tasks.some(({ slot }) => slot === key),
  );
  const isFree = parallelism === 0 || down.length < parallelism;
  return { state, down, untilMs: isFree ? 0 : Math.min(...down.map((slot) => downUntilMs(state, slot))) };
}

function holdsOfPeers({ view, service }: ServiceState, volumes: readonly Volume[], nowMs: number): Hold[] {
  return peerStatesOf(view, service).map((state) => {
    const down = downSlotsWithout(state, volumes, nowMs);
    return {
      state,
      down,
      isPeer: true,
      untilMs: Math.max(0, ...down.map((slot) => downUntilMs(state, slot))),
    };
  });
}

function downSlotsWithout(state: ServiceState, volumes: readonly Volume[], nowMs: number): Slot[] {
  return state.slots
    .filter(({ key }) => !state.volumesOf(key).some(({ id }) => volumes.some((each) => each.id === id)))
    .filter((slot) => downUntilMs(state, slot) > nowMs);
}
