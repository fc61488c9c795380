import { readFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { Command } from 'commander';
import { callApi } from '#proto/api/client.ts';
import type { CheckedRepositoryView } from '#proto/api/managers.ts';
import type { VolumeView } from '#proto/api/volumes.ts';
import { invalid } from '#proto/base/errors.ts';
import { volumesPasswordOf } from '#proto/base/volumes-password.ts';
import { checkLines } from '#proto/text/volumes.ts';
import { INHERITED_SETTINGS } from '#proto/types/settings/volume-table.ts';
import { stackOf } from '#proto/types/stacks.ts';
import { parsePassword } from '#proto/types/volumes/keys.ts';
import { clientFor } from '../context.ts';
import type { EngineClient } from '../engine-client.ts';
import { readVolumes } from '../progress/volume-status.ts';
import { NO_DEADLINE, waitUntil } from '../progress/wait.ts';
import { followOperation } from '../volume/follow.ts';
import { backupText } from '../volume/operations.ts';
import { type Client, requestOperation } from '../volume/requests.ts';
import { mapSuccesses } from '../volume/restore.ts';
import { DEFAULTS, type EnableOpts, enable, PASSWORD_FILE } from './enable.ts';
import { backupToRepository } from './managers.ts';
import { addMomentCommands } from './moments.ts';

const ENABLE_HELP = `
The repository is a directory that every node has mounted, sftp:USER@HOST:PATH, rest:https://HOST/PATH or
s3:https://HOST/BUCKET/PATH. It is created unless it exists, and no setting changes unless every node can write to it.
Then all volumes and the managers are backed up. Settings that the swarm has already stay, unless an option names them.`;

/** `shoal backup …`: the backups of the whole cluster. */
export function backupCommand(): Command {
  const backup = new Command('backup').addHelpText(
    'after',
    '\nBind mounts get no backup: put their data into a volume, or save them by other means.',
  );
  backup
    .command('enable <repository>')
    .description('Set up scheduled backups, try the repository from every node, and back everything up')
    .option(
      '--password-file <file>',
      `file with the password (default: the swarm's, else ~/${PASSWORD_FILE}, which is created)`,
    )
    .option(
      '--keys-file <file>',
      "file with the keys of the storage; for sftp, a private key and the server's keys",
    )
    .option('--schedule <cron>', `when backups start, in UTC (default: ${DEFAULTS.schedule})`)
    .option('--keep <counts>', `which backups stay (default: ${DEFAULTS.keep})`)
    .addHelpText('after', ENABLE_HELP)
    .action(async (repository: string, opts: EnableOpts, command: Command) => {
      await enable(clientFor(command), repository, opts);
      await backUpAll(clientFor(command));
    });
  backup
    .command('now')
    .argument('[stack]', 'only the volumes that this stack has created')
    .description('Back up all volumes that services use, and then the managers')
    .action((stack: string | undefined, _opts: object, command: Command) =>
      backUpAll(clientFor(command), stack),
    );
  backup
    .command('verify')
    .description('Read all data of all repositories back now; the exit status is 1 if one is damaged')
    .action((_opts: object, command: Command) => verify(clientFor(command)));
  backup
    .command('volumes-password')
    .description("Print the password with which restic opens the volumes' backups; needs no cluster")
    .option('--password-file <file>', `file with the backup password (default: ~/${PASSWORD_FILE})`)
    .action(({ passwordFile: name = join(homedir(), PASSWORD_FILE) }: EnableOpts) =>
      console.log(volumesPasswordOf(parsePassword({ name, data: readFileSync(name) }))),
    );
  addMomentCommands(backup);
  return backup;
}

/** The managers come last, so that their backup knows those of the volumes. A failure does not end the others. */
async function backUpAll(client: EngineClient, stack?: string): Promise<void> {
  const volumes = (await readVolumes(client))
    .filter(wantsBackups)
    .filter(({ Labels }) => stack === undefined || stackOf(Labels) === stack);
  if (stack !== undefined && volumes.length === 0)
    throw invalid(`no stack named ${stack} has a volume to back up: see "shoal volume ls"`);
  const done = new Set<string>();
  await mapSuccesses(volumes.filter(hasRepository), async ({ Name }) => {
    if (done.has(Name)) return;
    const started = await requestOperation(client, 'backup', Name);
    await mapSuccesses([Name, ...started.Together], async (Volume) => {
      done.add(Volume);
      console.log(backupText(await followOperation(client, 'backup', { ...started, Volume })));
    });
  });
  // Volumes inherit the swarm's repository, so the managers' backup then fails, too, and names the cause once.
  const skipped = volumes.filter((volume) => !hasRepository(volume)).map(({ Name }) => Name);
  if (skipped.length > 0) {
    console.error(`Not backed up: ${skipped.join(', ')}`);
    process.exitCode = 1;
  }
  await backupToRepository(client);
}

function hasRepository({ Settings }: VolumeView): boolean {
  return Settings[INHERITED_SETTINGS.backupRepository.label] !== undefined;
}

function wantsBackups({ Users, State, Settings }: VolumeView): boolean {
  return (
    Users.some(({ Bound }) => Bound) &&
    State !== 'new' &&
    Settings[INHERITED_SETTINGS.backupSchedule.label] !== 'never'
  );
}

async function verify(client: EngineClient): Promise<void> {
  await callApi(client, 'POST /shoal/repositories/verify');
  const repositories = await untilChecked(client);
  for (const repository of repositories) console.log(checkLines(repository, Date.now()).join('\n'));
  if (repositories.some(({ Damage, Error: error }) => (Damage ?? error) !== undefined)) process.exitCode = 1;
}

async function untilChecked(client: Client): Promise<readonly CheckedRepositoryView[]> {
  return await waitUntil({ see: 'shoal status', deadlineMs: NO_DEADLINE }, async ({ reader }) => {
    const result = await callApi(reader(client), 'GET /shoal/repositories');
    return result.some(({ Requested }) => Requested) ? { waiting: ['reading the repositories'] } : { result };
  });
}
