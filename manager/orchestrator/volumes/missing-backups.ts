import { swarmSettingsOf } from '#proto/types/settings/read.ts';
import type { RepositoryAccess } from '#proto/types/volumes/assigned.ts';
import type { VolumeBackup } from '#proto/types/volumes/backup-state.ts';
import { isOfCluster, type StoredBackup } from '#proto/types/volumes/backups.ts';
import { isAt } from '#proto/types/volumes/parts.ts';
import { lostBefore, withMissingCounted } from '#proto/types/volumes/series.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import type { StoreView } from '../../store/view.ts';
import { settingsOfVolume } from './operations/operation.ts';

/* Compares the backups that the cluster has recorded with those that a repository has. */

/** The last backup of a volume or of the managers. */
export interface RecordedBackup {
  /** Absent for the managers. */
  readonly volume?: Volume;
  readonly backup: VolumeBackup;
  /** As the labels name it. */
  readonly location: string;
  /** The location, or its part that has the backup. */
  readonly repository: string;
  /** The next backup is being written. */
  readonly isRenewed: boolean;
}

const NAMED_MAX = 10;

/** Leaves out backups in a repository that the labels no longer name: no restore would take them. */
export function recordedBackups(view: StoreView): RecordedBackup[] {
  const { spec, backup: state } = view.cluster ?? {};
  const ofManagers = {
    backup: state?.last,
    location: swarmSettingsOf(spec).backupRepository?.location,
    isRenewed: state?.startedAtMs !== undefined,
  };
  const ofVolumes = Array.from(view.volumes.all(), (volume) => ({
    volume,
    backup: volume.lastBackup,
    location: volume.lastBackup && settingsOfVolume(view, volume).backupRepository?.location,
    isRenewed: volume.operation?.kind === 'backup',
  }));
  return [ofManagers, ...ofVolumes].flatMap(({ backup, location, ...rest }) =>
    backup && location && (backup.repository === undefined || isAt(backup, location))
      ? { backup, location, repository: backup.repository ?? location, ...rest }
      : [],
  );
}

/**
 * Returns what the record should be. `stored` was listed after the backup was recorded. Retention deletes a backup before its
 * successor is recorded, and restored managers do not know the successor at all, so a newer backup takes its place.
 */
export function correctedBackup(
  recorded: RecordedBackup,
  stored: readonly StoredBackup[],
  access: RepositoryAccess,
): VolumeBackup {
  const {
    isMissing: _missing,
    lacksImages: _images,
    ...backup
  } = withMissingCounted(recorded.backup, stored);
  const isWhole = ({ imagesId }: StoredBackup): boolean =>
    imagesId === undefined || stored.some(({ id }) => id === imagesId);
  const found = stored.find(({ id }) => id === backup.id);
  if (found && isWhole(found)) return backup;
  const newer = stored.findLast(
    (each) => isOfCluster(each, access) && succeeds(each, recorded) && isWhole(each),
  );
  if (newer === undefined) return { ...backup, ...(found ? { lacksImages: true } : { isMissing: true }) };
  if (recorded.isRenewed) return recorded.backup;
  const { id, atMs, sizeBytes = backup.sizeBytes } = newer;
  return { id, atMs, sizeBytes, repository: recorded.repository };
}

function succeeds(stored: StoredBackup, { volume, backup }: RecordedBackup): boolean {
  const isOfSubject = stored.volume?.name === volume?.id && stored.volume?.uid === volume?.data?.stamp.uid;
  return isOfSubject && !stored.holdsImages && stored.atMs > backup.atMs;
}

/** Names the recorded backups that a repository has lost; undefined if it has all. */
export function lossesText(view: StoreView, location: string): string | undefined {
  return lossesTextOf(recordedBackups(view).filter(({ repository }) => repository === location));
}

export function lossesTextOf(
  recorded: readonly Pick<RecordedBackup, 'volume' | 'backup'>[],
): string | undefined {
  const lost = recorded.flatMap(({ volume, backup }) => {
    const owner = volume ? `volume ${volume.id}` : 'the managers';
    const ofLast = `${backup.lacksImages ? 'the images of ' : ''}backup ${backup.id} of ${owner}`;
    return [
      ...(backup.isMissing || backup.lacksImages ? [ofLast] : []),
      ...(lostBefore(backup) > 0 ? [`${lostBefore(backup)} of the older backups of ${owner}`] : []),
    ];
  });
  if (lost.length === 0) return undefined;
  const more = lost.length > NAMED_MAX ? ` and ${lost.length - NAMED_MAX} more` : '';
  return `it no longer has ${lost.slice(0, NAMED_MAX).join(', ')}${more}. "shoal status" says what to do`;
}
