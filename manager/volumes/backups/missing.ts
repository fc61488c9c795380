import { sameValue } from '#proto/types/same-value.ts';
import type { RepositoryAccess } from '#proto/types/volumes/assigned.ts';
import type { VolumeBackup } from '#proto/types/volumes/backup-state.ts';
import { withBackupState } from '../../control/backup-state.ts';
import {
  correctedBackup,
  type RecordedBackup,
  recordedBackups,
} from '../../orchestrator/volumes/missing-backups.ts';
import { put } from '../../orchestrator/volumes/operations/operation.ts';
import { retryOutOfSequence } from '../../store/retry.ts';
import type { Store } from '../../store/view.ts';
import type { Repositories } from './repositories.ts';

interface Modules {
  readonly store: Pick<Store, 'view' | 'update'>;
  readonly repositories: Pick<Repositories, 'list'>;
}

interface Correction extends RecordedBackup {
  readonly corrected: VolumeBackup;
}

/** Marks the recorded backups that a repository has lost, and unmarks those that are back. Throws if it cannot be listed. */
export async function markMissingBackups(
  access: RepositoryAccess,
  modules: Modules,
  signal: AbortSignal,
): Promise<void> {
  // A listing takes no lock, so it can miss both a backup that is deleted meanwhile and its successor. The next has the successor.
  const first = await findCorrections(access, modules, signal);
  if (first.length === 0) return;
  for (const correction of await findCorrections(access, modules, signal))
    if (first.some(({ backup }) => backup.id === correction.backup.id))
      await retryOutOfSequence(() => record(correction, modules));
}

async function findCorrections(
  access: RepositoryAccess,
  { store, repositories }: Modules,
  signal: AbortSignal,
): Promise<Correction[]> {
  const earlier = new Set(recordedBackups(store.view()).map(({ backup }) => backup.id));
  // A repository that is not found may only be unmounted. With `hasBackups` that is an error, and no empty list.
  const stored = await repositories.list({ ...access, hasBackups: true }, signal);
  return recordedBackups(store.view())
    .filter(({ repository, backup }) => repository === access.repository && earlier.has(backup.id))
    .map((recorded) => ({ ...recorded, corrected: correctedBackup(recorded, stored, access) }))
    .filter(({ backup, corrected }) => !sameValue(backup, corrected));
}

/** A backup that was recorded meanwhile stays. */
async function record({ volume, backup, corrected }: Correction, { store }: Modules): Promise<void> {
  const { cluster, volumes } = store.view();
  const row = volume && volumes.get(volume.id);
  if (row?.lastBackup?.id === backup.id)
    await store.update({
      expects: [{ table: 'volume', id: row.id, version: row.version }],
      changes: [put({ ...row, lastBackup: corrected })],
    });
  if (volume === undefined && cluster?.backup?.last?.id === backup.id)
    await store.update(withBackupState(cluster, { backup: { ...cluster.backup, last: corrected } }));
}
