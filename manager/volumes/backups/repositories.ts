import type { Retention } from '#proto/types/settings/backup-types.ts';
import type { RepositoryAccess } from '#proto/types/volumes/assigned.ts';
import type { StoredBackup } from '#proto/types/volumes/backups.ts';
import type { VolumeBackup } from '#proto/types/volumes/volume.ts';

/** What a manager does with repositories; agent/volumes/backup implements it. Errors are worded for users. */
export interface Repositories {
  /** Checks that the repository can be written, and creates it on first use. May call `accessNow` several times. */
  prepare(accessNow: () => RepositoryAccess, signal: AbortSignal): Promise<RepositoryAccess>;
  /** Writes a backup of the managers' state, then deletes those that `keep` does not cover. */
  save(
    access: RepositoryAccess,
    request: {
      readonly source: () => AsyncIterable<Uint8Array>;
      readonly keep: Retention;
      readonly signal: AbortSignal;
    },
  ): Promise<VolumeBackup>;
  /** Returns the backups of all clusters, the oldest first. */
  list(access: RepositoryAccess, signal: AbortSignal): Promise<StoredBackup[]>;
  /** Returns the contents of a backup of the managers' state. */
  readFile(access: RepositoryAccess, id: string, signal: AbortSignal): Promise<readonly Uint8Array[]>;
}
