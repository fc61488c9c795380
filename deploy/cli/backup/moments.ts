import type { Command } from 'commander';
import { ApiError, callApi } from '#proto/api/client.ts';
import type { MomentView, RangeView } from '#proto/api/restores.ts';
import { invalid } from '#proto/base/errors.ts';
import { INHERITED_SETTINGS } from '#proto/types/settings/volume-table.ts';
import { STACK_LABEL, stackOf } from '#proto/types/stacks.ts';
import { acceptOption, yesOption } from '../confirm.ts';
import { clientFor } from '../context.ts';
import { addList, type ListOpts, printList } from '../list.ts';
import { readVolumes } from '../progress/volume-status.ts';
import { withProgress } from '../progress/waiting.ts';
import { withProjectOptions } from '../stack/project-options.ts';
import { stackFor } from '../stack/project-stack.ts';
import type { Client } from '../volume/requests.ts';
import type { RestoreOpts } from '../volume/restore.ts';
import { mapSuccesses, restore } from '../volume/restore.ts';
import { atOption, undoOption } from '../volume/restore-options.ts';
import { ageOf } from '../volume-text.ts';
import { addTestCommand, restoreBeside, testLines } from './restore-test.ts';

/** Adds `shoal backup ls`, `restore` and `test`. */
export function addMomentCommands(backup: Command): void {
  addList(backup, 'ls [stack]', 'times')
    .description('List the moments to which a stack can be restored; without a name, those of all stacks')
    .action((stack: string | undefined, opts: ListOpts, command: Command) =>
      list(clientFor(command), stack, opts),
    );
  withProjectOptions(backup.command('restore'))
    .argument('[stack]', 'by default that of the Compose project in this directory')
    .description('Replace the data of all volumes of a stack by their backups of one moment')
    .addOption(atOption())
    .addOption(undoOption().conflicts('as'))
    .option('--as <stack>', 'start an isolated copy with this name beside the stack, and change nothing else')
    .option('--dry-run', 'only show the plan')
    .addOption(yesOption())
    .addOption(acceptOption())
    .option('-d, --detach', 'do not wait for the end', false)
    .action(async (stack: string | undefined, opts: RestoreOpts, command: Command) =>
      restoreStack(clientFor(command), await stackFor(command, stack), opts),
    );
  addTestCommand(backup);
}

/** The stack is tried first, because a removed stack can have backups and the name of a volume. */
async function restoreStack(client: Client, Stack: string, opts: RestoreOpts): Promise<void> {
  try {
    const { as } = opts;
    await (as === undefined
      ? restore(client, { Stack }, opts)
      : restoreBeside(client, Stack, { ...opts, as }));
  } catch (error) {
    if (error instanceof ApiError && error.status === 404) await refuseVolumeName(client, Stack);
    throw error;
  }
}

async function refuseVolumeName(client: Client, name: string): Promise<void> {
  const volumes = await readVolumes(client);
  if (volumes.some(({ Labels }) => stackOf(Labels) === name)) return;
  const commands = volumes
    .filter(({ Name, Labels }) => Name === name || Name === `${stackOf(Labels)}_${name}`)
    .map(({ Name }) => `"shoal volume restore ${Name}"`);
  if (commands.length > 0)
    throw invalid(`expected a stack, but ${name} is a volume: restore it with ${commands.join(' or ')}`);
}

async function list(client: Client, stack: string | undefined, opts: ListOpts): Promise<void> {
  const stacks = await mapSuccesses(
    stack === undefined ? await stacksWithBackups(client) : [stack],
    async (name) => {
      const RestoreTest = await callApi(client, 'GET /shoal/stacks/{name}/restore-test', { name });
      const reply = callApi(client, 'GET /shoal/stacks/{name}/backups', { name });
      return {
        Stack: name,
        ...(await withProgress(`stack ${name}: reading its backups`, reply)),
        RestoreTest,
      };
    },
  );
  const moments = stacks.flatMap(({ Stack, Moments }) => Moments.map((each) => ({ Stack, ...each })));
  printList(opts, moments, {
    headings: ['STACK', 'MOMENT', 'AGE', 'VOLUMES', 'WITHOUT BACKUP'],
    row: (each) => [each.Stack, ...momentRow(each, Date.now())],
    key: ({ At }) => At.replace(/\.\d+/, ''),
    json: stacks,
  });
  if (opts.json || opts.quiet) return;
  const ranges = stacks.flatMap(({ Ranges = [] }) => Ranges.map(rangeText));
  if (ranges.length > 0) console.log(['', ...ranges].join('\n'));
  for (const { Stack, Moments, RestoreTest } of stacks)
    if (Moments.length > 0 || RestoreTest.Last)
      console.log(['', ...testLines(Stack, RestoreTest, Date.now())].join('\n'));
  for (const { Stack, Moments } of stacks)
    if (Moments.length === 0)
      console.error(`Stack ${Stack} has no backup: check its name, or run "shoal backup now".`);
}

async function stacksWithBackups(client: Client): Promise<string[]> {
  const { backupRepository, backupSchedule } = INHERITED_SETTINGS;
  const volumes = (await readVolumes(client))
    .filter(({ Followed, Settings }) => Followed && Settings[backupRepository.label])
    .filter(({ LastBackup, Labels }) => LastBackup || Labels[backupSchedule.label] !== 'never');
  return [...new Set(volumes.flatMap(({ Labels }) => Labels[STACK_LABEL] ?? []))].sort();
}

function rangeText({ Volume, From, Until }: RangeView): string {
  return `${Volume}: any second from ${From.replace(/\.\d+/, '')} to ${Until.replace(/\.\d+/, '')}`;
}

function momentRow({ At, Volumes, Missing }: MomentView, nowMs: number): string[] {
  const names = Volumes.map(({ Name, At: own }) =>
    own === At ? Name : `${Name} (${ageOf(own, Date.parse(At))} earlier)`,
  );
  return [At.replace(/\.\d+/, ''), ageOf(At, nowMs), names.join(', '), Missing.join(', ')];
}
