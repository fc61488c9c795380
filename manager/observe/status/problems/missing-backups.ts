import { projectOfName } from '#proto/types/access/owners.ts';
import type { Problem } from '#proto/types/problem.ts';
import { recordedBackups } from '../../../orchestrator/volumes/missing-backups.ts';
import { type ProblemContext, timeText } from './context.ts';

/** Returns a problem for each last backup that its repository has lost. */
export function missingBackupProblems({ view }: ProblemContext): Problem[] {
  return recordedBackups(view).flatMap(({ volume, backup, repository }): Problem | [] => {
    const { id, atMs, isMissing, lacksImages } = backup;
    if (!isMissing && !lacksImages) return [];
    const cause = `repository ${repository} no longer has ${lacksImages ? 'the images of ' : ''}backup ${id} of ${timeText(atMs)}: check its storage, and who runs "restic forget" there`;
    const fault = { kind: 'backup-damaged', level: 'warning', cause } as const;
    if (volume === undefined)
      return {
        ...fault,
        key: 'missing-backup',
        subject: { type: 'cluster', name: 'cluster' },
        summary: `the last backup of the managers ${lacksImages ? 'lacks its images' : 'is missing'}`,
        next: 'shoal swarm backup',
      };
    return {
      ...fault,
      key: `missing-backup/${volume.id}`,
      subject: { type: 'volume', name: volume.id, project: projectOfName(view, 'volume', volume.id) },
      summary: `volume ${volume.id}: its last backup is missing`,
      next: `shoal volume backup ${volume.id}`,
    };
  });
}
