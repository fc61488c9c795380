import { isoTime, MINUTE_MS } from '#proto/base/duration.ts';
import type { Deployment } from '#proto/types/deployment.ts';
import { volumeSettingsOf } from '#proto/types/settings/read.ts';
import { isAskedToStop, TaskState } from '#proto/types/states.ts';
import { majorOperationOf } from '#proto/types/volumes/rules.ts';
import type { Volume, VolumeOutcome } from '#proto/types/volumes/volume.ts';
import { servicesOfStack } from '../../orchestrator/stacks.ts';
import { boundTasksOf } from '../../orchestrator/volumes/bindings.ts';
import type { Placed } from '../../orchestrator/volumes/operations/begin.ts';
import {
  backupGroupOf,
  hasData,
  startBackup,
  whyBusy,
  whyNoBackup,
} from '../../orchestrator/volumes/operations/begin.ts';
import { groupOf } from '../../orchestrator/volumes/operations/group.ts';
import {
  isDone,
  isOperating,
  outcomeOf,
  settingsOfVolume,
} from '../../orchestrator/volumes/operations/operation.ts';
import type { StoreView } from '../../store/view.ts';
import { fail } from './going-back.ts';
import type { Transition, TransitionInput } from './transition.ts';
import { enter } from './transition.ts';

/* The stage `backing-up`. The volumes' rows tell how far it is, so a new leader repeats no backup. */

/** An operation has a limit for each phase, but none while it waits for other replicas so that it may stop a task. */
const STOP_WAIT_MS_MAX = 10 * MINUTE_MS;
/** How long the jobs wait for tasks that a backup has stopped. The deployment may be the fix for one that does not start. */
const RESTART_MS_MAX = 2 * MINUTE_MS;

/** Returns the volumes with data that a stack uses now or after a deployment, in order of name. One whose dump is not loaded has none yet. */
export function dataOfStack(view: StoreView, { stack, spec }: Pick<Deployment, 'stack' | 'spec'>): Placed[] {
  const used = servicesOfStack(view, stack).flatMap(({ id }) =>
    view.volumes.byService(id).map((volume) => volume.id),
  );
  const wanted = spec.services
    .flatMap(({ task }) => task.container.mounts ?? [])
    .flatMap(({ type, source }) => (type === 'volume' && source) || []);
  return [...new Set([...used, ...wanted])]
    .sort()
    .flatMap((name) => view.volumes.get(name) ?? [])
    .filter(hasData)
    .filter(({ data }) => !data.isUnused && !data.pendingLoad);
}

/** Whether a deployment backs a volume up. One without a repository is left out only if it needs no backups, or has no labels of its own. */
export function needsBackup(view: StoreView, volume: Volume): boolean {
  const { backupRepository, backupSchedule } = settingsOfVolume(view, volume);
  return (
    backupRepository !== undefined ||
    (backupSchedule !== 'never' && volumeSettingsOf(volume).folder === undefined)
  );
}

export function volumesToBackUp(view: StoreView, deployment: Pick<Deployment, 'stack' | 'spec'>): Placed[] {
  return dataOfStack(view, deployment).filter((volume) => needsBackup(view, volume));
}

export function awaitBackups(input: TransitionInput): Transition {
  const { view, deployment, nowMs } = input;
  const { stack, number, status } = deployment;
  const volumes = volumesToBackUp(view, deployment);
  for (const volume of volumes) {
    const error = errorOf(input, volume);
    if (error !== undefined)
      return fail(input, { message: `volume ${volume.id} was not backed up: ${error}` });
  }
  const open = volumes.filter((volume) => backupOf(deployment, volume) === undefined);
  if (open.length === 0) return afterBackups(input, volumes);
  // Volumes that share a task must share the pause, so all have to be free.
  const next = open.find((volume) => whyBusy(view, groupOf(view, volume)) === undefined);
  if (next === undefined) return { status, requeueAtMs: Math.min(...open.map(givenUpAtMs)) };
  const origin = { reason: `deployment ${number} of stack ${stack}`, isForDeployment: true, nowMs };
  return { status, changes: startBackup(view, backupGroupOf(view, next), origin) };
}

/** A backup that began before the stage may lack writes, and does not count. */
function backupOf({ status }: Deployment, volume: Volume): VolumeOutcome | undefined {
  const outcome = outcomeOf(volume, 'backup');
  return outcome && outcome.startedAtMs >= status.stageSinceMs ? outcome : undefined;
}

function errorOf({ view, deployment, nowMs }: TransitionInput, volume: Placed): string | undefined {
  const outcome = backupOf(deployment, volume);
  if (outcome !== undefined) return outcome.error;
  if (majorOperationOf(volume) === undefined) return whyNoBackup(view, volume);
  return nowMs >= givenUpAtMs(volume) ? whyBusy(view, [volume]) : undefined;
}

function givenUpAtMs(volume: Volume): number {
  if (!isOperating(volume) || !majorOperationOf(volume) || !isDone(volume)) return Number.POSITIVE_INFINITY;
  const { stepAtMs, progressAtMs = stepAtMs } = volume.operation;
  return progressAtMs + STOP_WAIT_MS_MAX;
}

function afterBackups(input: TransitionInput, volumes: readonly Placed[]): Transition {
  const { view, deployment, nowMs } = input;
  const { status } = deployment;
  if (volumes.length === 0) return { status: enter(input, 'updating') };
  const endedAtMs = Math.max(...volumes.map((volume) => backupOf(deployment, volume)?.endedAtMs ?? 0));
  const isRestarting = volumes
    .flatMap((volume) => boundTasksOf(view, volume))
    .some(
      ({ state, task }) =>
        state < TaskState.Running && !isAskedToStop(task) && task.createdAtMs >= status.stageSinceMs,
    );
  if (isRestarting && nowMs < endedAtMs + RESTART_MS_MAX)
    return { status, requeueAtMs: endedAtMs + RESTART_MS_MAX };
  const { backedUpAtMs = Math.max(...volumes.map((volume) => latestTimeOf(deployment, volume))) } = status;
  return { status: { ...enter(input, 'updating'), backedUpAtMs } };
}

/** restic dates a backup by its node's clock, after `lastBackup.atMs` and before the upload ends. That clock may be ahead. */
function latestTimeOf(deployment: Deployment, volume: Volume): number {
  const { startedAtMs = 0, endedAtMs = 0 } = backupOf(deployment, volume) ?? {};
  const { atMs = 0 } = volume.lastBackup ?? {};
  return atMs <= endedAtMs ? endedAtMs : atMs + endedAtMs - startedAtMs;
}

/** Returns what the stage waits for. */
export function backupSummaryOf(view: StoreView, deployment: Deployment): string {
  const open = volumesToBackUp(view, deployment).filter((volume) => !backupOf(deployment, volume));
  return open.length === 0
    ? 'waits for the tasks that the backup has stopped'
    : `waits for the backup of ${open.map(({ id }) => id).join(', ')}`;
}

/** Returns the command that restores the backups of a deployment; undefined if it has made none. */
export function restoreCommandOf({ stack, status: { backedUpAtMs } }: Deployment): string | undefined {
  if (backedUpAtMs === undefined) return undefined;
  return `shoal backup restore ${stack} --at ${isoTime(backedUpAtMs).replace(/\.\d+/, '')}`;
}
