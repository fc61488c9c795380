import { MINUTE_MS } from '#proto/base/duration.ts';
import { invalid, messageOf } from '#proto/base/errors.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Service } from '#proto/types/objects.ts';
import { volumeSettingsOf } from '#proto/types/settings/read.ts';
import { INHERITED_SETTINGS } from '#proto/types/settings/volume-table.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import { isJob } from '#proto/types/specs.ts';
import { findByNames, fullNamesOf } from '#proto/types/stacks.ts';
import { isTrial } from '#proto/types/trial.ts';
import { backupModeOf } from '#proto/types/volumes/repository.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import type { StoreView } from '../../../store/view.ts';
import type { Controller, Plan } from '../../controller.ts';
import { volumesInScope } from '../../in-scope.ts';
import { EMPTY_PLAN, indivisible, joinPlans, waitUntil } from '../../plans.ts';
import { type CronExpression, parseCron } from '../../schedules/cron.ts';
import { nextTime } from '../../schedules/next-time.ts';
import { ServiceState } from '../../service-state.ts';
import { hasFinished, lastStartMsOf } from '../../stops.ts';
import { archivedPartsOf, baseDueAtMs } from '../database/archive.ts';
import { otherMembersVolumesOf } from '../members.ts';
import { backupGroupOf, hasData, type Placed, startBackup, whyNoBackup, whyNotLoaded } from './begin.ts';
import { whyNoBase } from './log-backups.ts';
import { failed, outcomeOf, put, retryAtMs, settingLabelsOf, type VolumeRow } from './operation.ts';
import { backoffOf } from './pauses.ts';

const { label: LABEL } = INHERITED_SETTINGS.backupSchedule;

/** A failed backup is retried this often; after that only the scheduled times count, because each attempt may stop tasks. */
const RETRIES_MAX = 3;
const FIRST_RETRY_MS = 60_000;
/** New data does not wait for the schedule if its backup stops no task. A database has set itself up by then. */
const FIRST_PAUSED_MS = 5 * MINUTE_MS;
/** A database accepts connections by then. */
const DUMP_AFTER_START_MS = 5 * MINUTE_MS;
/** A node begins no scheduled backup while this many of its volumes are being backed up. */
const BACKUPS_PER_NODE_MAX = 2;
/** A member whose backup hangs must not keep the others from theirs. */
const MEMBER_WAIT_MS_MAX = 10 * MINUTE_MS;
/** If `sinceMs` is further in the future than this, it was written with a wrong clock. */
const AHEAD_MS_MAX = 24 * 3_600_000;

/** Returns the schedule in these labels; undefined without one, or for `never`. Throws INVALID_ARGUMENT. */
export function parseBackupSchedule(
  labels: LabelMap = {},
  label: string = LABEL,
): CronExpression | undefined {
  const text = labels[label];
  if (!text || text === 'never') return undefined;
  try {
    const cron = parseCron(text);
    if (nextTime(cron, 'UTC', 0) === undefined) throw invalid('no date matches it');
    return cron;
  } catch (error) {
    throw invalid(`invalid label ${label}=${text}: ${messageOf(error)}`);
  }
}

/** Returns when the next scheduled backup or retry is due, which may be in the past; undefined without a schedule. */
export function nextBackupAtMs(view: StoreView, volume: Volume): number | undefined {
  const dueMs = earliestOf(dueAtMs(view, volume), logDueAtMs(view, volume));
  const dumpers = dueMs === undefined ? [] : dumpersOf(view, volume);
  if (dueMs === undefined || dumpers.length === 0) return dueMs;
  // A dump needs a running task, so a backup that is due during a stop is made after the start.
  const startsMs = dumpers.filter(({ stopped }) => !stopped).map(lastStartMsOf);
  return startsMs.length === 0 ? undefined : Math.max(dueMs, Math.min(...startsMs) + DUMP_AFTER_START_MS);
}

function earliestOf(scheduledMs: number | undefined, neededMs: number): number | undefined {
  return neededMs < (scheduledMs ?? Number.POSITIVE_INFINITY) ? neededMs : scheduledMs;
}

/** Returns when the archived log of a database needs a backup; Infinity if it needs none, or none would help. */
function logDueAtMs(view: StoreView, volume: Volume): number {
  if (
    volume.log === undefined ||
    volume.users.length === 0 ||
    isTrial(view.cluster) ||
    whyNoBase(view, volume)
  )
    return Number.POSITIVE_INFINITY;
  return baseDueAtMs(view, volume);
}

/** Returns the services in whose tasks the backup command of a volume can run; none if it has no command. */
export function dumpersOf(view: StoreView, volume: Volume): Service[] {
  const { backupCommand, commandService } = volumeSettingsOf({ labels: settingLabelsOf(view, volume) });
  if (!backupCommand) return [];
  const named = commandService && findByNames(view.services, fullNamesOf(commandService, volume.labels));
  if (named) return [named];
  return volume.users
    .flatMap(({ serviceId }) => view.services.get(serviceId) ?? [])
    .filter((service) => !isJob(service.spec.mode) && !hasFinished(new ServiceState(view, service)));
}

function dueAtMs(view: StoreView, volume: Volume): number | undefined {
  const { backupSchedule: schedule } = volume;
  if (schedule === undefined || schedule.rule !== ruleOf(view, volume)) return undefined;
  const cron = cronOf(schedule.rule);
  const scheduledMs = typeof cron === 'object' ? nextTime(cron, 'UTC', schedule.sinceMs) : undefined;
  const last = outcomeOf(volume, 'backup');
  const isFirst = last === undefined && backupModeOf(settingLabelsOf(view, volume)) === 'pause';
  if (isFirst && scheduledMs !== undefined) return Math.min(scheduledMs, schedule.sinceMs + FIRST_PAUSED_MS);
  const isRetried = last?.isAutomatic && last.failures > 0 && last.failures <= RETRIES_MAX;
  const backoff = backoffOf(view, volume, 'backup');
  if (backoff && scheduledMs !== undefined)
    return isRetried || (backoff.isLifted && last?.isAutomatic)
      ? backoff.untilMs
      : Math.max(scheduledMs, backoff.untilMs);
  return scheduledMs !== undefined && isRetried
    ? Math.min(scheduledMs, retryAtMs(last, FIRST_RETRY_MS))
    : scheduledMs;
}

/** Returns the schedule that applies to a volume. Data that no service uses does not change, so it has none. */
function ruleOf(view: StoreView, volume: Volume): string | undefined {
  if (!hasData(volume) || volume.users.length === 0 || isTrial(view.cluster)) return undefined;
  const rule = settingLabelsOf(view, volume)[LABEL];
  return !rule || rule === 'never' ? undefined : rule;
}

/** Returns the error's message for an invalid rule. */
export function cronOf(rule: string): CronExpression | string | undefined {
  try {
    return parseBackupSchedule({ [LABEL]: rule });
  } catch (error) {
    return messageOf(error);
  }
}

/**
 * Begins backups at the times of `shoal.backup.schedule`. The row records up to when the schedule has been handled, so that a
 * new leader repeats no backup, and several missed times cause one. A backup that cannot begin is recorded as failed.
 */
export const backupScheduleController: Controller = {
  name: 'backup-schedule',
  plan(view, { nowMs, scope }) {
    const planned = new Map<string, VolumeRow>();
    const plans: Plan[] = [];
    for (const volume of volumesInScope(view, scope)) {
      if (planned.has(volume.id)) continue;
      const plan = planVolume({ view, nowMs, planned }, volume);
      for (const change of plan.changes)
        if (change.kind === 'putVolume') planned.set(change.volume.id, change.volume);
      plans.push(plan);
    }
    return joinPlans(plans);
  },
};

interface Pass {
  readonly view: StoreView;
  readonly nowMs: number;
  /** The rows that the plan writes so far. */
  readonly planned: ReadonlyMap<string, VolumeRow>;
}

function planVolume(pass: Pass, volume: Volume): Plan {
  const { view, nowMs } = pass;
  const rule = ruleOf(view, volume);
  const { backupSchedule: schedule, ...unscheduled } = volume;
  if (rule === undefined && schedule !== undefined) return { changes: [put(unscheduled)] };
  if (rule === undefined && volume.log === undefined) return EMPTY_PLAN;
  if (volume.operation !== undefined || !hasData(volume) || whyNotLoaded(view, volume)) return EMPTY_PLAN;
  if (rule !== undefined && (schedule?.rule !== rule || schedule.sinceMs > nowMs + AHEAD_MS_MAX)) {
    const row = { ...volume, backupSchedule: { rule, sinceMs: nowMs } };
    const cron = cronOf(rule);
    return { changes: [put(typeof cron === 'string' ? refused(pass, row, cron) : row)] };
  }
  const dueMs = nextBackupAtMs(view, volume) ?? Number.POSITIVE_INFINITY;
  return dueMs > nowMs ? waitUntil(dueMs) : planDue(pass, volume);
}

function planDue(pass: Pass, volume: Placed): Plan {
  const { view, nowMs, planned } = pass;
  const refusal = whyNoBackup(view, volume);
  if (refusal !== undefined) return { changes: [put(refused(pass, handled(volume, nowMs), refusal))] };
  if (backupsOn(pass, volume.data.nodeId) >= BACKUPS_PER_NODE_MAX) return EMPTY_PLAN;
  const turnMs = turnAtMs(pass, volume);
  if (turnMs > nowMs) return waitUntil(turnMs);
  const joins = (other: Placed): boolean =>
    other.operation === undefined &&
    !planned.has(other.id) &&
    // A retry takes the others of its schedule along, because a restore needs all of one pause.
    (ruleOf(view, other) === ruleOf(view, volume) ||
      archivedPartsOf(view, volume).includes(other.id) ||
      (nextBackupAtMs(view, other) ?? Number.POSITIVE_INFINITY) <= nowMs);
  const due = backupGroupOf(view, volume).filter(joins);
  // Without all its parts, the backup of a database would be due again at once.
  if (
    !whyNoBase(view, volume) &&
    archivedPartsOf(view, volume).some((name) => !due.some(({ id }) => id === name))
  )
    return EMPTY_PLAN;
  const rows = due.map((each) => handled(each, nowMs));
  return indivisible(startBackup(view, rows, scheduled(nowMs)));
}

/**
 * Returns until when a backup waits for another member's backup to take its copy. A restore starts members by the times at which
 * their backups began, so that must be the order of their data. Nor do two members pause at once.
 */
function turnAtMs({ view, nowMs, planned }: Pass, { id }: Volume): number {
  const copying = otherMembersVolumesOf(view, id)
    .flatMap((other) => (planned.get(other.id) ?? other).operation ?? [])
    .filter(({ kind, step, startedAtMs }) => kind === 'backup' && step !== 'upload' && startedAtMs <= nowMs);
  return Math.max(0, ...copying.map(({ startedAtMs }) => startedAtMs + MEMBER_WAIT_MS_MAX));
}

function scheduled(nowMs: number): Parameters<typeof startBackup>[2] {
  return { reason: 'scheduled', isAutomatic: true, nowMs };
}

function handled(volume: Placed, nowMs: number): Placed {
  if (volume.backupSchedule === undefined) return volume;
  const { rule, sinceMs } = volume.backupSchedule;
  return { ...volume, backupSchedule: { rule, sinceMs: Math.max(sinceMs, nowMs) } };
}

/** Returns the row with a backup that has failed at its start. */
function refused({ view, nowMs }: Pass, volume: Placed, error: string): VolumeRow {
  const [change] = startBackup(view, [volume], scheduled(nowMs));
  return failed(change?.volume ?? volume, error, nowMs);
}

function backupsOn({ view, planned }: Pass, nodeId: NodeId): number {
  const rows = view.volumes.byNode(nodeId).map((volume) => planned.get(volume.id) ?? volume);
  return rows.filter(({ operation }) => operation?.kind === 'backup' && operation.nodeId === nodeId).length;
}
