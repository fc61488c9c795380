import { NS_PER_MS } from '#proto/base/duration.ts';
import { UPDATE_DEFAULTS } from '#proto/types/defaults.ts';
import type { Revision, Service, Task } from '#proto/types/objects.ts';
import { isJob } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { hasFailed, type Verdict } from '#proto/types/verdict.ts';
import { slotKeyOf, watchedSinceMs } from '#scheduler/slots.ts';
import type { Change } from '../../store/changes.ts';
import { keptSpecOf } from '../../store/kept-spec.ts';
import type { StoreView } from '../../store/view.ts';
import { currentUpdateOf, ServiceState } from '../service-state.ts';
import { endedByItself, hasSucceeded } from '../slots.ts';
import { haveSameTasks } from '../task-difference.ts';
import { causeOfFailure } from './causes.ts';
import { desiredOf, isUpdating } from './readiness.ts';

/* Reads and writes the verdicts of a service's revisions. */

const MONITOR_MS = UPDATE_DEFAULTS.monitorNs / NS_PER_MS;

export interface JudgedRevision {
  readonly row: Revision;
  /** Absent while the rollout of the current spec goes on. */
  readonly verdict: Verdict | undefined;
  /** The leader has written this spec, because the update to the one before had failed. */
  readonly isRollback: boolean;
  /** The revision before has the same tasks, as after scaling. */
  readonly keepsTasks: boolean;
}

export function verdictChange(
  { id, specVersion: current }: Service,
  verdict: Verdict,
  specVersion = current,
): Change {
  return { kind: 'setVerdict', serviceId: id, specVersion, verdict };
}

/** Returns the verdict on the current spec of a service; undefined while its rollout goes on. */
export function currentVerdictOf(view: StoreView, service: Service): Verdict | undefined {
  if (currentUpdateOf(service) !== undefined && isUpdating(service)) return undefined;
  return view.revision(service.id, service.specVersion)?.verdict;
}

/** Returns the revisions of a service whose specs are kept, the oldest first. */
export function judgedRevisionsOf(view: StoreView, service: Service): JudgedRevision[] {
  const { id, specVersion, previousSpecVersion } = service;
  const isPrevious = (row: Revision): boolean =>
    row.specVersion === previousSpecVersion && !view.cluster?.keepsRevisions;
  const rows = view
    .revisionsOf(id)
    .filter((row) => row.settings || row.specVersion === specVersion || isPrevious(row));
  const judged: JudgedRevision[] = [];
  for (const row of rows) {
    const before = judged.at(-1);
    const keepsTasks = before !== undefined && haveSameTasks(before.row, row);
    const isRollback = before?.verdict?.result === 'rolled-back';
    const inherited = keepsTasks && row.outcome === undefined ? before.verdict : undefined;
    const verdict =
      row.specVersion === specVersion
        ? currentVerdictOf(view, service)
        : (row.verdict ?? inherited ?? lateVerdictOf(view, service, row));
    judged.push({ row, verdict, isRollback, keepsTasks });
  }
  return judged;
}

/** Whether the leader has written the current spec of a service, because the update to the previous one had failed. */
export function isAutomaticRollback(view: StoreView, service: Service): boolean {
  return judgedRevisionsOf(view, service).at(-1)?.isRollback ?? false;
}

/** Returns the verdict that has stopped or undone the last update of a service; undefined if none has. */
export function stoppingVerdictOf(view: StoreView, service: Service): Verdict | undefined {
  const [before, current] = [-2, -1].map((at) => judgedRevisionsOf(view, service).at(at));
  return [current?.verdict, current?.isRollback ? before?.verdict : undefined].find(hasFailed);
}

/** Judges a spec that was replaced before it had a verdict. */
function lateVerdictOf(view: StoreView, service: Service, row: Revision): Verdict {
  const spec = keptSpecOf(row) ?? service.previousSpec ?? service.spec;
  const state = new ServiceState(view, { ...service, spec, specVersion: row.specVersion });
  // All runs of a job's spec have the same revision number.
  const isOwn = (version: number): boolean =>
    isJob(spec.mode) ? view.revision(service.id, version)?.number === row.number : state.isSameTask(version);
  const tasks = state.tasks.filter(({ specVersion }) => isOwn(specVersion)).map(({ task }) => task);
  const verdict = verdictOfTasks(state, tasks);
  // The tasks of a first spec may have left the history.
  if (isJob(spec.mode) || (row.outcome === undefined && (row.number ?? 1) === 1)) return verdict;
  const isPartial =
    verdict.result === 'succeeded' &&
    new Set(tasks.filter(hasStarted).map(slotKeyOf)).size < desiredOf(spec, state);
  return {
    ...verdict,
    ...(isPartial && { result: 'replaced' }),
    ...(row.outcome !== undefined && { isCutShort: true }),
  };
}

/** One task proves a spec: it has succeeded, has started while none has failed, or has run for the default monitor period. */
function verdictOfTasks(state: ServiceState, tasks: readonly Task[]): Verdict {
  const { service } = state;
  const slots = new Set(tasks.map(slotKeyOf)).size;
  const failed = tasks.findLast((task) => endedByItself(task) && !hasSucceeded(service, task));
  const isProof = (task: Task): boolean =>
    hasSucceeded(service, task) ||
    (!isJob(service.spec.mode) &&
      hasStarted(task) &&
      (!failed || ranMs(task, service.updatedAtMs) >= MONITOR_MS));
  if (tasks.length === 0 || tasks.some(isProof)) return { result: 'succeeded', slots };
  return failed
    ? { result: 'failed', slots, cause: causeOfFailure(state, failed) }
    : { result: 'replaced', slots };
}

function hasStarted({ status }: Task): boolean {
  return status.startedAtMs !== undefined || status.state === TaskState.Running;
}

function ranMs(task: Task, nowMs: number): number {
  const { state, atMs, startedAtMs = atMs } = task.status;
  return state === TaskState.Running ? nowMs - watchedSinceMs(task) : atMs - startedAtMs;
}
