import { memoize } from '#proto/base/memoize.ts';
import { hostnameFromId, isContainerId } from '#proto/types/hostnames.ts';
import type { LazyTask } from '#proto/types/lazy-task.ts';
import type { Service, Task } from '#proto/types/objects.ts';
import { followsCompose, settingsOf } from '#proto/types/settings/read.ts';
import { isJob, networkIdsOf } from '#proto/types/specs.ts';
import { isAskedToStop, isTerminal, TaskState } from '#proto/types/states.ts';
import type { StoreView } from '../../store/view.ts';
import { type MountingTask, mountOf, mountsOf, tasksByVolume } from '../volumes/bindings.ts';
import { defaultHostnameOf, slotIdOf } from './names.ts';

/* The tasks of a slot have one host name, because programs such as RabbitMQ and MongoDB find their data by it. */

type TasksBySlot = ReadonlyMap<string, readonly LazyTask[]>;

export function keepsHostnames(service: Service | undefined): boolean {
  return service !== undefined && followsCompose(service.spec) && !isJob(service.spec.mode);
}

/** Returns the host name that a task has from its slot; undefined if it gets its name in another way. */
export function slotHostnameOf(view: StoreView, task: Task): string | undefined {
  const service = view.services.get(task.serviceId);
  if (service === undefined || !keepsHostnames(service) || !needsHostname(view, task)) return undefined;
  const id = slotIdOf(service.spec, task);
  const inherited =
    ownHostnameOf(task) ??
    restoredHostnameOf(view, task) ??
    inheritedHostnameOf(view, id, tasksBySlot(view, service).get(id));
  return inherited ?? defaultHostnameOf(service.spec, task);
}

/** Returns the name that a backup of the volume must record: that of the one slot that writes to it, if it is inherited. */
export function writerHostnameOf(view: StoreView, volume: string): string | undefined {
  const writers = (view.volumes.get(volume)?.users ?? [])
    .flatMap(({ serviceId }) => tasksByVolume(view, serviceId).get(volume) ?? [])
    .filter((task) => !mountOf(view, task, volume)?.readOnly);
  const names = new Set(writers.flatMap(({ task }) => slotHostnameOf(view, task) ?? []));
  const [name] = names;
  return names.size === 1 && isContainerId(name) ? name : undefined;
}

/** Returns the name under which the restored data of a task was written. Of the replicas that share a volume, the first gets it. */
export function restoredHostnameOf(view: StoreView, task: MountingTask): string | undefined {
  const { serviceId, specVersion } = task;
  const isOwn = (volume: string): boolean =>
    task.slot === 1 || !mountOf(view, { serviceId, specVersion, slot: 1 }, volume);
  return mountsOf(view, task)
    .flatMap(({ source, readOnly }) => (!readOnly && isOwn(source) && view.volumes.get(source)) || [])
    .map(({ data }) => data?.replacement?.hostname)
    .find(isContainerId);
}

/**
 * Returns the name that a slot takes over from a container that was named after its id: under release 0.5.0, or under Swarm's
 * rules. Earlier tasks count only while the name is not stored, which waits for the upgrade of all managers.
 */
export function inheritedHostnameOf(
  view: StoreView,
  slotId: string,
  tasks: readonly LazyTask[] = [],
): string | undefined {
  const started = tasks.map(({ task }) => task).filter((task) => hasRun(task) && needsHostname(view, task));
  const names = started.sort(compareLastUse).map(ownHostnameOf);
  return names.at(-1) ?? view.hostnames.get(slotId)?.name ?? names.findLast((name) => name !== undefined);
}

/** Returns the tasks of a service by the ids of their slots. Cached until one of them changes. */
export function tasksBySlot(view: StoreView, { id, spec }: Service): TasksBySlot {
  const index = (tasks: readonly LazyTask[]): TasksBySlot =>
    Map.groupBy(tasks, (task) => slotIdOf(spec, task));
  return memoize(view.cached(newIndexes), index)(view.tasks.lazyByService(id));
}

function newIndexes(): WeakMap<readonly LazyTask[], TasksBySlot> {
  return new WeakMap();
}

/** As in Docker, a container in the network of its node or of another container has the host name of that one. */
function needsHostname(view: StoreView, { serviceId, specVersion }: Task): boolean {
  const revision = view.revision(serviceId, specVersion);
  if (revision === undefined || revision.task.container.hostname) return false;
  const { joins, joinedNamespaces } = settingsOf({ labels: revision.serviceLabels });
  if (joins !== undefined && joinedNamespaces.includes('network')) return false;
  return !networkIdsOf(revision.task).some((id) => view.networks.get(id)?.spec.driver === 'host');
}

function ownHostnameOf({ status: { container } }: Task): string | undefined {
  return container && hostnameFromId(container.id);
}

function hasRun({ status: { container, state, startedAtMs } }: Task): boolean {
  return container !== undefined && (startedAtMs !== undefined || state === TaskState.Starting);
}

/** Age would mislead: after a failed start-first update, the older task is the one that went on. */
function compareLastUse(a: Task, b: Task): number {
  const isInUse = (task: Task): boolean => !isTerminal(task.status.state) && !isAskedToStop(task);
  return Number(isInUse(a)) - Number(isInUse(b)) || leftAt(a) - leftAt(b) || a.createdAtMs - b.createdAtMs;
}

function leftAt({ leavingVersion, version }: Task): number {
  return leavingVersion ?? version;
}
