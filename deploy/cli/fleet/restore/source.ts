import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { callApi } from '#proto/api/client.ts';
import type { RaftView, RepositoryJson } from '#proto/api/managers.ts';
import { invalid, refused } from '#proto/base/errors.ts';
import { maybeParseJson } from '#proto/base/json.ts';
import { REPOSITORY } from '#proto/types/settings/backup-types.ts';
import { PASSWORD_FILE } from '../../backup/enable.ts';
import { chooseLine, readAccess } from '../../backup/repository.ts';
import type { Server } from '../../connection/server.ts';
import { clientAt } from '../../context.ts';
import { currentLogin } from '../../current-login.ts';
import { withProgress } from '../../progress/waiting.ts';
import { type Restoration, whyNotLost } from './decisions.ts';

/* What is restored: the backup in its repository, and the record by which a second run continues. */

export interface SourceOpts {
  readonly passwordFile?: string;
  readonly keysFile?: string;
  readonly backup?: string;
  readonly trial: boolean;
}

const RECORD = '/var/cache/shoal/restore.json';
const LOGIN_MS_MAX = 15_000;

/** Password and keys reach the daemon only in the body of a request. */
export function accessOf(
  repository: string,
  { passwordFile = join(homedir(), PASSWORD_FILE), keysFile }: Pick<SourceOpts, 'passwordFile' | 'keysFile'>,
): RepositoryJson {
  const parsed = REPOSITORY.parse(repository);
  if (parsed === undefined) throw invalid(`invalid --restore: expected ${REPOSITORY.expected}`);
  if (!existsSync(passwordFile))
    throw invalid(
      `${passwordFile} does not exist: name the file with the repository's password by --password-file`,
    );
  if (keysFile !== undefined && !existsSync(keysFile))
    throw invalid(`invalid --keys-file ${keysFile}: no such file`);
  return readAccess(parsed.location, passwordFile, keysFile);
}

/** Has a server read the backup. Throws if it cannot, or if the cluster is not lost. `chosen` is the backup that the user has named. */
export async function surveySource(
  { client }: Server,
  access: RepositoryJson,
  { backup, trial }: SourceOpts,
): Promise<{ restoration: Restoration; chosen: string | undefined }> {
  const chosen = backup ?? (await chooseLine(client, access));
  const body = { ...access, BackupID: chosen, DryRun: true, Survey: true };
  const [{ BackupID, Header, Survey }, loggedIn] = await withProgress(
    'reading the backup, and looking for its cluster',
    Promise.all([
      callApi(client, 'POST /shoal/managers-backup/restore', { body }),
      trial ? undefined : clusterOfLogin().catch(() => undefined),
    ]),
  );
  if (Survey === undefined)
    throw refused('its release of Shoal cannot restore a whole cluster: omit --package');
  const { ClusterID, CreatedAt } = Header;
  const restoration = { ...Survey, Repository: access.Repository ?? '', BackupID, ClusterID, CreatedAt };
  const objection = trial ? undefined : whyNotLost(restoration, loggedIn);
  if (objection !== undefined) throw refused(objection);
  return { restoration, chosen };
}

async function clusterOfLogin(): Promise<RaftView | undefined> {
  const login = currentLogin();
  if (login === undefined) return undefined;
  return await callApi(clientAt(login), 'GET /shoal/raft', { signal: AbortSignal.timeout(LOGIN_MS_MAX) });
}

export async function writeRecord(server: Server, restoration: Restoration): Promise<void> {
  const input = JSON.stringify(restoration);
  // A client that is killed ends the input early.
  const script = `
    mkdir -p /var/cache/shoal
    umask 077
    cat >${RECORD}.new
    [ "$(wc -c <${RECORD}.new)" -eq "$1" ]
    sync ${RECORD}.new
    mv ${RECORD}.new ${RECORD}`;
  await server.run(script, { input, args: [String(Buffer.byteLength(input))] });
}

export async function readRecord(server: Server): Promise<Restoration | undefined> {
  return maybeParseJson(await server.run(`[ ! -e ${RECORD} ] || cat ${RECORD}`)) as Restoration | undefined;
}
