import type { Retention } from '#proto/types/settings/backup-types.ts';
import type { RepositoryAccess } from '#proto/types/volumes/assigned.ts';
import type { RepositoryFindings } from '#proto/types/volumes/backup-state.ts';
import type { BackupSubject, StoredBackup } from '#proto/types/volumes/backups.ts';
import type { VolumeBackup } from '#proto/types/volumes/volume.ts';

/** What a manager does with repositories; agent/volumes/backup implements it. Errors are worded for users. */
export interface Repositories {
  /** Checks that the repository can be written, and creates it on first use. May call `accessNow` several times. */
  prepare(accessNow: () => RepositoryAccess, signal: AbortSignal): Promise<RepositoryAccess>;
  /** Writes a backup of the managers' state, or of a folder with its images, then deletes those that `keep` does not cover. */
  save(
    access: RepositoryAccess,
    request: {
      readonly of: Pick<BackupSubject, 'holdsImages' | 'imagesId' | 'isInPart'>;
      readonly source: string | (() => AsyncIterable<Uint8Array>);
      readonly keep: Retention;
      readonly signal: AbortSignal;
    },
  ): Promise<VolumeBackup>;
  /** Reads a part of the data back, and repairs what it can. */
  verify(
    access: RepositoryAccess,
    part: Readonly<Record<'number' | 'of', number>>,
    signal: AbortSignal,
  ): Promise<RepositoryFindings>;
  /** Returns the backups of all clusters, the oldest first. */
  list(access: RepositoryAccess, signal: AbortSignal): Promise<StoredBackup[]>;
  /** Returns the contents of a backup of the managers' state. */
  readFile(access: RepositoryAccess, id: string, signal: AbortSignal): Promise<readonly Uint8Array[]>;
}
