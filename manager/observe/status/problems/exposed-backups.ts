import type { Problem } from '#proto/types/problem.ts';
import { exposedBackups } from '../../../orchestrator/volumes/exposed-backups.ts';
import type { ProblemContext } from './context.ts';

/** Returns a problem for each repository through which workers get the password of the managers' backups. */
export function exposedBackupProblems({ view }: ProblemContext): Problem[] {
  return Array.from(
    Map.groupBy(exposedBackups(view), ({ location }) => location),
    ([location, [first]]) => {
      const remedy = first?.volume
        ? `. Give the swarm a new repository and a new password. To keep this repository, first name the present password in the label shoal.backup.password-secret of volume ${first.volume.id}`
        : ', which opens all secrets and the root key. Choose a new repository and a new password';
      return {
        ...{ key: `backup-exposed/${location}`, kind: 'backup-exposed', level: 'warning' },
        subject: { type: 'cluster', name: 'cluster' },
        summary: "workers know the password of the managers' backups",
        cause: `repository ${location} is from a release before 0.7.0, so workers use it with the swarm's password${remedy}`,
        next: 'shoal backup enable NEW_REPOSITORY --password-file NEW_FILE',
      };
    },
  );
}
