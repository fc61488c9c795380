import { NS_PER_MS } from '#proto/base/duration.ts';
import type { ConnectionCounts } from '#proto/types/load.ts';
import type { UpdateStatus } from '#proto/types/objects.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { SERVICE_SETTINGS } from '#proto/types/settings/table.ts';
import type { RolloutCause } from '#proto/types/verdict.ts';
import { runningSinceMs } from '#scheduler/slots.ts';
import { getsRequests } from '../autoscale/settings.ts';
import type { Observations, TaskLoads } from '../controller.ts';
import { causeOf } from '../rollout/causes.ts';
import { percent, whyCanariesAreWorse } from '../rollout/requests.ts';
import { openCanaryOf } from '../service-state.ts';
import { isRunning, taskNameOf } from '../slots.ts';
import { isOfUpdate, type Progress } from '../update-progress.ts';

/* Decides whether canaries fail: by the requests of their routes, and by their connections (`shoal.update.canary.errors`). */

/** Nodes measure at this interval. */
export const MEASURED_EVERY_MS = 10_000;
/** Time allowed for a new task's first report: its node measures it twice, then sends the result with the next heartbeat. */
const MEASURED_AFTER_MS = 60_000;
/** Fewer failed connections than this never fail a canary: a client may have connected too early. */
const FAILURES_MIN = 5;
/** Standard errors by which the failure rate must exceed the limit. High, because repeated checks multiply false alarms. */
const DEVIATIONS_MIN = 3;
/** Resets that one closed connection can cause: the client's last data and its FIN can arrive in several segments. */
const RESETS_MAX = 4;

/** The verdict on an update, based on the measurements of its canaries. */
export interface CanaryErrors {
  /** Why the update must be rolled back now. */
  readonly tooMany: RolloutCause | undefined;
  /** Why the update must be rolled back after the hold time: a canary is not measured. */
  readonly unmeasured: RolloutCause | undefined;
  /** Until when the update waits for measurements; 0 if every canary is measured. */
  readonly measuredAtMs: number;
}

interface MeasuredTask {
  /** Returns a cause that names the task. */
  readonly cause: (what: string) => RolloutCause;
  readonly name: string;
  readonly isCanary: boolean;
  readonly sinceMs: number;
  /** Undefined if the task is not measured. */
  readonly counts: ConnectionCounts | undefined;
}

/** Judges the canaries. Returns undefined if the update waits for none, if nothing is to be measured, or in a forecast. */
export function canaryErrorsOf(
  progress: Progress,
  status: UpdateStatus,
  { loads, requests }: Pick<Observations, 'loads' | 'requests'>,
): CanaryErrors | undefined {
  const { service } = progress.state;
  const byConnections = connectionErrorsOf(progress, status, loads);
  if (requests === undefined || !openCanaryOf(service) || !getsRequests(service.spec)) return byConnections;
  const [worse] = requests
    .comparisonsOf(service)
    .flatMap((each) => whyCanariesAreWorse(service.spec, each) ?? []);
  // A new leader must see requests before it promotes the canaries.
  const seenAtMs = loads?.isComplete === false ? progress.nowMs + MEASURED_EVERY_MS : 0;
  return {
    tooMany: worse ?? byConnections?.tooMany,
    unmeasured: byConnections?.unmeasured,
    measuredAtMs: Math.max(seenAtMs, byConnections?.measuredAtMs ?? 0),
  };
}

function connectionErrorsOf(
  progress: Progress,
  status: UpdateStatus,
  loads: TaskLoads | undefined,
): CanaryErrors | undefined {
  const { service } = progress.state;
  const errorsMax = openCanaryOf(service) && settingsOf(service.spec).canaryErrorsMax;
  if (errorsMax === undefined || loads === undefined) return undefined;
  const tasks = measuredTasks(progress, status, loads);
  const canaries = tasks.filter(({ isCanary }) => isCanary);
  const others = tasks.flatMap(({ isCanary, counts }) => (isCanary || !counts ? [] : counts));
  const missing = canaries.filter(({ counts }) => counts === undefined);
  return { tooMany: tooManyErrors(canaries, others, errorsMax), ...waitFor(missing, progress, loads) };
}

function measuredTasks({ state, nowMs }: Progress, status: UpdateStatus, loads: TaskLoads): MeasuredTask[] {
  const running = state.slots.flatMap(({ tasks }) => tasks.filter(isRunning));
  return running.map((task) => ({
    cause: (what) => causeOf(state, task, 'requests', what),
    name: taskNameOf(state.service, task),
    isCanary: isOfUpdate(status, task, nowMs) && !state.isOutdated(task),
    sinceMs: runningSinceMs(task) ?? nowMs,
    counts: loads.of(task)?.connections,
  }));
}

/** A canary without a measurement gets extra time after the hold time, because the daemon of its node may be restarting. */
function waitFor(
  missing: readonly MeasuredTask[],
  { config, nowMs }: Progress,
  { isComplete }: TaskLoads,
): Pick<CanaryErrors, 'unmeasured' | 'measuredAtMs'> {
  if (missing.length === 0) return { unmeasured: undefined, measuredAtMs: 0 };
  if (!isComplete) return { unmeasured: undefined, measuredAtMs: nowMs + MEASURED_EVERY_MS };
  const late = missing.find(({ sinceMs }) => sinceMs + MEASURED_AFTER_MS <= nowMs);
  const sinceMs = Math.max(...missing.map((task) => task.sinceMs));
  return {
    unmeasured: late && {
      ...late.cause(''),
      message: `the connections of task ${late.name} are not measured (label ${SERVICE_SETTINGS.canaryErrorsMax.label})`,
    },
    measuredAtMs: sinceMs + config.monitorNs / NS_PER_MS + MEASURED_AFTER_MS,
  };
}

/**
 * Returns a cause that names a canary with too many failed connections; undefined if there is none. The other tasks are
 * the baseline: if they exceed the limit too, or have had fewer connections than the canary, the kernel's counters may
 * overcount for this service, and only `certainErrors` are used.
 */
function tooManyErrors(
  canaries: readonly MeasuredTask[],
  others: readonly ConnectionCounts[],
  errorsMax: number,
): RolloutCause | undefined {
  const isExact = (counts: ConnectionCounts): boolean =>
    shareOf(others) <= errorsMax && totalOf(others) >= totalOf([counts]);
  for (const { cause, counts } of canaries) {
    if (counts === undefined) continue;
    if (!exceedsErrorShare(isExact(counts) ? counts : certainErrors(counts), errorsMax)) continue;
    const share = `${percent(shareOf([counts]))} of ${totalOf([counts])} connections`;
    return cause(`refused or reset ${share}: the limit is ${percent(errorsMax)}`);
  }
  return undefined;
}

/**
 * Returns only the failures that accepted connections cannot explain. If a task closes a TLS connection first, the client's
 * late segments cause resets that are counted as refused connections.
 */
function certainErrors({ accepted, refused }: ConnectionCounts): ConnectionCounts {
  return { accepted, refused: Math.max(0, refused - RESETS_MAX * accepted), reset: 0 };
}

/** Whether the share of failed connections is above `allowed`, and more than chance explains. */
export function exceedsErrorShare(counts: ConnectionCounts, allowed: number): boolean {
  if (counts.refused + counts.reset < FAILURES_MIN) return false;
  const deviation = Math.sqrt((allowed * (1 - allowed)) / totalOf([counts]));
  return shareOf([counts]) - allowed > DEVIATIONS_MIN * deviation;
}

/** Returns the share of connections that failed; 0 without any. */
function shareOf(all: readonly ConnectionCounts[]): number {
  const failed = all.reduce((sum, { refused, reset }) => sum + refused + reset, 0);
  return failed / Math.max(1, totalOf(all));
}

function totalOf(all: readonly ConnectionCounts[]): number {
  return all.reduce((sum, { accepted, refused }) => sum + accepted + refused, 0);
}
