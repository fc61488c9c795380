import test from 'ava';
import type { Command } from 'commander';
import { examplesOf, fullName } from '#deploy/cli/help/examples.ts';
import { wrapShellLine } from '#deploy/cli/help/layout.ts';
import { pathOf, subcommandOf, treeOf } from '#deploy/cli/help/tree.ts';
import { ALIASES } from '#deploy/machine/aliases.ts';
import { loadProgram, neededBy, withHelpAsOption } from '#deploy/machine/program.ts';
import { cliPage } from '#deploy/package/manual/cli-page.ts';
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

test('shoal: help takes the verb of a group, and runs no command', (t) => {
  const read = (line: string): string => withHelpAsOption(clientCommand(), line.split(' ')).join(' ');
  t.is(read('help swarm update'), 'swarm update --help');
  for (const line of ['help swarm', 'help run web -- ls', 'service ls']) t.is(read(line), line);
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

test('shoal: the help begins with eight commands, and names all others', (t) => {
  const common =
    helpOf()
      .split('\n\n')[1]
      ?.match(/(?<=^ {2})\S+( \S+)?/gm) ?? [];
  const paths = treeOf(clientCommand()).map(pathOf);
  t.is(common.filter((path) => paths.includes(path)).length, 8);
  for (const command of clientCommand().commands) t.true(helpOf().includes(` ${command.name()}`));
});

test('shoal: all help fits 80 columns', (t) => {
  let text = '';
  for (const command of treeOf(clientCommand()))
    command.configureOutput({ writeOut: (part) => (text += part), getOutHelpWidth: () => 80 }).outputHelp();
  t.deepEqual(text.match(/^.{81,}/gm) ?? [], []);
});

test('shoal: a wrapped example is the same command', (t) => {
  for (const { line } of examplesOf(clientCommand()))
    t.is(wrapShellLine(line).replace(/\\\n +/g, ''), `  ${line}`);
});

test('shoal: an alias has the options of its original, and the reference lists it once', async (t) => {
  const shapeOf = async (path: string): Promise<string[] | undefined> => {
    const program = (await loadProgram(neededBy(path.split(' '))))();
    return treeOf(program)
      .find((each) => pathOf(each) === path)
      ?.options.map(({ flags }) => flags);
  };
  const page = cliPage();
  for (const [alias, original] of Object.entries(ALIASES)) {
    t.deepEqual((await shapeOf(alias)) ?? 'missing', await shapeOf(original), alias);
    t.true(page.includes(`Alias: \`shoal ${alias}`), alias);
    t.false(page.includes(`## shoal ${alias}`), alias);
  }
});

test('shoal: swarm is another name for cluster, also if only the needed commands are loaded', async (t) => {
  const cluster = subcommandOf((await loadProgram(neededBy(['swarm', 'init'])))(), 'swarm');
  t.is(cluster?.name(), 'cluster');
  t.truthy(cluster && subcommandOf(cluster, 'init'));
});

test('shoal: each verb of service is the same if only its own words are needed', async (t) => {
  const verbsOf = (program: Command): readonly Command[] => subcommandOf(program, 'service')?.commands ?? [];
  for (const whole of verbsOf(clientCommand()))
    for (const word of [whole.name(), ...whole.aliases()]) {
      const verbs = verbsOf((await loadProgram(neededBy(['service', word])))());
      t.is(verbs.find((each) => each.name() === whole.name())?.helpInformation(), whole.helpInformation());
      // Without a part of its own, a verb would be found only because all parts are loaded.
      if (!(pathOf(whole) in ALIASES)) t.true(verbs.length <= 3, word);
    }
});

test('shoal: the help of a command ends with examples', (t) => {
  t.regex(
    helpOf('cluster', 'upgrade', 'plan'),
    /alias of "shoal upgrade plan".*\n {2}shoal cluster upgrade plan\n$/s,
  );
  t.regex(helpOf('node'), /\nExamples:\n {2}# .*\n {2}shoal node ls\n/);
  t.regex(helpOf('cluster', 'join'), /\nExamples:\n {2}# .*\n {2}shoal cluster join --token .*\n$/);
});

test('shoal: the help is the same if no command is loaded, and each command has the name of its entry', async (t) => {
  const bare = (await loadProgram(() => false))();
  t.is(bare.helpInformation(), clientCommand().helpInformation());
  t.true(
    bare.commands.every(
      ({ commands, options }) => commands.length === 0 && options.every(({ long }) => long === '--context'),
    ),
  );
});
