import { volumeSettingsOf, withSwarmDefaults } from '#proto/types/settings/read.ts';
import { INHERITED_SETTINGS } from '#proto/types/settings/volume-table.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import { backupModeOf } from '#proto/types/volumes/repository.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import type { StoreView } from '../../store/view.ts';
import { groupOf, nextTasksOf } from './operations/group.ts';

/* A task needs all its volumes, so those without a rule for a lost node follow the rule of the others. */

const { onNodeLoss, nodeLossDelayMs, standbyEveryMs, pauseMsMax, backupMode } = INHERITED_SETTINGS;
const SHARED: readonly string[] = [onNodeLoss, nodeLossDelayMs, standbyEveryMs, pauseMsMax].map(
  ({ label }) => label,
);

/** Whether any volume has labels that others could follow. */
export function hasLabelsToShare(view: StoreView): boolean {
  return Iterator.from(view.volumes.all()).some((volume) => rankOf(volume) > 0 || isDatabase(volume));
}

/** Returns the labels that a volume takes from the others of its tasks; undefined if none. */
export function sharedLabelsOf(view: StoreView, volume: Volume): LabelMap | undefined {
  const [ofLoss, ofBackups] = [lossLabelsOf(view, volume), backupLabelsOf(view, volume)];
  return ofBackups ? { ...ofLoss, ...ofBackups } : ofLoss;
}

/** The other volumes of a database's task share its pause: they may hold a part of it, and their backups must not stop it. */
function backupLabelsOf(view: StoreView, volume: Volume): LabelMap | undefined {
  if (volume.data === undefined || isDatabase(volume) || volumeSettingsOf(volume).backupCommand)
    return undefined;
  const database = groupOf(view, volume).find(isDatabase);
  return (
    database && {
      [backupMode.label]: backupModeOf(withSwarmDefaults(database.labels, view.cluster?.spec.labels)),
    }
  );
}

function isDatabase(volume: Volume): boolean {
  return volumeSettingsOf(volume).database !== undefined;
}

function lossLabelsOf(view: StoreView, volume: Volume): LabelMap | undefined {
  if (volume.data === undefined || volume.labels?.[onNodeLoss.label] !== undefined) return undefined;
  // The standby copy must outlast the service, as those of the other volumes do.
  if (volume.standby && nextTasksOf(view, [volume]).length === 0) return volume.sharedLabels;
  const [leading] = groupOf(view, volume)
    .filter((other) => rankOf(other) > rankOf(volume))
    .sort((a, b) => rankOf(b) - rankOf(a));
  return (
    leading &&
    Object.fromEntries(Object.entries(leading.labels ?? {}).filter(([label]) => SHARED.includes(label)))
  );
}

/** `empty` is never followed: giving up a cache is no consent to give up the database beside it. */
function rankOf(volume: Volume): number {
  const settings = volumeSettingsOf(volume);
  if (settings.onNodeLoss === 'standby') return 3;
  if (settings.onNodeLoss === 'empty') return 0;
  return settings.standbyEveryMs ? 2 : Number(settings.onNodeLoss === 'restore');
}
