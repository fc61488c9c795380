import { randomBytes } from 'node:crypto';
import { existsSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { callApi } from '#proto/api/client.ts';
import type { TriedRepositoryView } from '#proto/api/managers.ts';
import type { BodyOf } from '#proto/api/routes.ts';
import { invalid, refused } from '#proto/base/errors.ts';
import type { Setting } from '#proto/types/settings/setting.ts';
import { INHERITED_SETTINGS } from '#proto/types/settings/volume-table.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import type { EngineClient } from '../engine-client.ts';
import { withProgress } from '../progress/waiting.ts';
import { readTextFile } from '../text-file.ts';

export interface EnableOpts {
  readonly passwordFile?: string;
  readonly keysFile?: string;
  readonly schedule?: string;
  readonly keep?: string;
}

export const PASSWORD_FILE = 'shoal-backup-password';
export const DEFAULTS = { schedule: '@daily', keep: 'last=3,daily=7,weekly=4,monthly=12' };

const { backupRepository, backupPasswordSecret, backupKeysSecret, backupSchedule, backupKeep, backupMode } =
  INHERITED_SETTINGS;

/** Tries a repository from every node, and then makes it that of the swarm. It may be repeated. */
export async function enable(client: EngineClient, repository: string, opts: EnableOpts): Promise<void> {
  const chosen = {
    [backupRepository.label]: repository,
    ...(opts.schedule !== undefined && { [backupSchedule.label]: opts.schedule }),
    ...(opts.keep !== undefined && { [backupKeep.label]: opts.keep }),
  };
  checkValue('repository', repository, backupRepository);
  checkValue('--keep', opts.keep, backupKeep);
  const { Labels: before = {} } = (await callApi(client, 'GET /swarm')).Spec;
  const Keys = opts.keysFile && readTextFile(opts.keysFile);
  const passwordFile =
    opts.passwordFile ?? (before[backupPasswordSecret.label] ? undefined : ownPasswordFile(PASSWORD_FILE));
  const Password = passwordFile && readTextFile(passwordFile);
  const tried = await tryOut(client, {
    Repository: repository,
    ...(Password !== undefined && { Password }),
    ...(Keys !== undefined && { Keys }),
  });
  const secrets = {
    ...(Password &&
      !tried.HasPassword && {
        [backupPasswordSecret.label]: await createSecret(client, 'backup-password', Password),
      }),
    ...(Keys &&
      !tried.HasKeys && { [backupKeysSecret.label]: await createSecret(client, 'backup-keys', Keys) }),
  };
  const labels = await setLabels(client, { ...chosen, ...secrets }).catch(async (error: unknown) => {
    for (const id of Object.values(secrets))
      await callApi(client, 'DELETE /secrets/{id}', { id }).catch(() => undefined);
    throw error;
  });
  console.log(
    `Backups go to ${tried.Repository}; schedule: ${labels[backupSchedule.label]}; kept: ${labels[backupKeep.label]}.`,
  );
  if (passwordFile)
    console.log(`Keep a copy of ${passwordFile} outside the cluster: nothing can be restored without it.`);
}

function checkValue(name: string, value: string | undefined, { type }: Setting): void {
  if (value !== undefined && type.parse(value) === undefined)
    throw invalid(`invalid ${name} "${value}": expected ${type.expected}`);
}

/** Returns a file in the home directory, which gets a new password unless it exists. Call it before anything is encrypted. */
export function ownPasswordFile(name: string): string {
  const file = join(homedir(), name);
  if (existsSync(file)) return file;
  writeFileSync(file, `${randomBytes(32).toString('base64url')}\n`, { mode: 0o600, flag: 'wx', flush: true });
  console.log(`A new password is in ${file}.`);
  return file;
}

async function tryOut(
  client: EngineClient,
  body: BodyOf<'POST /shoal/repositories/try'>,
): Promise<TriedRepositoryView> {
  const tried = await withProgress(
    'trying the repository from every node',
    callApi(client, 'POST /shoal/repositories/try', { body }),
  );
  const failures = tried.Nodes.flatMap(({ Name, Error: error }) =>
    error === undefined ? [] : `node ${Name}: ${error}`,
  );
  if (failures.length > 0) throw refused(`${failures.join('\n')}\nNo setting was changed`);
  for (const { Name, Skipped } of tried.Nodes)
    if (Skipped) console.error(`WARNING: node ${Name} was not tried, because ${Skipped}`);
  const count = tried.Nodes.filter(({ Skipped }) => !Skipped).length;
  console.log(`${count === 1 ? '1 node' : `${count} nodes`} can write to the repository.`);
  return tried;
}

/** Returns the secret's name. An earlier one stays, because a volume's label or an earlier repository may need it. */
async function createSecret(client: EngineClient, stem: string, text: string): Promise<string> {
  const taken = new Set((await callApi(client, 'GET /secrets')).map(({ Spec }) => Spec.Name));
  let Name = stem;
  for (let number = 2; taken.has(Name); number++) Name = `${stem}-${number}`;
  await callApi(client, 'POST /secrets/create', {
    body: { Name, Data: Buffer.from(text).toString('base64') },
  });
  return Name;
}

async function setLabels(client: EngineClient, chosen: LabelMap): Promise<LabelMap> {
  const { Version, Spec } = await callApi(client, 'GET /swarm');
  const isNew = Spec.Labels?.[backupRepository.label] === undefined;
  const Labels = {
    [backupSchedule.label]: DEFAULTS.schedule,
    // Without this label, a swarm that has backups keeps all of them.
    [backupKeep.label]: isNew ? DEFAULTS.keep : 'all',
    // A swarm that has backups keeps their mode.
    ...(isNew && { [backupMode.label]: 'pause' }),
    ...Spec.Labels,
    ...chosen,
  };
  await callApi(client, 'POST /swarm/update', {
    query: { version: Version.Index },
    body: { ...Spec, Labels },
  });
  return Labels;
}
