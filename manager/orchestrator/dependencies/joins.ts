import { memoize } from '#proto/base/memoize.ts';
import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import type { LazyTask } from '#proto/types/lazy-task.ts';
import type { Service, Task } from '#proto/types/objects.ts';
import { type ServiceSettings, settingsOf } from '#proto/types/settings/read.ts';
import { isJob } from '#proto/types/specs.ts';
import { findByNames } from '#proto/types/stacks.ts';
import { isAskedToStop, isTerminal, TaskState } from '#proto/types/states.ts';
import { compareAge, type SlotKey, slotKeyOf } from '#scheduler/slots.ts';
import type { StoreView } from '../../store/view.ts';
import { groupBySlot, isLost } from '../slots.ts';

/*
 * The label `shoal.join.service`. A task gets its node together with a task of the other service, its host, in whose namespaces it runs.
 * It is replaced when that slot has another task.
 */

type Joiner = Pick<Task, 'serviceId' | 'specVersion' | 'slot'> & { readonly nodeId?: NodeId | undefined };

/** Returns the settings with which a task was created. */
export function settingsOfTask(view: StoreView, { serviceId, specVersion }: Joiner): ServiceSettings {
  return settingsOf({ labels: view.revision(serviceId, specVersion)?.serviceLabels });
}

/** Returns the service that these settings join; undefined if they join none, or it does not exist. */
export function hostServiceOf({ services }: StoreView, { joins }: ServiceSettings): Service | undefined {
  return joins && findByNames(services, joins.fullNames);
}

/** In order of the slots. */
const tasksBySlot = memoize(
  new WeakMap<readonly LazyTask[], ReadonlyMap<SlotKey, readonly LazyTask[]>>(),
  (tasks) => new Map(groupBySlot(tasks).map((group) => [slotKeyOf(group[0] as LazyTask), group])),
);

/**
 * Returns the task that a task should join now; undefined if there is none. As in Compose, all replicas join the first one. A
 * task of a global service joins the one on its node. A host that is starting counts, because it may wait for a port on which
 * the joining task listens, unless that task depends on its health.
 */
export function wantedHostOf(view: StoreView, task: Joiner): Task | undefined {
  const settings = settingsOfTask(view, task);
  const service = hostServiceOf(view, settings);
  if (service === undefined) return undefined;
  const slots = tasksBySlot(view.tasks.lazyByService(service.id));
  const tasks = task.slot === 0 ? slots.get(slotKeyOf(task)) : slots.get(firstSlotOf(view, service));
  const least = needsHealth(settings, service) ? TaskState.Running : TaskState.Starting;
  return (tasks ?? [])
    .filter(
      (each) =>
        each.state >= least && !isTerminal(each.state) && !isAskedToStop(each) && !isLost(each, view.nodes),
    )
    .map((each) => each.task)
    .sort(compareAge)
    .at(-1);
}

/** Returns the task that a task has joined, the one which that has joined, and so on, as far as they are stored. */
export function hostsOf(view: StoreView, { joinedTaskId }: Task): Task[] {
  const host = joinedTaskId && view.tasks.get(joinedTaskId);
  return host ? [host, ...hostsOf(view, host)] : [];
}

/** Returns the task that owns the network namespace which a task has joined; undefined if the task has its own. */
export function networkHostOf(view: StoreView, task: Task): Task | undefined {
  const host = task.joinedTaskId && view.tasks.get(task.joinedTaskId);
  if (!host || !settingsOfTask(view, task).joinedNamespaces.includes('network')) return undefined;
  return networkHostOf(view, host) ?? host;
}

function needsHealth({ dependsOn = [] }: ServiceSettings, { spec }: Service): boolean {
  return dependsOn.some(
    ({ fullNames, condition }) => condition === 'healthy' && fullNames.includes(spec.name),
  );
}

/**
 * Whether another service joins this one's tasks only once they run, or once a user starts it. They cannot wait for a port that
 * it may serve.
 */
export function hasLateJoiner(view: StoreView, host: Service): boolean {
  return hasStoppedJoiner(view, host.id) || lateJoinersOf(view, host).length > 0;
}

/** Returns the services that join this one's tasks only once they are healthy. A job serves no port, so it does not count. */
function lateJoinersOf(view: StoreView, host: Service): Service[] {
  return directJoinersOf(view, host.id).filter(
    ({ spec }) => !isJob(spec.mode) && needsHealth(settingsOf(spec), host),
  );
}

/** Whether a service starts after all others in its host's task, so that it can wait for the ports in the host's place. */
export function isLastJoiner(view: StoreView, host: Service, { id, spec }: Service): boolean {
  const awaitsIt = (other: Service): boolean =>
    (settingsOf(other.spec).dependsOn ?? []).some(({ fullNames }) => fullNames.includes(spec.name));
  return (
    lateJoinersOf(view, host).some((each) => each.id === id) && !directJoinersOf(view, host.id).some(awaitsIt)
  );
}

/** Whether a service that joins this one is stopped or has no replica. */
export function hasStoppedJoiner(view: StoreView, hostId: ServiceId): boolean {
  return directJoinersOf(view, hostId).some(isOff);
}

type JoinersByHost = ReadonlyMap<ServiceId | undefined, readonly Service[]>;

function newJoinersCache(): WeakMap<StoreView['services'], JoinersByHost> {
  return new WeakMap();
}

/** Returns the services that name a service as their host. */
export function directJoinersOf(view: StoreView, hostId: ServiceId): readonly Service[] {
  const group = ({ joining }: StoreView['services']): JoinersByHost =>
    Map.groupBy(joining.all(), ({ spec }) => hostServiceOf(view, settingsOf(spec))?.id);
  return memoize(view.cached(newJoinersCache), group)(view.services).get(hostId) ?? [];
}

function isOff({ spec: { mode }, stopped }: Service): boolean {
  return stopped === true || (mode.kind === 'replicated' && mode.replicas === 0);
}

/** Returns the lowest slot of a replicated service. Scaling down can remove slot 1. */
export function firstSlotOf({ tasks }: StoreView, { id }: Service): number {
  const [first] = tasksBySlot(tasks.lazyByService(id)).keys();
  return typeof first === 'number' ? first : 1;
}

/**
 * Whether a task's host has ended or has a successor. A host without a successor counts while it drains, because the task may
 * answer its requests. A job is not interrupted while its host runs.
 */
export function hasLostHost(view: StoreView, task: Task): boolean {
  if (task.joinedTaskId === undefined) return false;
  if (!hasLivingHost(view, task)) return true;
  const mode = view.services.get(task.serviceId)?.spec.mode;
  const wanted = mode && isJob(mode) ? undefined : wantedHostOf(view, task);
  return wanted !== undefined && wanted.id !== task.joinedTaskId;
}

/** The end of a PID namespace kills its processes, so a task in one leaves as soon as its host is asked to stop. */
function hasLivingHost(view: StoreView, task: Task): boolean {
  const host = task.joinedTaskId && view.tasks.get(task.joinedTaskId);
  if (host === undefined || isTerminal(host.status.state) || isLost(host, view.nodes)) return false;
  return !(isAskedToStop(host) && settingsOfTask(view, task).joinedNamespaces.includes('pid'));
}

/** Whether a task's host still runs beside its own successor, and may get requests that the task answers. */
export function servesLeavingHost(view: StoreView, task: Task): boolean {
  if (task.joinedTaskId === undefined || !hasLivingHost(view, task)) return false;
  const wanted = wantedHostOf(view, task);
  return wanted?.id !== task.joinedTaskId && wanted?.slot === view.tasks.get(task.joinedTaskId)?.slot;
}

/** Whether a successor of this task would have the same host, where it could not listen on the same ports. */
export function keepsHost(view: StoreView, task: Task): boolean {
  return task.joinedTaskId !== undefined && wantedHostOf(view, task)?.id === task.joinedTaskId;
}
