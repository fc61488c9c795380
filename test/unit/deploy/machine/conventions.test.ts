import test from 'ava';
import { readFiles } from '../../../run/files.ts';
import { type CommandCode, readCommands } from '../../../support/command-code.ts';

const commands = await readCommands();
const sources = readFiles('deploy/cli/*.ts', 'deploy/machine/*.ts');

const pathsOf = (some: readonly CommandCode[]): string[] => some.map(({ path }) => path);
const filesWith = (pattern: RegExp): string[] =>
  sources.filter(({ text }) => pattern.test(text)).map(({ path }) => path.replace('deploy/', ''));
/** A command named plan is the dry run of one that asks, and shares its code. `run` asks only about dangers, which --yes does not accept. */
const asks = ({ path, reached }: CommandCode): boolean =>
  !path.endsWith(' plan') && path !== 'run' && reached.has('cli/confirm.ts#confirm');

test('conventions: the walk reaches every file that asks, lists or waits', (t) => {
  const files = new Set(
    commands.flatMap(({ reached }) => [...reached.keys()].map((key) => key.split('#')[0])),
  );
  const users = filesWith(/\b(confirm|printList|printTable|waitUntil)[(<]/);
  t.true(users.length > 0);
  t.deepEqual(
    users.filter((file) => !files.has(file)),
    [],
  );
});

test('conventions: a command that asks accepts -y and --yes', (t) => {
  t.true(pathsOf(commands.filter(asks)).includes('deploy'));
  t.deepEqual(
    pathsOf(commands.filter(asks).filter(({ flags }) => !flags.includes('-y') || !flags.includes('--yes'))),
    [],
  );
});

test('conventions: only passwords and the choices of a restore are asked for without confirm, which names the cluster', (t) => {
  t.deepEqual(filesWith(/\.question\(|\baskLine\(/), [
    'cli/backup/repository.ts',
    'cli/backup/restored.ts',
    'cli/confirm.ts',
    'cli/secret-input.ts',
  ]);
});

test('conventions: a command that shows a plan names the cluster', (t) => {
  // A restore of the managers has no cluster yet, and names that of the backup.
  const naming = /\b(planHeading|clusterName|describeBackup)\(/;
  const namesCluster = ({ reached }: CommandCode): boolean =>
    [...reached].some(([key, text]) => !/#(confirm|clusterName)$/.test(key) && naming.test(text));
  const planning = commands.filter(
    ({ path, flags }) => flags.includes('--dry-run') || /\b(plan|what-if)\b/.test(path),
  );
  t.deepEqual(pathsOf(planning.filter((command) => !namesCluster(command))), []);
});

test('conventions: a command that lists has --json', (t) => {
  const changes = ({ reached }: CommandCode): boolean =>
    [...reached].some(
      ([key, text]) =>
        // Any request may renew the login first.
        !key.startsWith('cli/connection/') && /['`](POST|PUT|DELETE) \//.test(text),
    );
  const listing = commands.filter(
    (command) =>
      /\b(ls|ps|status|history)$/.test(command.path) ||
      command.reached.has('cli/list.ts#printList') ||
      (command.reached.has('cli/output.ts#tableLines') && !changes(command)),
  );
  t.true(pathsOf(listing).includes('cluster tunnels'));
  t.deepEqual(pathsOf(listing.filter(({ flags }) => !flags.includes('--json'))), []);
});

test('conventions: nothing sleeps but waitUntil, its retries, and the screen of top', (t) => {
  t.deepEqual(filesWith(/\bsleep\(|node:timers|setInterval\(|setTimeout\(resolve/), [
    'cli/load/top.ts',
    'cli/progress/retry.ts',
    'cli/progress/wait.ts',
  ]);
});
