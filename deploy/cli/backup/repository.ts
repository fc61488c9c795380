import { callApi } from '#proto/api/client.ts';
import type { RepositoryJson, RestoredManagersView } from '#proto/api/managers.ts';
import { invalid } from '#proto/base/errors.ts';
import { askLine } from '../confirm.ts';
import type { EngineClient } from '../engine-client.ts';
import { withProgress } from '../progress/waiting.ts';
import { readTextFile } from '../text-file.ts';

/* The managers' backups in a repository. */

export interface RepositoryOpts {
  readonly repository?: string;
  readonly passwordFile?: string;
  readonly keysFile?: string;
  readonly backup?: string;
  readonly dryRun: boolean;
}

/** Has the daemon read a backup of the managers, and restore it unless `dryRun` is set. */
export async function restoreFromRepository(
  client: EngineClient,
  { repository = '', passwordFile, keysFile, backup, dryRun }: RepositoryOpts,
  query: Readonly<Record<string, string>>,
): Promise<RestoredManagersView> {
  if (passwordFile === undefined)
    throw invalid("--repository needs --password-file, a file with the repository's password");
  const given = readAccess(repository, passwordFile, keysFile);
  const body = { ...given, BackupID: backup ?? (await chooseLine(client, given)), DryRun: dryRun };
  return await withProgress(
    dryRun ? 'reading the backup' : 'restoring the cluster',
    callApi(client, 'POST /shoal/managers-backup/restore', { query, body }),
  );
}

export function readAccess(repository: string, passwordFile: string, keysFile?: string): RepositoryJson {
  return {
    Repository: repository,
    Password: readTextFile(passwordFile),
    ...(keysFile && { Keys: readTextFile(keysFile) }),
  };
}

/** Returns the backup that the user chooses at a terminal. Without one the daemon decides, and refuses at a fork. */
export async function chooseLine(client: EngineClient, body: RepositoryJson): Promise<string | undefined> {
  if (!process.stdin.isTTY) return undefined;
  const lines = await withProgress(
    'reading the repository',
    callApi(client, 'POST /shoal/managers-backup/lines', { body }),
  );
  if (lines.length < 2) return undefined;
  console.log(`The repository has ${lines.length} lines of backups:`);
  for (const [at, { Description }] of lines.entries()) console.log(`  (${at + 1}) ${Description}`);
  const answer = await askLine('Which one is the real cluster? Type its number: ');
  const chosen = lines.find(({ BackupID }, at) => answer === String(at + 1) || answer === BackupID);
  if (chosen !== undefined) return chosen.BackupID;
  throw invalid(`expected a number from 1 to ${lines.length}, found "${answer}": nothing was restored`);
}
