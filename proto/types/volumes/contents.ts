import { refused } from '../../base/errors.ts';
import { volumeSettingsOf } from '../settings/read.ts';
import { VOLUME_SETTINGS } from '../settings/volume-table.ts';
import type { LabelMap } from '../specs.ts';

/* Whether a backup needs the restore command. A volume's labels may have changed since it was written. */

/** `files`: no command has written a dump. `dump`: files were left out, for which a restore command makes up. */
export const BACKUP_CONTENTS = ['files', 'dump'] as const;
export type BackupContents = (typeof BACKUP_CONTENTS)[number];

/** Returns undefined if a backup with these labels may be of use both with and without a restore command. */
export function contentsOf(labels: LabelMap): BackupContents | undefined {
  const { backupCommand, restoreCommand, backupExcludes } = volumeSettingsOf({ labels });
  if (restoreCommand) return backupExcludes?.length ? 'dump' : undefined;
  return backupCommand ? undefined : 'files';
}

/** A backup from before a volume's dumps has none, or an outdated one. */
export function runsRestoreCommand(contents: BackupContents | undefined, labels: LabelMap = {}): boolean {
  const { backupCommand, restoreCommand } = volumeSettingsOf({ labels });
  return Boolean(restoreCommand) && !(contents === 'files' && backupCommand);
}

/** Throws FAILED_PRECONDITION if tasks with these labels would start without their data. */
export function requireLoadable(
  volume: string,
  contents: BackupContents | undefined,
  labels?: LabelMap,
): void {
  if (contents !== 'dump' || runsRestoreCommand(contents, labels)) return;
  throw refused(
    `the backup has a dump that nothing would load: give volume ${volume} the label ${VOLUME_SETTINGS.restoreCommand.label}, or the command "true" there to load it by hand`,
  );
}
