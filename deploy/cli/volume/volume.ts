import { Command, Option } from 'commander';
import { callApi } from '#proto/api/client.ts';
import { invalid, refused } from '#proto/base/errors.ts';
import { checkLines, isGone, isLost } from '#proto/text/volumes.ts';
import { type AcceptOpts, acceptOption, yesOption } from '../confirm.ts';
import { clientFor, runForEachName } from '../context.ts';
import { addList, type ListOpts, printList } from '../list.ts';
import { printJson } from '../output.ts';
import { printable } from '../printable.ts';
import { unlessNotFound } from '../progress/retry.ts';
import { readVolumes } from '../progress/volume-status.ts';
import { DONE, waitUntil } from '../progress/wait.ts';
import { withProgress } from '../progress/waiting.ts';
import { ageOf, statusText, VOLUME_HEADINGS, volumeRow } from '../volume-text.ts';
import type { FailoverOpts } from './failover.ts';
import { acknowledge, lossOption } from './losses.ts';
import type { RemoveOpts } from './operations.ts';
import { type Client, readBackups, readVolume } from './requests.ts';
import type { RestoreOpts } from './restore.ts';
import { atOption, undoOption } from './restore-options.ts';

const WAITS = `
The command waits, and exits with 0 when the operation has succeeded and the volume's services run. If it is
interrupted, the operation continues: "shoal volume cancel" ends it.`;

/** `shoal volume …`: the volumes of the whole cluster. */
export function volumeCommand(): Command {
  const volume = new Command('volume');
  addReads(volume);
  addMove(volume);
  addBackups(volume);
  addFailover(volume);
  addRestore(volume);
  addAcknowledge(volume);
  addDeletions(volume);
  return volume;
}

function operations(): Promise<typeof import('./operations.ts')> {
  return import('./operations.ts');
}

function addReads(volume: Command): void {
  addList(volume, 'ls', 'names')
    .description('List volumes, with their node, users, last backup, other copies and standby copy')
    .action((opts: ListOpts, command: Command) => listVolumes(clientFor(command), opts));
  volume
    .command('inspect <volume...>')
    .description('Show volumes as JSON')
    .action(async (names: string[], _opts: object, command: Command) => {
      printJson(await Promise.all(names.map((name) => readVolume(clientFor(command), name))));
    });
}

function addMove(volume: Command): void {
  volume
    .command('move <volume> [node]')
    .description('Move a volume and its tasks to another node; without a node, the managers choose one')
    .option('--rate <bytes>', 'copy at most this much per second while the tasks run, such as 50M')
    .addOption(forceOption())
    .addOption(detachOption())
    .addHelpText('after', WAITS)
    .action(
      async (
        name: string,
        node: string | undefined,
        opts: { rate?: string; detach: boolean },
        command: Command,
      ) => (await operations()).move(clientFor(command), name, { ...opts, node }),
    );
  volume
    .command('merge <volume>')
    .description('Join the directories that several nodes have of a volume; no file is replaced or deleted')
    .action((name: string, _opts: object, command: Command) => merge(clientFor(command), name));
  volume
    .command('cancel <volume>')
    .description('End the move, backup or restore of a volume; its data stays where it is')
    .action(async (name: string, _opts: object, command: Command) =>
      (await operations()).cancel(clientFor(command), name),
    );
}

function addBackups(volume: Command): void {
  volume
    .command('backup <volume>')
    .description('Write a backup of a volume to its repository now')
    .addOption(forceOption())
    .addOption(detachOption())
    .addHelpText('after', WAITS)
    .action(async (name: string, opts: { detach: boolean }, command: Command) =>
      (await operations()).backUp(clientFor(command), name, opts),
    );
  addList(volume, 'backups <volume>', 'ids')
    .description('List the backups of a volume, the oldest first')
    .action((name: string, opts: ListOpts, command: Command) => listBackups(clientFor(command), name, opts));
}

function addFailover(volume: Command): void {
  volume
    .command('failover [volume]')
    .description('Continue a lost volume from its standby copy')
    .addOption(
      new Option(
        '--lost',
        'continue every lost volume from its standby copy, or else from its last backup',
      ).conflicts('detach'),
    )
    .option('-f, --force', 'even if newer data may still be on a running node', false)
    .addOption(acceptOption())
    .addOption(yesOption())
    .addOption(detachOption())
    .addHelpText('after', WAITS)
    .action(async (name: string | undefined, opts: FailoverOpts & { lost?: true }, command: Command) => {
      requireOneOrLost(name, opts);
      const { failOver, failOverLost } = await import('./failover.ts');
      return name === undefined
        ? failOverLost(clientFor(command), opts)
        : failOver(clientFor(command), name, opts);
    });
  volume
    .command('keep <volume>')
    .description('Continue with the older data of a server that has returned from a snapshot')
    .addOption(acceptOption())
    .addOption(yesOption())
    .action(async (name: string, opts: AcceptOpts, command: Command) =>
      (await import('./keep.ts')).keep(clientFor(command), name, opts),
    );
}

function requireOneOrLost(name: string | undefined, { lost }: { readonly lost?: true }): void {
  if ((name === undefined) !== (lost === true))
    throw invalid('name one volume, or use --lost without a name');
}

function addRestore(volume: Command): void {
  volume
    .command('restore [volumes...]')
    .description(
      'Replace the data of volumes by a backup, with the volumes that were saved in the same pause',
    )
    .addOption(atOption().conflicts('backup'))
    .option('--alone', 'leave the other volumes of that pause as they are')
    .addOption(undoOption().conflicts(['backup', 'as', 'node', 'lost']))
    .addOption(
      new Option(
        '--from-aside',
        'take the old data that a failover has left on its node, with the lost writes',
      ).conflicts(['at', 'backup', 'undo', 'node', 'lost']),
    )
    .addOption(lossOption('with --from-aside: one of several losses, as "shoal status" names it'))
    .option('--dry-run', 'only show the plan')
    .option('--backup <id>', 'one that "shoal volume backups" lists (default: the newest)')
    .addOption(nodeOption())
    .option('--as <name>', 'restore into a new volume with this name, and change nothing else')
    .addOption(
      new Option('--lost', 'restore every volume whose node is down or whose directory is missing').conflicts(
        ['backup', 'as', 'detach'],
      ),
    )
    .addOption(yesOption())
    .addOption(acceptOption())
    .addOption(detachOption())
    .addHelpText('after', WAITS)
    .action(async (names: string[], opts: RestoreOpts & { lost?: true }, command: Command) => {
      requireOneOrLost(names[0], opts);
      if (opts.as !== undefined && names.length > 1) throw invalid('--as takes one volume');
      if (opts.fromAside && names.length > 1)
        throw invalid('--from-aside takes one volume, and adds those that were lost with it');
      if (opts.loss !== undefined && !opts.fromAside) throw invalid('--loss needs --from-aside');
      const { restore, restoreLost } = await import('./restore.ts');
      return opts.lost
        ? restoreLost(clientFor(command), opts)
        : restore(clientFor(command), { Volumes: names }, opts);
    });
}

function addAcknowledge(volume: Command): void {
  volume
    .command('acknowledge <volume...>')
    .description(
      'End the problem and the alert about lost writes; the old data stays, and may then be removed',
    )
    .addOption(lossOption('only this loss, as "shoal status" names it (default: all)'))
    .action(async (names: string[], opts: { loss?: number }, command: Command) => {
      const { mapSuccesses } = await import('./restore.ts');
      await mapSuccesses(names, (name) => acknowledge(clientFor(command), name, opts));
    });
}

function addDeletions(volume: Command): void {
  volume
    .command('reset <volume>')
    .description('Start the tasks of a volume on an empty one, for example after its node is lost')
    .addOption(nodeOption())
    .addOption(yesOption())
    .addOption(detachOption())
    .addHelpText('after', WAITS)
    .action(async (name: string, opts: { node?: string; yes: boolean; detach: boolean }, command: Command) =>
      (await operations()).reset(clientFor(command), name, opts),
    );
  volume
    .command('rm <volume...>')
    .description('Delete volumes that no service names, with their data; backups stay')
    .option('-f, --force', 'even if the node with the data is down', false)
    .option(
      '--node <node>',
      'delete only the stray copy and the directories set aside on this node, never the data',
    )
    .addOption(yesOption())
    .action((names: string[], opts: RemoveOpts, command: Command) =>
      runForEachName(names, async (name) => (await operations()).remove(clientFor(command), name, opts)),
    );
}

function forceOption(): Option {
  return new Option('-f, --force', 'stop the task even while other replicas of its service are down').default(
    false,
  );
}

function detachOption(): Option {
  return new Option('-d, --detach', 'do not wait for the result').default(false);
}

function nodeOption(): Option {
  return new Option(
    '--node <node>',
    'the node that gets the volume (default: its own if that is up, else one that fits)',
  );
}

async function listVolumes(client: Client, opts: ListOpts): Promise<void> {
  const volumes = (await readVolumes(client)).filter((volume) => !isGone(volume));
  printList(opts, volumes, {
    headings: VOLUME_HEADINGS,
    row: (volume) => volumeRow(volume, Date.now()),
    key: ({ Name }) => Name,
  });
  if (opts.quiet) return;
  for (const volume of volumes.filter(isLost)) console.error(`WARNING: ${statusText(volume)}`);
  for (const { Name, Standby } of volumes)
    if (Standby?.Error) console.error(`WARNING: volume ${Name} gets no new standby copy: ${Standby.Error}`);
}

async function listBackups(client: Client, name: string, opts: ListOpts): Promise<void> {
  printList(opts, await readBackups(client, name), {
    headings: ['ID', 'CREATED', 'AGE', 'GENERATION', 'OF', 'FILES'],
    row: ({ ID, At, Generation, Origin, OtherLine, Live }) => [
      ID,
      At.replace(/\.\d+/, ''),
      ageOf(At, Date.now()),
      String(Generation),
      OtherLine ? `other line (${OtherLine})` : Origin,
      Live ? 'read live' : '',
    ],
    key: ({ ID }) => ID,
  });
  const check = opts.quiet ? undefined : (await unlessNotFound(readVolume(client, name)))?.RepositoryCheck;
  for (const line of check ? checkLines(check, Date.now()) : []) console.error(line);
}

const REPORT_MS_MAX = 30_000;

async function merge(client: Client, name: string): Promise<void> {
  const { Node, Merged } = await withProgress(
    `volume ${name}: merging its directories`,
    callApi(client, 'POST /shoal/volumes/{name}/merge', { name }),
  );
  await untilReported(client, name, Node);
  for (const { Node: source, Conflicts, Examples } of Merged) {
    console.log(
      `The files of ${source} are now on ${Node}. To delete its former directory: shoal volume rm --node ${source} ${name}`,
    );
    if (Conflicts > 0)
      console.error(
        `WARNING: ${Conflicts} of them differ from those on ${Node}, and are only in that directory: ${printable(Examples.join(', '))}`,
      );
  }
  console.log('"shoal deploy" starts the services again.');
}

/** Tasks that start before the managers know that the other directories are gone could be spread again. */
async function untilReported(client: Client, name: string, target: string): Promise<void> {
  const atDeadline = (): never => {
    throw refused(
      `volume ${name} is merged, but other nodes still report a directory: see "shoal volume ls" before you deploy`,
    );
  };
  await waitUntil({ see: 'shoal volume ls', deadlineMs: REPORT_MS_MAX, atDeadline }, async ({ reader }) => {
    const { Copies } = await readVolume(reader(client), name);
    if (Copies.every(({ Kind, Node }) => Kind === 'aside' || Node === target)) return DONE;
    return { waiting: [`volume ${name}: waiting for the reports of the other nodes`] };
  });
}
