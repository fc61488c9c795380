import type { ObjectPlan, ServicePlan, TaskPlan } from '#proto/api/plans.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import type { Service, Task } from '#proto/types/objects.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { isActive, type SlotKey } from '#scheduler/slots.ts';
import type { StoreView } from '../store/view.ts';
import { ServiceState } from './service-state.ts';
import { isGone, isRunning } from './slots.ts';

/** Returns how a service and its tasks differ between two views; undefined if they do not. */
export function serviceDifference(
  before: StoreView,
  after: StoreView,
  id: ServiceId,
): ServicePlan | undefined {
  const [old, now] = [before, after].map((view) => presentService(view, id)) as (Service | undefined)[];
  const service = now ?? old;
  if (service === undefined) return undefined;
  const [from, to] = [currentTasks(before, old), currentTasks(after, now)];
  const state = now && new ServiceState(after, now);
  const tasks = [...new Set([...from.keys(), ...to.keys()])].flatMap((key): TaskPlan[] => {
    const [was, is] = [from.get(key), to.get(key)];
    const action = actionOf(was, is, (task) => state?.isOutdated(task) ?? true);
    if (action === undefined) return [];
    const [oldNode, newNode] = [nameOf(before, was), nameOf(after, is)];
    return [
      {
        Name: `${service.spec.name}.${typeof key === 'number' ? key : (newNode ?? oldNode ?? key)}`,
        Action: action,
        ...(oldNode !== undefined && { From: oldNode }),
        ...(newNode !== undefined && { To: newNode }),
        ...(is && newNode === undefined && { Reason: is.status.error ?? 'waits for a node' }),
        ...(newNode === undefined && was && staysInDrain(after, was) && { Stays: true as const }),
      },
    ];
  });
  const action = serviceAction(old, now);
  if (action === 'none' && tasks.length === 0) return undefined;
  const kept = [...to].filter(([key, task]) => from.get(key)?.id === task.id).length;
  const started = tasks.filter(({ Action }) => Action === 'start').length;
  return { Name: service.spec.name, Action: action, Tasks: tasks, Kept: kept - started };
}

function staysInDrain({ tasks, nodes }: StoreView, { id, nodeId }: Task): boolean {
  const [task, node] = [tasks.get(id), nodeId && nodes.get(nodeId)];
  return task !== undefined && isRunning(task) && !isGone(node) && node?.spec.availability === 'drain';
}

export function presentService({ services }: StoreView, id: ServiceId): Service | undefined {
  const service = services.get(id);
  return service?.pendingDelete ? undefined : service;
}

function serviceAction(old: Service | undefined, now: Service | undefined): ServicePlan['Action'] {
  if (old === undefined) return 'create';
  if (now === undefined) return 'remove';
  return old.specVersion === now.specVersion ? 'none' : 'update';
}

/** The newest active task of each slot. */
function currentTasks(view: StoreView, service: Service | undefined): ReadonlyMap<SlotKey, Task> {
  if (service === undefined) return new Map();
  return new Map(
    new ServiceState(view, service).slots.flatMap(({ key, tasks }) => {
      const task = tasks.findLast(isActive);
      return task === undefined ? [] : [[key, task] as const];
    }),
  );
}

function actionOf(
  was: Task | undefined,
  is: Task | undefined,
  isOutdated: (task: Task) => boolean,
): TaskPlan['Action'] | undefined {
  if (was === undefined) return is && 'create';
  if (is === undefined) return 'remove';
  if (was.id === is.id) return was.nodeId === is.nodeId ? undefined : 'start';
  return isOutdated(was) || was.nodeId === is.nodeId ? 'replace' : 'move';
}

function nameOf({ nodes }: StoreView, task: Task | undefined): string | undefined {
  const id = task?.nodeId;
  return id === undefined ? undefined : nodes.get(id)?.description?.hostname || id;
}

/** Returns the networks, secrets and configs that differ between two views. */
export function objectDifferences(before: StoreView, after: StoreView): ObjectPlan[] {
  return (['network', 'secret', 'config'] as const).flatMap((kind) => {
    const [old, now] = [specsByName(before, kind), specsByName(after, kind)];
    return [...new Set([...old.keys(), ...now.keys()])].flatMap((name): ObjectPlan[] => {
      const [was, is] = [old.get(name), now.get(name)];
      if (sameValue(was, is)) return [];
      const action = was === undefined ? 'create' : is === undefined ? 'remove' : 'update';
      return [{ Kind: kind, Name: name, Action: action }];
    });
  });
}

function specsByName(view: StoreView, kind: ObjectPlan['Kind']): ReadonlyMap<string, object> {
  const rows = [...view[`${kind}s`].all()] as { spec: { name: string }; pendingDelete?: boolean }[];
  return new Map(rows.filter((row) => !row.pendingDelete).map(({ spec }) => [spec.name, spec]));
}
