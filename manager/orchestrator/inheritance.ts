import { memoize } from '#proto/base/memoize.ts';
import { writableFilesOf } from '#proto/types/file-origins.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { LazyTask } from '#proto/types/lazy-task.ts';
import type { Revision, Service, Task } from '#proto/types/objects.ts';
import { followsCompose, volumeSettingsOf } from '#proto/types/settings/read.ts';
import { isJob, type ServiceSpec } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { namedMountsOf } from '#proto/types/volumes/rules.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import { compareAge, isActive, runningSinceMs, type SlotKey, slotKeyOf } from '#scheduler/slots.ts';
import type { StoreView } from '../store/view.ts';
import { differenceOf } from './task-difference.ts';
import { boundVolumesOf } from './volumes/bindings.ts';
import { isDerivedVolume } from './volumes/derived.ts';

/* Decides what a task takes over from the one before it in its slot. Those files are in that task's container. */

type Replica = {
  readonly serviceId: Task['serviceId'];
  readonly slot: number;
  readonly nodeId?: NodeId | undefined;
};

export interface Inheritance {
  readonly from: Task;
  /** The container has the same settings, so it keeps its writable layer. */
  readonly isRestart: boolean;
  /** Both tasks have a writable bound file at the same path. */
  readonly sharesFiles: boolean;
  /** The paths at which the data comes from an anonymous volume, or returns to one. */
  readonly volumePaths: readonly string[];
}

/** Returns undefined if the task begins with nothing of an earlier one. */
export function inheritanceOf(view: StoreView, task: Task): Inheritance | undefined {
  const service = view.services.get(task.serviceId);
  const own = view.revision(task.serviceId, task.specVersion);
  if (service === undefined || own === undefined || !mayInherit(view, service)) return undefined;
  const from = holderOf(view, task, task);
  const before = from && view.revision(from.serviceId, from.specVersion);
  if (from === undefined || before === undefined) return undefined;
  const isRestart =
    followsCompose(service.spec) &&
    keepsContainer(view, before, own) &&
    keepsHostContainer(view, from, task) &&
    !hasOtherData(view, from);
  const sharesFiles = writableFilesOf(before).some((path) => writableFilesOf(own).includes(path));
  const volumePaths = handedPathsOf(view, service, task, before, own);
  return isRestart || sharesFiles || volumePaths.length > 0
    ? { from, isRestart, sharesFiles, volumePaths }
    : undefined;
}

/** Whether the tasks of a service can write files of their own, which a restart keeps. */
export function passesFilesOn(spec: ServiceSpec): boolean {
  return followsCompose(spec) && !spec.task.container.readOnly;
}

/** Whether a restart is to replace a task that passes its files on. It may write them until it ends, so it must stop first. */
export function awaitsRestart(view: StoreView, { id, spec, specVersion }: Service, task: Task): boolean {
  if (task.specVersion === specVersion || !passesFilesOn(spec)) return false;
  const [before, own] = [task.specVersion, specVersion].map((version) => view.revision(id, version));
  if (!before || !own || before.task.forceUpdate === own.task.forceUpdate) return false;
  return keepsContainer(view, before, own);
}

/** Spares most services of Docker's own commands the search for predecessors. */
export function mayInherit(view: StoreView, { id, spec }: Service): boolean {
  if (isJob(spec.mode)) return false;
  const hasNames = ({ task }: Revision): boolean =>
    task.container.mounts?.some((mount) => isDerivedVolume(spec, mount)) === true;
  return followsCompose(spec) || writableFilesOf(spec).length > 0 || view.revisionsOf(id).some(hasNames);
}

/** Returns the task whose container has a replica's files: of those that have begun, the last to be stopped. */
export function holderOf(view: StoreView, replica: Replica, except?: Task): Task | undefined {
  const bySlot = memoize(view.cached(newIndexes), (tasks) => Map.groupBy(tasks, slotKeyOf));
  const begun = (bySlot(view.tasks.lazyByService(replica.serviceId)).get(slotKeyOf(replica)) ?? [])
    .filter(({ state }) => state >= TaskState.Starting && state !== TaskState.Orphaned)
    .map(({ task }) => task)
    .filter((task) => task.id !== except?.id && task.desired !== TaskState.Remove && hasBegun(task));
  return begun.length === 0 ? undefined : begun.reduce((a, b) => (compareEnds(a, b) > 0 ? a : b));
}

function newIndexes(): WeakMap<readonly LazyTask[], ReadonlyMap<SlotKey, readonly LazyTask[]>> {
  return new WeakMap();
}

/** A failed start has an exit code, too. Its container has taken the files over by then. */
function hasBegun({ status: { startedAtMs, container } }: Task): boolean {
  return (startedAtMs ?? container?.pid ?? container?.exitCode) !== undefined;
}

/** Age alone does not decide: an old task outlives a failed update that starts first. */
function compareEnds(a: Task, b: Task): number {
  const rankOf = (task: Task): number =>
    isActive(task) ? 1 + Number(task.status.state === TaskState.Running) : 0;
  const isStopped = a.leavingVersion !== undefined && b.leavingVersion !== undefined;
  return (isStopped ? a.leavingVersion - b.leavingVersion : rankOf(a) - rankOf(b)) || compareAge(a, b);
}

/** Whether Compose would start the same container again. `shoal restart` would; `service update --force` recreates it. */
function keepsContainer(view: StoreView, before: Revision, own: Revision): boolean {
  if (before.specVersion === own.specVersion) return true;
  const unforced = (row: Revision): Revision => ({ ...row, task: { ...row.task, forceUpdate: 0 } });
  if (differenceOf(unforced(before), unforced(own)) === 'all') return false;
  const counts = view
    .revisionsOf(own.serviceId)
    .filter(({ specVersion }) => specVersion >= before.specVersion && specVersion <= own.specVersion)
    .map(({ task, isRestart }) => ({ count: task.forceUpdate ?? 0, isRestart }));
  return counts.every(({ count, isRestart }, at) => isRestart || count <= (counts[at - 1]?.count ?? count));
}

/** Compose recreates a container with the one whose namespaces it shares. */
function keepsHostContainer(view: StoreView, from: Task, task: Task): boolean {
  const [before, own] = [from, task].map(({ joinedTaskId }) => {
    const host = joinedTaskId && view.tasks.get(joinedTaskId);
    return host && view.revision(host.serviceId, host.specVersion);
  });
  return before === undefined || own === undefined || keepsContainer(view, before, own);
}

/** Whether a volume was reset or restored since a task began. A container's own files may say that it is set up already. */
function hasOtherData(view: StoreView, task: Task): boolean {
  return boundVolumesOf(view, task)
    .flatMap(({ outcomes }) => outcomes)
    .some(
      ({ kind, error, endedAtMs }) =>
        (kind === 'reset' || kind === 'restore') &&
        !error &&
        endedAtMs >= (runningSinceMs(task) ?? task.createdAtMs),
    );
}

/**
 * Returns the paths whose volume has got its name since the predecessor began. A rollback to a spec without the names passes the
 * data on, too: its task would start with none.
 */
function handedPathsOf(
  view: StoreView,
  service: Service,
  task: Task,
  before: Revision,
  own: Revision,
): string[] {
  const revisions = view.revisionsOf(service.id);
  const isReturn = (): boolean =>
    revisions.some((row) => row.specVersion <= before.specVersion && differenceOf(row, own) !== 'all');
  const mayPass = (path: string): boolean => {
    const [had, has] = [before, own].map((row) => volumeKindAt(service, row, path));
    if (had === 'other' || has === 'other') return false;
    return has === 'derived' ? had === 'anonymous' : isReturn();
  };
  const paths = revisions
    .filter(({ specVersion }) => specVersion >= before.specVersion && specVersion <= own.specVersion)
    .flatMap((row) =>
      namedMountsOf(row, task.slot).filter(
        ({ source, target }) =>
          volumeKindAt(service, row, target) === 'derived' && !isOlderVolume(view, service, source),
      ),
    )
    .map(({ target }) => target);
  return [...new Set(paths)].filter(mayPass);
}

/** Without a mount, a path has an anonymous volume if the image declares one. Only the node knows that. */
function volumeKindAt(
  { spec }: Service,
  { task }: Revision,
  path: string,
): 'derived' | 'anonymous' | 'other' {
  const mount = task.container.mounts?.find(({ target }) => target.replace(/\/+$/, '') === path);
  if (mount === undefined) return 'anonymous';
  const isScratch = !volumeSettingsOf(mount.volume).follows;
  if (mount.type === 'volume' && !mount.source) return isScratch || mount.readOnly ? 'other' : 'anonymous';
  return isDerivedVolume(spec, mount) ? 'derived' : 'other';
}

/** Whether a volume is left from an earlier service of the same name. Its data must not be replaced. */
export function isOlderVolume(view: StoreView, service: Service, name: string): boolean {
  const { createdAtMs = service.createdAtMs, data, copies = [] } = view.volumes.get(name) ?? {};
  return createdAtMs < service.createdAtMs && (data !== undefined || copies.length > 0);
}

/** Whether a new volume may get the data of an anonymous one, so that it does not begin empty. */
export function mayAdoptData(view: StoreView, { id, users }: Volume): boolean {
  return users.some(({ serviceId, slot = 1 }) => {
    const [service, holder] = [view.services.get(serviceId), holderOf(view, { serviceId, slot })];
    const [own, before] = [service, holder].map((each) => each && view.revision(serviceId, each.specVersion));
    if (!service || !own || !before) return false;
    return namedMountsOf(own, slot).some(
      ({ source, target }) =>
        source === id &&
        volumeKindAt(service, own, target) === 'derived' &&
        volumeKindAt(service, before, target) === 'anonymous',
    );
  });
}

/** Returns the node on which a replica has changed a bound file. */
export function writtenFilesNodeOf(view: StoreView, replica: Replica): NodeId | undefined {
  const spec = view.services.get(replica.serviceId)?.spec;
  const holder = spec && writableFilesOf(spec).length > 0 ? holderOf(view, replica) : undefined;
  return holder?.status.hasWrittenFiles ? holder.nodeId : undefined;
}

/** Whether a task's replica has data on its node. */
export function hasOwnData(view: StoreView, task: Task): boolean {
  return boundVolumesOf(view, task).length > 0 || writtenFilesNodeOf(view, task) !== undefined;
}
