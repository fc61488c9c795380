import { HOUR_MS, MINUTE_MS } from '#proto/base/duration.ts';
import { backupModeOf } from '#proto/types/volumes/repository.ts';
import type { StoreView } from '../../../store/view.ts';
import { type Operating, outcomeOf, settingLabelsOf, settingsOfVolume, type VolumeRow } from './operation.ts';

/* An overrun is a pause that has run into its limit. It has frozen the tasks in vain, and the next one probably will, too. */

const BACKOFF = { firstMs: 5 * MINUTE_MS, factor: 4, msMax: 6 * HOUR_MS };

/** Returns a volume's next row with the pause that its node has reported for `peers`, whose phase ends. */
export function withPause(view: StoreView, row: VolumeRow, peers: readonly Operating[]): VolumeRow {
  const own = peers.find(({ id }) => id === row.id)?.operation;
  if (own?.step !== 'pause') return row;
  const [operationId, pauseMs] = [own.id, own.status?.pauseMs];
  const { lastPause, ...without } = row;
  if (peers.some(hasOverrun)) {
    const lengthMs = pauseMs ?? Math.ceil(settingsOfVolume(view, row).pauseMsMax);
    return { ...row, lastPause: { operationId, lengthMs, overruns: (lastPause?.overruns ?? 0) + 1 } };
  }
  if (pauseMs) return { ...row, lastPause: { operationId, lengthMs: pauseMs, overruns: 0 } };
  // A copy without changes needs no pause, and says nothing about the length of the next.
  return pauseMs === 0 && lastPause?.overruns ? without : row;
}

function hasOverrun({ operation: { status } }: Operating): boolean {
  return status?.error !== undefined && status.pauseMs !== undefined;
}

interface Backoff {
  readonly untilMs: number;
  /** The limit is higher now, so the operation is due at once. */
  readonly isLifted: boolean;
}

/** Returns how long a failed round or backup waits because of an overrun; undefined if the usual times apply. */
export function backoffOf(
  view: StoreView,
  volume: VolumeRow,
  kind: 'standby' | 'backup',
): Backoff | undefined {
  const [{ lastPause }, last] = [volume, outcomeOf(volume, kind)];
  if (!lastPause?.overruns || !last?.failures || last.id > lastPause.operationId) return undefined;
  if (kind === 'backup' && backupModeOf(settingLabelsOf(view, volume)) !== 'pause') return undefined;
  const isLifted = settingsOfVolume(view, volume).pauseMsMax > lastPause.lengthMs;
  const waitMs = Math.min(BACKOFF.msMax, BACKOFF.firstMs * BACKOFF.factor ** (lastPause.overruns - 1));
  return { untilMs: last.endedAtMs + (isLifted ? 0 : waitMs), isLifted };
}
