import { readFileSync } from 'node:fs';
import { ApiError, callApi } from '#proto/api/client.ts';
import type { ManagersBackupView, RestoredManagersView } from '#proto/api/managers.ts';
import { systemClock } from '#proto/base/clock.ts';
import { invalid, refused, ShoalError } from '#proto/base/errors.ts';
import type { EngineClient } from '../../cli/engine-client.ts';
import { withProgress } from '../../cli/progress/waiting.ts';

/* The managers' backups in a repository. */

const POLL_MS = 300;

/** Has the leader write the managers' state to the swarm's repository, and waits for the result. */
export async function backupToRepository(client: EngineClient): Promise<void> {
  // A backup that is running already may lack the latest changes.
  while (!(await start(client))) await withProgress('waiting for an earlier backup', untilEnded(client));
  const {
    Repository,
    LastID,
    Warning,
    Error: error,
  } = await withProgress('backing up the managers', untilEnded(client));
  if (error !== undefined) throw refused(`the managers were not backed up: ${error}`);
  console.log(`Backup ${LastID} of the managers is in ${Repository}.`);
  if (Warning !== undefined) console.error(`Warning: ${Warning}`);
}

/** Returns false if a backup is running. */
async function start(client: EngineClient): Promise<boolean> {
  try {
    await callApi(client, 'POST /shoal/managers-backup');
    return true;
  } catch (error) {
    if (error instanceof ApiError && error.status === 409) return false;
    throw error;
  }
}

async function untilEnded(client: EngineClient): Promise<ManagersBackupView> {
  for (;;) {
    await systemClock.sleep(POLL_MS);
    const state = await callApi(client, 'GET /shoal/managers-backup');
    if (state === null)
      throw new ShoalError('NOT_FOUND', "the swarm's label shoal.backup.repository was removed meanwhile");
    if (!state.Running) return state;
  }
}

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
