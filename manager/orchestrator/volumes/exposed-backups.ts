import { usesSwarmsPassword } from '#proto/types/volumes/repository.ts';
import type { StoreView } from '../../store/view.ts';
import { type RecordedBackup, recordedBackups } from './missing-backups.ts';

/** Returns the last backups in undivided repositories that use the swarm's password, the managers' first. Workers know that password. */
export function exposedBackups(view: StoreView): RecordedBackup[] {
  return recordedBackups(view).filter(
    ({ volume, repository, location }) => repository === location && usesSwarmsPassword(view, volume?.labels),
  );
}
