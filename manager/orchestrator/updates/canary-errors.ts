import { NS_PER_MS } from '#proto/base/duration.ts';
import type { ConnectionCounts } from '#proto/types/load.ts';
import type { UpdateStatus } from '#proto/types/objects.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { SERVICE_SETTINGS } from '#proto/types/settings/table.ts';
import { runningSinceMs } from '#scheduler/slots.ts';
import type { TaskLoads } from '../controller.ts';
import { openCanaryOf } from '../service-state.ts';
import { isRunning, taskNameOf } from '../slots.ts';
import { isOfUpdate, type Progress } from '../update-progress.ts';

/* Decides by the measured connections whether canaries fail: label `shoal.update.canary.errors`. */

/** Nodes measure at this interval. */
export const MEASURED_EVERY_MS = 10_000;
/** A node measures a new task twice before it reports it, with its next heartbeat. */
const MEASURED_AFTER_MS = 60_000;
/** Fewer failed connections than this decide nothing: a client may have connected too early. */
const FAILURES_MIN = 5;
/** Standard errors by which a share must exceed the limit. Shares are compared often, so each must rule out chance. */
const DEVIATIONS_MIN = 3;
/** Resets after the end of one connection: the client's last data and its end can arrive in several segments. */
const RESETS_MAX = 4;

/** What the connections of canaries say about their update. */
export interface CanaryErrors {
  /** Why the update must be rolled back now. */
  readonly tooMany: string | undefined;
  /** Why the update must be rolled back after the hold time: a canary is not measured. */
  readonly unmeasured: string | undefined;
  /** Until when the update waits for measurements; 0 if it has all. */
  readonly measuredAtMs: number;
}

interface MeasuredTask {
  readonly name: string;
  readonly isCanary: boolean;
  readonly sinceMs: number;
  /** Undefined if the task is not measured. */
  readonly counts: ConnectionCounts | undefined;
}

/** Returns undefined if the update waits for no canaries, without the label, and in forecasts. */
export function canaryErrorsOf(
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
    unmeasured:
      late &&
      `because the connections of task ${late.name} are not measured (label ${SERVICE_SETTINGS.canaryErrorsMax.label})`,
    measuredAtMs: sinceMs + config.monitorNs / NS_PER_MS + MEASURED_AFTER_MS,
  };
}

/**
 * Returns which canary fails too many connections. If the other tasks exceed the limit as well, or have had too few
 * connections to know, the kernel's counters are not exact enough for the service: only certain errors count.
 */
function tooManyErrors(
  canaries: readonly MeasuredTask[],
  others: readonly ConnectionCounts[],
  errorsMax: number,
): string | undefined {
  const isExact = (counts: ConnectionCounts): boolean =>
    shareOf(others) <= errorsMax && totalOf(others) >= totalOf([counts]);
  for (const { name, counts } of canaries) {
    if (counts === undefined) continue;
    if (!exceedsErrorShare(isExact(counts) ? counts : certainErrors(counts), errorsMax)) continue;
    const share = `${percent(shareOf([counts]))} of ${totalOf([counts])} connections`;
    return `because task ${name} refused or reset ${share}: the limit is ${percent(errorsMax)}`;
  }
  return undefined;
}

/** Omits resets that may belong to accepted connections: a task that closes TLS connections itself seems to refuse some. */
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

function percent(share: number): string {
  return `${Number((share * 100).toPrecision(2))}%`;
}
