import test from 'ava';
import type { Command } from 'commander';
import { examplesOf, fullName } from '#deploy/cli/help/examples.ts';
import { loadProgram } from '#deploy/machine/program.ts';
import { clientCommand } from '#deploy/package/manual/client-command.ts';
import { leafCommands } from '#deploy/package/manual/man-pages.ts';
import { commandOf } from '#test/support/shoal-command.ts';

test('shoal: commands have the same other names as in docker’s client', (t) => {
  const groups = clientCommand().commands;
  for (const [name, alias] of [
    ['ls', 'list'],
    ['rm', 'remove'],
  ] as const) {
    const found = groups.flatMap(({ commands }) => commands).filter((command) => command.name() === name);
    t.true(found.length >= 5);
    t.true(found.every((command) => command.aliases().includes(alias)));
  }
});

const LIST_NAMES = ['ls', 'ps', 'history', 'audit', 'schedule'];

test('shoal: every list has --json and -q', (t) => {
  const lists = leafCommands(clientCommand()).filter(
    (command) => LIST_NAMES.includes(command.name()) || command.description().startsWith('List '),
  );
  const isComplete = ({ options }: Command): boolean =>
    ['--json', '-q, --quiet'].every((wanted) => options.some(({ flags }) => flags === wanted));
  t.true(lists.length >= 20);
  t.deepEqual(lists.filter((list) => !isComplete(list)).map(fullName), [], 'use deploy/cli/list.ts');
});

test('shoal: every command has an example', (t) => {
  const without = leafCommands(clientCommand()).filter((command) => examplesOf(command).length === 0);
  t.deepEqual(without.map(fullName), [], 'add one to deploy/cli/help/examples.txt');
});

test('shoal: every example is accepted by the command whose help shows it', (t) => {
  for (const { line } of examplesOf(clientCommand())) {
    t.notThrows(() => {
      const command = commandOf(line);
      t.true(command && examplesOf(command).some((example) => example.line === line), line);
    }, line);
  }
  for (const wrong of ['shoal node ls --wide', 'shoal node rm', 'shoal nodes', 'shoal logs --since noon'])
    t.throws(() => commandOf(wrong), undefined, wrong);
});

function helpOf(...names: readonly string[]): string {
  const command = names.reduce(
    (parent, name) => parent.commands.find((each) => each.name() === name) as Command,
    clientCommand(),
  );
  let text = '';
  command.configureOutput({ writeOut: (part) => (text += part) }).outputHelp();
  return text;
}

test('shoal: the help has groups of commands, and ends with examples at each level', (t) => {
  t.regex(
    helpOf(),
    /\nApplications:\n {2}deploy .*\nMonitoring:\n {2}status .*\nExamples:\n.* {2}shoal deploy\n/s,
  );
  t.notRegex(helpOf(), /Commands:/);
  t.regex(helpOf('node'), /\nExamples:\n {2}# .*\n {2}shoal node ls\n/);
  t.regex(helpOf('swarm', 'join'), /\nExamples:\n {2}# .*\n {2}shoal swarm join --token .*\n$/);
});

test('shoal: the help is the same if no command is loaded, and each command has the name of its entry', async (t) => {
  const bare = (await loadProgram(() => false))();
  t.is(bare.helpInformation(), clientCommand().helpInformation());
  t.true(bare.commands.every(({ commands, options }) => commands.length + options.length === 0));
});
