import type { VolumeView } from '#proto/api/volumes.ts';
import type { State } from '../tones.ts';

export interface BackupFault {
  readonly state: State;
  readonly message: string;
}

/** Returns the failures that put a volume's backups in doubt. */
export function backupFaultsOf({ Outcomes, RepositoryCheck }: VolumeView): BackupFault[] {
  const faults = [
    ['backup failed', 'The last backup has failed', Outcomes.find(({ Kind }) => Kind === 'backup')?.Error],
    ['check failed', 'The last check of its repository has failed', RepositoryCheck?.Error],
    ['repository damaged', 'Its repository is damaged', RepositoryCheck?.Damage],
  ] as const;
  return faults.flatMap(([text, what, cause]): BackupFault | [] =>
    cause === undefined ? [] : { state: { tone: 'error', text }, message: `${what}: ${cause}` },
  );
}
