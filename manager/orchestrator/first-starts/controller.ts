import type { TaskId } from '#proto/types/ids.ts';
import type { Service, Task } from '#proto/types/objects.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { isAskedToStop, isTerminal, TaskState } from '#proto/types/states.ts';
import { type Cut, type FirstStart, isCut } from '#proto/types/volumes/first-start.ts';
import type { Change } from '../../store/changes.ts';
import type { StoreView } from '../../store/view.ts';
import type { Controller, Scope } from '../controller.ts';
import { servicesInScope } from '../in-scope.ts';
import { mayAdoptData } from '../inheritance.ts';
import { hasHealthCheck, isFirstAt, keepsData } from '../lifecycle.ts';
import { EMPTY_PLAN, joinPlans, waitUntil } from '../plans.ts';
import { servicesOfStack, stackOf } from '../stacks.ts';
import { isOnNode } from '../volumes/bindings.ts';
import { cutBy, finishedAtMs, hasOpenedPort, listens, updateCutBy } from './judge.ts';
import {
  concerns,
  cutStartsOf,
  firstStartAt,
  holdsBack,
  isGuarded,
  isRecorded,
  keepingOf,
  kept,
  keyOf,
  type Place,
  placesOf,
  putFirstStarts,
  startsNewVersion,
  versionOf,
} from './records.ts';

/** Limit on the tasks of a first start. Further replicas that share the data add nothing to what is known. */
const TASKS_MAX = 16;

/** A place with the tasks in scope that have it on their node and have not ended. */
interface Use {
  readonly place: Place;
  readonly tasks: Task[];
}

/**
 * Records when the first start with a volume or bind mount has begun, has finished or was cut short. It runs before the controllers
 * that start a successor or delete a task, so that it sees the end of each task first.
 */
export const firstStartController: Controller = {
  name: 'first-starts',
  plan(view, { scope, nowMs }) {
    const services = keepersIn(view, scope);
    if (services.length === 0) return EMPTY_PLAN;
    const transitions = usesOf(view, services).map((use): Next & { readonly use: Use } => {
      const next = nextOf(view, use, nowMs);
      const start = withUpdates(view, next.start, use, nowMs);
      return { use, ...(isKept(view, start) ? { start: kept(start) } : { ...next, start }) };
    });
    const changed = transitions.flatMap(({ use: { place }, start }) =>
      start === undefined || sameValue(start, storedAt(view, place)) ? [] : [[place, start] as const],
    );
    const held = transitions.flatMap(({ use, start }) => (isCut(start) ? heldTasksOf(view, use, start) : []));
    return joinPlans([
      { changes: [...putFirstStarts(view, changed), ...[...new Set(held)].map(withdrawal)] },
      waitUntil(
        transitions.reduce((ms, { dueAtMs = ms }) => Math.min(ms, dueAtMs), Number.POSITIVE_INFINITY),
      ),
    ]);
  },
};

/** The end of a deployment can finish the first starts of its stack. */
function keepersIn(view: StoreView, scope: Scope): Service[] {
  const ofStacks = [...scope.stacks].sort().flatMap((stack) => servicesOfStack(view, stack));
  const all = new Map([...servicesInScope(view, scope), ...ofStacks].map((each) => [each.id, each]));
  return [...all.values()].filter(
    (service) => keepsData(view, service) || view.volumes.byService(service.id).some((row) => row.firstStart),
  );
}

function usesOf(view: StoreView, services: readonly Service[]): Use[] {
  const uses = new Map<string, Use>();
  const at = ({ name, nodeId }: Place): Use =>
    uses.getOrInsert(keyOf({ name, nodeId }), { place: { name, nodeId }, tasks: [] });
  for (const { id, spec } of services) {
    for (const volume of view.volumes.byService(id)) if (volume.data) at({ name: volume.id });
    if (!isGuarded(spec)) continue;
    for (const cut of cutStartsOf(view, spec)) at(cut);
    for (const each of view.tasks.lazyByService(id)) {
      if (isOnNode(each))
        for (const place of presentPlacesOf(view, each.task)) at(place).tasks.push(each.task);
      const ofNode = each.nodeId && view.nodes.get(each.nodeId)?.firstStarts;
      for (const { name, taskIds, updateIds } of ofNode || [])
        if ((updateIds ?? taskIds).includes(each.task.id)) at({ name, nodeId: each.nodeId });
    }
  }
  return [...uses.values()];
}

/** A task on a lost node may still count as running. It has the former data, once a volume has new data on another node. */
function presentPlacesOf(view: StoreView, task: Task): Place[] {
  return placesOf(view, task).filter(
    ({ name, nodeId }) => (nodeId ?? view.volumes.get(name)?.data?.nodeId ?? task.nodeId) === task.nodeId,
  );
}

function storedAt(view: StoreView, place: Place): FirstStart | undefined {
  const stored = firstStartAt(view, place);
  if (stored === undefined || !('name' in stored)) return stored;
  const { name: _, ...start } = stored;
  return start;
}

interface Next {
  readonly start?: FirstStart | undefined;
  readonly dueAtMs?: number;
}

function nextOf(view: StoreView, { place, tasks }: Use, nowMs: number): Next {
  const stored = storedAt(view, place) ?? newStartOf(view, place, tasks);
  if (stored?.state === 'finished' && stored.wasEmpty)
    return { start: reviewed(view, stored, { place, tasks }, nowMs) };
  if (stored?.state !== 'begun') return { start: stored };
  const listed = stored.taskIds.flatMap((id) => view.tasks.get(id) ?? []);
  let { wasEmpty } = stored;
  const open: { readonly task: Task; readonly owner: Service; readonly atMs: number }[] = [];
  for (const task of new Map([...listed, ...tasks].map((each) => [each.id, each])).values()) {
    const owner = view.services.get(task.serviceId);
    if (owner === undefined || !isRecorded(owner)) continue;
    const { hasWritten, foundEmpty } = writesAt(view, task, place);
    const isFromEmpty = foundEmpty ?? wasEmpty;
    const cut = hasWritten && isFromEmpty ? cutBy(view, owner, task, nowMs) : undefined;
    if (cut && !isBeingLoaded(view, place))
      return { start: { state: cut, taskIds: [task.id], ...namesOf(owner), sinceMs: task.createdAtMs } };
    wasEmpty ||= foundEmpty;
    if (!isTerminal(task.status.state)) open.push({ task, owner, atMs: finishedAtMs(view, owner, task) });
  }
  const waiting = open.filter(({ atMs }) => atMs > nowMs);
  const [first] = waiting.length > 0 ? waiting : open;
  const named = first && namesOf(first.owner);
  const taskIds = open.slice(0, TASKS_MAX).map(({ task }) => task.id);
  if (open.length > 0 && waiting.length === 0) {
    const isUnproven =
      wasEmpty && open.some(({ task, owner }) => !listens(task) && !hasHealthCheck(owner.spec));
    return { start: { state: 'finished', taskIds, ...named, ...(isUnproven && { wasEmpty }) } };
  }
  return {
    start: { state: 'begun', taskIds, ...named, ...(wasEmpty && { wasEmpty }) },
    dueAtMs: waiting.reduce((ms, { atMs }) => Math.min(ms, atMs), Number.POSITIVE_INFINITY),
  };
}

/**
 * Without a health check, a deployment can end during an import. If the task is then cut short, and its successor opens a port that
 * the task never had, the first start had not finished after all. A worker opens none.
 */
function reviewed(view: StoreView, stored: FirstStart, { place, tasks }: Use, nowMs: number): FirstStart {
  const { wasEmpty: _, ...settled } = stored;
  const listed = stored.taskIds.flatMap((id) => view.tasks.get(id) ?? []);
  const [task] = listed;
  const owner = task && view.services.get(task.serviceId);
  // Nodes stop looking for a port once one replica has listened.
  if (task === undefined || owner === undefined || listed.some(hasOpenedPort)) return settled;
  if (!isTerminal(task.status.state) || !tasks.some(listens)) return stored;
  const isSameProgram = tasks.some((each) => listens(each) && each.specVersion === task.specVersion);
  const cut = isSameProgram && writesAt(view, task, place).hasWritten && cutBy(view, owner, task, nowMs);
  return cut ? { state: cut, taskIds: [task.id], ...namesOf(owner), sinceMs: task.createdAtMs } : settled;
}

/** Follows the tasks that start a new version with data whose first start has finished. Listing them ensures that each is judged once. */
function withUpdates(
  view: StoreView,
  start: FirstStart | undefined,
  { place, tasks }: Use,
  nowMs: number,
): FirstStart | undefined {
  if (start !== undefined && start.state !== 'finished') return start;
  const { updateIds: listed = [], ...finished }: FirstStart = start ?? { state: 'finished', taskIds: [] };
  for (const task of listed.flatMap((id) => view.tasks.get(id) ?? [])) {
    const owner = view.services.get(task.serviceId);
    const { hasWritten, hasNewDirectory = false } = writesAt(view, task, place);
    const cut = owner && hasWritten && updateCutBy(view, owner, task, { hasNewDirectory, nowMs });
    if (cut)
      return { state: cut, taskIds: [task.id], ...namesOf(owner), sinceMs: task.createdAtMs, isUpdate: true };
  }
  const starting = tasks.filter((task) => startsNewVersion(view, task, place));
  const updateIds = starting.slice(0, TASKS_MAX).map(({ id }) => id);
  return updateIds.length > 0 ? { ...finished, updateIds } : start && finished;
}

/** Whether a deployment under way accepts the data of a first start that was cut short. Its own tasks must finish theirs. */
function isKept({ deployments }: StoreView, start: FirstStart | undefined): start is FirstStart {
  if (!isCut(start)) return false;
  return [...deployments.unfinished.all()].some(
    ({ status: { stage, keptStarts }, createdAtMs }) =>
      stage !== 'waiting' && keptStarts?.includes(keepingOf(start)) && (start.sinceMs ?? 0) < createdAtMs,
  );
}

function namesOf(service: Service): Pick<FirstStart, 'service' | 'stack'> {
  const stack = stackOf(service);
  return { service: service.spec.name, ...(stack !== undefined && { stack }) };
}

/** Returns undefined if a node's data has had its first start. */
function newStartOf(view: StoreView, place: Place, tasks: readonly Task[]): FirstStart | undefined {
  const begins = (task: Task): boolean =>
    task.status.state < TaskState.Running && isFirstAt(view, task, place);
  if (place.nodeId !== undefined) return tasks.some(begins) ? { state: 'begun', taskIds: [] } : undefined;
  const volume = view.volumes.get(place.name);
  return {
    state: 'begun',
    taskIds: [],
    ...(volume?.data?.isUnused && !mayAdoptData(view, volume) && { wasEmpty: true }),
  };
}

/** Returns what a task's node has seen at a place. `foundEmpty` is undefined if older files may come from the image or the first start. */
function writesAt(
  view: StoreView,
  task: Task,
  { name }: Place,
): { hasWritten: boolean; foundEmpty?: boolean; hasNewDirectory?: boolean } {
  const { state, container, writes = [] } = task.status;
  // A node that is gone reports nothing.
  if (state === TaskState.Orphaned) return { hasWritten: container !== undefined };
  const mounts = writes.length === 0 ? [] : placesOf(view, task).filter((each) => each.name === name);
  const own = writes.filter(({ target }) => mounts.some((each) => each.target === target));
  const found = { hasWritten: own.length > 0, hasNewDirectory: own.some((write) => write.hasNewDirectory) };
  if (own.some(({ wasEmpty }) => wasEmpty)) return { ...found, foundEmpty: true };
  return {
    ...found,
    ...(mounts.some((each) => each.isOfProject) && { foundEmpty: false }),
  };
}

/** The restore of a dump begins again by itself after an interruption. */
function isBeingLoaded({ volumes }: StoreView, { name }: Place): boolean {
  return volumes.get(name)?.data?.pendingLoad !== undefined;
}

/** Returns the tasks that were prepared before a first start was cut short. Their successors wait without a node, and say why. */
function heldTasksOf(view: StoreView, { place, tasks }: Use, cut: FirstStart & { state: Cut }): TaskId[] {
  const isHeld = (task: Task): boolean => {
    const spec = view.services.get(task.serviceId)?.spec;
    if (task.status.state >= TaskState.Starting || spec === undefined) return false;
    return (
      concerns(spec, place.nodeId, cut) && holdsBack(view, { ...cut, ...place }, versionOf(view, task, spec))
    );
  };
  return tasks.filter((task) => !isAskedToStop(task) && isHeld(task)).map(({ id }) => id);
}

function withdrawal(taskId: TaskId): Change {
  return { kind: 'setDesired', taskId, desired: TaskState.Shutdown };
}
