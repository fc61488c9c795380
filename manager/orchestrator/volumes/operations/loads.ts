import { sameValue } from '#proto/types/same-value.ts';
import { isJob } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { PHASES } from '#proto/types/volumes/phases.ts';
import type { OperationBase, PendingLoad, Volume } from '#proto/types/volumes/volume.ts';
import type { StoreView } from '../../../store/view.ts';
import type { Controller, Plan } from '../../controller.ts';
import { volumesInScope } from '../../in-scope.ts';
import { EMPTY_PLAN, indivisible, joinPlans, waitUntil } from '../../plans.ts';
import type { Placed } from './begin.ts';
import { asGroup, hasData, hasLiveData } from './begin.ts';
import { reasonToMove } from './causes.ts';
import { loadOf } from './commit.ts';
import { deadlineOf } from './endings.ts';
import { groupOf } from './group.ts';
import { loaderOf, loadTasksOf, wantedTasksOf, whyLoadsBlock, whyLoadWaits } from './load-tasks.ts';
import { lossOf } from './nodes.ts';
import type { Operating, VolumeRow } from './operation.ts';
import {
  failed,
  isDone,
  isOperating,
  nextGeneration,
  nextOperationId,
  outcomeOf,
  put,
  succeeded,
  withdrawn,
} from './operation.ts';

/** Each attempt downloads the backup again. A task that ends this often has a fault of its own. */
const ATTEMPTS_MAX = 3;

type Pending = Placed & { readonly data: { readonly pendingLoad: PendingLoad } };
type Loading = Pending & Operating;

/**
 * Runs the phase `load` of restores, for all restored volumes that share tasks at once. Only the node can tell whether a load was
 * interrupted: managers that were restored from a backup do not know that it has succeeded since.
 */
export const loadController: Controller = {
  name: 'volume-loads',
  plan(view, { nowMs, scope }) {
    const planned = new Set<string>();
    const plans: Plan[] = [];
    for (const volume of volumesInScope(view, scope).filter(isPending)) {
      if (planned.has(volume.id)) continue;
      const unit = groupOf(view, volume).filter(isPending);
      for (const { id } of unit) planned.add(id);
      plans.push(planUnit({ view, nowMs }, unit));
    }
    return joinPlans(plans);
  },
};

interface Pass {
  readonly view: StoreView;
  readonly nowMs: number;
}

function isPending(volume: Volume): volume is Pending {
  return hasData(volume) && volume.data.pendingLoad !== undefined;
}

function planUnit(pass: Pass, unit: readonly Pending[]): Plan {
  if (unit.some(({ operation }) => operation && operation.step !== 'load')) return EMPTY_PLAN;
  const loading = unit.filter((volume): volume is Loading => isOperating(volume));
  const started = begin(
    pass,
    unit.filter((volume) => !isOperating(volume)),
  );
  const rows = started.length > 0 || loading.length === 0 ? started : advance(pass, loading);
  if (rows.length > 0) return indivisible(rows.map(put));
  return waitUntil(Math.min(...loading.map((volume) => deadlineOf(pass.view, volume))));
}

/** Begins when a task wants to start. After a failure, that needs a change of a service. */
function begin(pass: Pass, unit: readonly Pending[]): VolumeRow[] {
  const { view, nowMs } = pass;
  const tasks = wantedTasksOf(view, unit);
  if (tasks.length === 0 || !unit.every((volume) => hasLiveData(view, volume))) return [];
  // Files that were restored before their service existed may be on a node where it cannot run. A load would block their move.
  if (tasks.every(({ nodeId }) => nodeId === undefined) && reasonToMove(view, unit) !== undefined) return [];
  const origin = { id: nextOperationId(view, unit), reason: 'a task needs its dump', startedAtMs: nowMs };
  if (!unit.some(isTouched))
    return unit.map((volume) => ({
      ...volume,
      operation: loadOf({ ...origin, ...volume.data }, volume.data.pendingLoad, nowMs),
    }));
  const hasFailed = unit.some((volume) => outcomeOf(volume, 'restore')?.failures);
  const isChanged = unit.some((volume) => volume.data.pendingLoad.triedWith !== specsOf(view, volume));
  return hasFailed && !isChanged ? [] : downloadAgain(pass, unit, origin, 0);
}

function advance(pass: Pass, unit: readonly Loading[]): VolumeRow[] {
  const { view, nowMs } = pass;
  const { operation, data } = unit[0] as Loading;
  const isInterrupted = unit.some((volume) => volume.operation.status?.isInterrupted);
  const hasTasks = wantedTasksOf(view, unit).length > 0;
  if (unit.every(isDone) && !isInterrupted) return unit.map((volume) => succeeded(loaded(volume), nowMs));
  const error = unit.map((volume) => errorOf(pass, volume)).find(Boolean) ?? whyLoadsBlock(view, unit);
  if (error !== undefined) return unit.map((volume) => failed(touched(view, volume, 0), error, nowMs));
  if (!hasTasks && !unit.some(isTouched)) return unit.map((volume) => succeeded(volume, nowMs));
  const hindrance = hasTasks ? lossOf(view, data.nodeId) : 'no task is left to load its dump';
  if (hindrance !== undefined) return unit.map((volume) => withdrawn(volume, hindrance, nowMs));
  if (isInterrupted) return downloadAgain(pass, unit, operation, data.pendingLoad.interruptions + 1);
  return unit.flatMap((volume) => withTasks(view, volume, unit) ?? []);
}

function errorOf({ view, nowMs }: Pass, volume: Loading): string | undefined {
  const { status, load } = volume.operation;
  if (status?.error !== undefined) return status.error;
  const task = load?.taskId && view.tasks.get(load.taskId);
  if (task?.status.state === TaskState.Rejected) return `its task cannot start: ${task.status.error}`;
  if (status?.isInterrupted && volume.data.pendingLoad.interruptions + 1 >= ATTEMPTS_MAX)
    return `its task or daemon has ended during each of ${ATTEMPTS_MAX} attempts to load the dump: see "docker service ps" and the task's log`;
  if (nowMs < deadlineOf(view, volume)) return undefined;
  return `its dump is not loaded after ${PHASES.load.silenceMinutes} minutes: ${whyLoadWaits(view, volume) ?? "see the task's log"}`;
}

/** Returns undefined if the operation names the right tasks already. */
function withTasks(view: StoreView, volume: Loading, unit: readonly Loading[]): VolumeRow | undefined {
  const { operation } = volume;
  const load = loadTasksOf(view, volume, unit);
  if (operation.step !== 'load' || sameValue(load, operation.load)) return undefined;
  const hasLoader = unit.some((each) => loaderOf(view, each));
  return { ...(hasLoader ? touched(view, volume) : volume), operation: { ...operation, load } };
}

/** The operation keeps its id, so that the client that waits for it learns the result. */
function downloadAgain(
  { view, nowMs }: Pass,
  unit: readonly Pending[],
  { id, reason, startedAtMs }: Pick<OperationBase, 'id' | 'reason' | 'startedAtMs'>,
  interruptions: number,
): VolumeRow[] {
  const common = { id, reason, startedAtMs, stepAtMs: nowMs, ...asGroup(unit) };
  return unit.map((volume) => {
    const { nodeId, stamp, pendingLoad } = volume.data;
    const work = { kind: 'restore', step: 'download', restoreFrom: pendingLoad.from } as const;
    const operation = { ...common, ...work, nodeId, stamp: nextGeneration(stamp) };
    return { ...touched(view, volume, interruptions), operation };
  });
}

function isTouched({ data }: Pending): boolean {
  return data.pendingLoad.triedWith !== undefined;
}

function touched(
  view: StoreView,
  volume: Pending,
  interruptions = volume.data.pendingLoad.interruptions,
): VolumeRow {
  const pendingLoad = { ...volume.data.pendingLoad, interruptions, triedWith: specsOf(view, volume) };
  return { ...volume, data: { ...volume.data, pendingLoad } };
}

/** Each run of a job has a new version, so jobs do not count. */
function specsOf({ services }: StoreView, { users }: Volume): string {
  return users
    .flatMap(({ serviceId }) => services.get(serviceId) ?? [])
    .flatMap(({ id, spec, specVersion }) => (isJob(spec.mode) ? [] : `${id}@${specVersion}`))
    .join();
}

function loaded({ data: { pendingLoad: _, ...data }, ...volume }: Pending): VolumeRow {
  return { ...volume, data };
}
