import { backupModeOf } from '#proto/types/volumes/repository.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import type { StoreView } from '../../../store/view.ts';
import { archivedPartsOf } from '../database/archive.ts';
import { settingLabelsOf, settingsOfVolume } from './operation.ts';

/** Returns why no backup can have all files of a database, so that its archived log is of no use. */
export function whyNoBase(view: StoreView, volume: Volume): string | undefined {
  const modeOf = (each: Volume): string => backupModeOf(settingLabelsOf(view, each));
  const apart = archivedPartsOf(view, volume)
    .flatMap((name) => view.volumes.get(name) ?? [])
    .find((part) => {
      const {
        backupRepository,
        backupSchedule,
        backupExcludes = [],
        restoreCommand,
      } = settingsOfVolume(view, part);
      const isWhole = backupExcludes.length === 0 && !restoreCommand;
      return !isWhole || !backupRepository || backupSchedule === 'never' || modeOf(part) !== modeOf(volume);
    });
  return (
    apart &&
    `volume ${apart.id} holds a part of the database, but is not backed up whole, or not with ${volume.id}: give both the same labels shoal.backup.*`
  );
}
