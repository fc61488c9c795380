import { readFileSync } from 'node:fs';
import { callApi } from '#proto/api/client.ts';
import type { RestoredManagersView } from '#proto/api/managers.ts';
import { invalid } from '#proto/base/errors.ts';
import type { EngineClient } from '../../cli/engine-client.ts';
import { withProgress } from '../../cli/progress/waiting.ts';

/* The managers' backups in a repository. */

export interface RepositoryOpts {
  readonly repository?: string;
  readonly passwordFile?: string;
  readonly keysFile?: string;
  readonly backup?: string;
  readonly dryRun: boolean;
}

/** Has the daemon read a backup of the managers, and restore it unless `dryRun` is set. */
export function restoreFromRepository(
  client: EngineClient,
  { repository, passwordFile, keysFile, backup, dryRun }: RepositoryOpts,
  query: Readonly<Record<string, string>>,
): Promise<RestoredManagersView> {
  if (passwordFile === undefined)
    throw invalid("--repository needs --password-file, a file with the repository's password");
  const body = {
    Repository: repository,
    Password: readFileSync(passwordFile, 'utf8'),
    Keys: keysFile && readFileSync(keysFile, 'utf8'),
    BackupID: backup,
    DryRun: dryRun,
  };
  return withProgress(
    dryRun ? 'reading the backup' : 'restoring the cluster',
    callApi(client, 'POST /shoal/managers-backup/restore', { query, body }),
  );
}
