import { MINUTE_MS, NS_PER_MS } from '#proto/base/duration.ts';
import { LIMITS } from '#proto/base/limits.ts';
import { STOP_GRACE_DEFAULT_NS } from '#proto/types/defaults.ts';
import { PHASES } from '#proto/types/volumes/phases.ts';
import { holdsTasks, isSameStamp, standbyIntervalOf } from '#proto/types/volumes/rules.ts';
import type { StoreView } from '../../../store/view.ts';
import { nodeNameOf } from '../../slots.ts';
import { reasonToHandOver, whyRejoined } from './absences.ts';
import { hasData, hasLiveData } from './begin.ts';
import { reasonToMove } from './causes.ts';
import { groupOf } from './group.ts';
import { dataLossOf, lossOf } from './nodes.ts';
import {
  failed,
  isDone,
  nextGeneration,
  type Operating,
  type OperationContext,
  replacesData,
  settingLabelsOf,
  type VolumeRow,
  withdrawn,
} from './operation.ts';
import { whyNeeded } from './remove.ts';
import { whyServing } from './serving.ts';
import { writersOf } from './stop.ts';
import { whyUnsuitable } from './target.ts';

/* Decides when an operation ends without success. */

/** How long a task may take to stop, apart from its grace period. */
const STOP_MS_MAX = LIMITS.releaseWaitMsMax + 2 * MINUTE_MS;

/** Returns the rows whose operation ends now without success. `peers` are in the same phase of one operation. */
export function endingOf(
  view: StoreView,
  peers: readonly Operating[],
  context: OperationContext,
): VolumeRow[] {
  const { nowMs } = context;
  const { kind, isAutomatic } = (peers[0] as Operating).operation;
  const needless = isAutomatic ? whyNeedless(view, peers, nowMs) : undefined;
  if (needless !== undefined) return peers.map((volume) => withdrawn(volume, needless, nowMs));
  const errors = new Map(peers.map((volume) => [volume, errorOf(view, volume, nowMs)]));
  const culprit = peers.find((volume) => errors.get(volume) !== undefined);
  if (culprit !== undefined)
    return peers.flatMap((volume) => {
      const shared = `volume ${culprit.id}, which goes with it, failed: ${errors.get(culprit)}`;
      // A backup is of use without the others, so one broken repository must not prevent all.
      const error = errors.get(volume) ?? (kind === 'backup' ? undefined : shared);
      return error === undefined ? [] : failed(withDamagedLog(volume), error, nowMs);
    });
  const change = kind === 'move' ? whyMoveIsOutdated(view, peers, context) : whyRestoreIsTorn(peers);
  if (change === undefined) return [];
  return peers.map((volume) => (isAutomatic ? withdrawn : failed)(volume, change, nowMs));
}

/** The next failover then takes the copy alone, and only with a user's consent. */
function withDamagedLog(volume: Operating): VolumeRow {
  const { log, operation } = volume;
  const isDamaged = operation.kind === 'failover' && operation.status?.isLogDamaged;
  return isDamaged && log?.chain
    ? { ...volume, log: { ...log, chain: { ...log.chain, isDamaged } } }
    : volume;
}

/** Returns why the leader's own operation is no longer needed. A move that has stopped tasks goes on. */
function whyNeedless(view: StoreView, peers: readonly Operating[], nowMs: number): string | undefined {
  const { kind, step, reason, pausesWith } = (peers[0] as Operating).operation;
  if (kind === 'standby') return whyRoundIsNeedless(view, peers, pausesWith);
  if (step === 'receive' && reasonToMove(view, peers) === undefined) return `its cause is gone (${reason})`;
  if (!replacesData(kind)) return undefined;
  if (kind !== 'reset' && peers.some(({ data }) => data?.isHeldBack))
    return 'the managers have restarted, and the node may still be booting';
  const serving = step === 'outlast-lease' || kind === 'restore' ? whyServing(view, peers, nowMs) : undefined;
  if (serving !== undefined) return serving;
  const returned = peers.find((volume) => hasLiveData(view, volume))?.data?.nodeId;
  return returned ? `node ${nodeNameOf(view.nodes, returned)} has returned` : whyRejoined(view, peers);
}

/** The copies of a group must show one moment, so they are renewed all or not at all. */
function whyRoundIsNeedless(
  view: StoreView,
  peers: readonly Operating[],
  names: readonly string[] = [],
): string | undefined {
  const missing = names.find((name) => !peers.some(({ id }) => id === name));
  if (missing !== undefined) return `volume ${missing} no longer takes part`;
  return peers.every((volume) => standbyIntervalOf(settingLabelsOf(view, volume)))
    ? undefined
    : 'its label was removed';
}

function whyRestoreIsTorn(peers: readonly Operating[]): string | undefined {
  const { kind, group } = (peers[0] as Operating).operation;
  const missing =
    kind === 'restore' ? group?.find((name) => !peers.some(({ id }) => id === name)) : undefined;
  return missing && `volume ${missing}, which goes with it, no longer takes part`;
}

/** Returns why the tasks could not run on the target after the commit. */
function whyMoveIsOutdated(
  view: StoreView,
  peers: readonly Operating[],
  { usage }: OperationContext,
): string | undefined {
  const { nodeId } = (peers[0] as Operating).operation;
  const group = peers.flatMap((volume) => groupOf(view, volume));
  const added = group.find(
    (volume) =>
      hasLiveData(view, volume) &&
      volume.data?.nodeId !== nodeId &&
      !peers.some(({ id }) => id === volume.id),
  );
  if (added !== undefined) return `its tasks now also mount volume ${added.id}, which has to move with it`;
  return whyUnsuitable(view, usage, group, nodeId);
}

function errorOf(view: StoreView, volume: Operating, nowMs: number): string | undefined {
  const { status, nodeId, step } = volume.operation;
  if (status?.error !== undefined) return status.error;
  if (isDone(volume) && PHASES[step].isFinal) return undefined;
  return (
    // A disk that is only read-only may still give a backup.
    (step === 'upload' ? lossOf : dataLossOf)(view, nodeId) ??
    whyBackupYields(view, volume) ??
    conflictOf(view, volume) ??
    (nowMs >= deadlineOf(view, volume) ? timeoutOf(view, volume) : undefined)
  );
}

/** The backup would end with its node anyway, and keeps the data from moving in time. */
function whyBackupYields(view: StoreView, volume: Operating): string | undefined {
  if (volume.operation.kind !== 'backup') return undefined;
  return groupOf(view, volume)
    .filter(hasData)
    .map((each) => reasonToHandOver(view, each))
    .find(Boolean);
}

/** Returns what has changed in the volume's data or users so that the operation would do harm. */
function conflictOf(view: StoreView, volume: Operating): string | undefined {
  const { data, operation } = volume;
  const { kind, step, stamp } = operation;
  if (kind === 'remove')
    return step === 'stop' ? whyNeeded(view, volume, false, volume.operation.nodeId) : undefined;
  if (step === 'upload') return undefined;
  if (step === 'replicate') return data?.nodeId && lossOf(view, data.nodeId);
  const replaced = 'its data was removed or replaced in the meantime';
  // A user may have asked just before the machine reported.
  const givesUpLost = replacesData(kind) && !operation.isForced && !hasLiveData(view, volume);
  const rejoined = givesUpLost ? whyRejoined(view, [volume]) : undefined;
  if (rejoined !== undefined) return rejoined;
  if (replacesData(kind))
    return data?.stamp.uid === stamp.uid && data.stamp.generation >= stamp.generation ? replaced : undefined;
  if (data?.nodeId === undefined) return replaced;
  if (!isSameStamp(stamp, kind === 'move' ? nextGeneration(data.stamp) : data.stamp)) return replaced;
  if (!holdsTasks(operation) || step === 'stop') return lossOf(view, data.nodeId);
  if (writersOf(view, [volume]).length > 0) return 'a task has started to use it during the last copy';
  // The target has everything, so the source is no longer needed.
  return isDone(volume) ? undefined : lossOf(view, data.nodeId);
}

/** Returns when the current phase fails unless it makes progress; Infinity if it is done. */
export function deadlineOf(view: StoreView, volume: Operating): number {
  const { step, stepAtMs, progressAtMs = stepAtMs } = volume.operation;
  if (step !== 'stop')
    return isDone(volume) ? Number.POSITIVE_INFINITY : progressAtMs + PHASES[step].silenceMinutes * MINUTE_MS;
  const graces = writersOf(view, [volume]).map(({ serviceId, specVersion }) => {
    const container = view.revision(serviceId, specVersion)?.task.container;
    return (container?.stopGracePeriodNs ?? STOP_GRACE_DEFAULT_NS) / NS_PER_MS;
  });
  return graces.length === 0 ? Number.POSITIVE_INFINITY : stepAtMs + STOP_MS_MAX + Math.max(...graces);
}

function timeoutOf(view: StoreView, volume: Operating): string {
  const { step, nodeId } = volume.operation;
  if (step !== 'stop')
    return `node ${nodeNameOf(view.nodes, nodeId)} has reported no progress in the step ${PHASES[step].stored} for ${PHASES[step].silenceMinutes} minutes: see the log of its daemon`;
  const ids = writersOf(view, [volume]).map(({ task }) => task.id);
  return `task ${ids.join(', ')} has not stopped in time: see "docker service ps" and the log of its node's daemon`;
}
