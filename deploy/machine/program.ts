import { Command } from 'commander';
import { SHOAL_VERSION } from '#proto/types/version.ts';
import { examplesHelp } from '../cli/help/examples.ts';
import { LAYOUT, wrapParagraphs } from '../cli/help/layout.ts';
import { pathOf, subcommandOf, treeOf } from '../cli/help/tree.ts';
import { ALIASES, originalOf, SPELLINGS } from './aliases.ts';
import { COMMANDS, type CommandEntry } from './commands.ts';
import { addContextOption, CONTEXT_HELP } from './context-option.ts';
import { overview } from './overview.ts';
import { checkOnWindows } from './windows.ts';

/** A word names no command. The caller loads all commands to find the one that was meant. */
export class UnknownCommand extends Error {
  /** The words before the unknown one. */
  readonly group: string;
  /** The unknown word and those after it. */
  readonly words: readonly string[];

  constructor(group: Command, words: readonly string[]) {
    super(`error: unknown command '${words[0]}'`);
    this.group = pathOf(group);
    this.words = words;
  }
}

/** Returns whether a command line may need a command, such as `node`, or a verb or an alias, such as `service stop`. */
export function neededBy(words: readonly string[]): (path: string) => boolean {
  // A completion script describes all commands.
  if (words.includes('completion')) return () => true;
  const asksHelp = ['help', '--help', '-h'].some((word) => words.includes(word));
  const has = (some: readonly string[], name: string): boolean =>
    some.includes(name) || some.includes(SPELLINGS[name] ?? name);
  return (path) => {
    const [group = '', verb = group] = path.split(' ');
    return has(words, group) && (has(words, verb) || asksHelp || has(words.slice(-1), group));
  };
}

/** Turns `help GROUP VERB` into `GROUP VERB --help`. commander's own `help` reads only one word. */
export function withHelpAsOption(program: Command, words: readonly string[]): readonly string[] {
  const [first, ...path] = words;
  const command = path.reduce<Command | undefined>(
    (group, word) => group && subcommandOf(group, word),
    program,
  );
  return first === 'help' && path.length > 1 && command ? [...path, '--help'] : words;
}

/**
 * Loads the commands and aliases that `isNeeded` names, and returns a function that creates `shoal`. The other commands only
 * have their name in the help.
 */
export async function loadProgram(isNeeded: (path: string) => boolean): Promise<() => Command> {
  const aliases = Object.keys(ALIASES).filter(isNeeded);
  const originals = aliases.map((alias) => originalOf(alias));
  const isLoaded = (path: string): boolean =>
    isNeeded(path) || originals.some((original) => `${original} `.startsWith(`${path} `));
  const makers = new Map<string, () => Command>();
  for (const [heading, entries] of Object.entries(COMMANDS))
    for (const [name, entry] of Object.entries(entries)) {
      const make = isLoaded(name)
        ? await load(entry, (verb) => isLoaded(`${name} ${verb}`))
        : () => new Command(name);
      makers.set(name, () => make().description(entry.about).helpGroup(`${heading}:`));
    }
  return () => {
    const program = emptyProgram();
    for (const make of makers.values()) program.addCommand(make());
    for (const alias of aliases) addAlias(program, alias, makers);
    for (const command of treeOf(program)) applyConventions(command);
    addContextOption(program);
    return withHelp(program);
  };
}

async function load(entry: CommandEntry, isNeeded: (verb: string) => boolean): Promise<() => Command> {
  const make = await entry.load(isNeeded);
  if (!entry.needsServer) return make;
  const { requireServer } = await import('./server-only.ts');
  return () => requireServer(make());
}

function emptyProgram(): Command {
  return new Command('shoal')
    .description(
      'Deploys and operates applications on a Shoal cluster. `docker` works with the same daemon, for containers, images, builds and the commands of Docker Swarm.',
    )
    .option('-c, --context <name>', CONTEXT_HELP)
    .option('-H, --host <url>', 'address of the daemon: unix:///path, tcp://host:port or ssh://user@host')
    .version(SHOAL_VERSION, '-v, --version')
    .hook('preAction', (_program, command) => checkOnWindows(command))
    .enablePositionalOptions();
}

/** A command has one parent, so an alias is a second instance of the original. */
function addAlias(program: Command, alias: string, makers: ReadonlyMap<string, () => Command>): void {
  const [group = '', verb = ''] = alias.split(' ');
  const [name = '', inner] = originalOf(alias).split(' ');
  const source = makers.get(name)?.() as Command;
  // A handler may read --host and --context through the group in which it was defined.
  source.parent = program;
  const command = inner === undefined ? source : (subcommandOf(source, inner) as Command);
  subcommandOf(program, group)?.addCommand(command.name(verb).helpGroup(''));
}

function applyConventions(command: Command): void {
  const spelling = SPELLINGS[command.name()];
  if (spelling !== undefined) command.alias(spelling);
  command.configureHelp(LAYOUT);
  // Without the second event, `shoal WORD --help` would print the help of the group.
  if (command.commands.length > 0)
    for (const event of ['command:*', 'beforeHelp']) command.on(event, () => refuseUnknown(command));
}

function refuseUnknown(group: Command): void {
  const words = group.args.slice(group.args[0] === 'help' ? 1 : 0);
  const [word] = words;
  if (word !== undefined && !/^(-.|help$)/.test(word) && !subcommandOf(group, word))
    throw new UnknownCommand(group, words);
}

function withHelp(program: Command): Command {
  return program
    .configureHelp({ ...LAYOUT, formatHelp: overview })
    .addHelpText('afterAll', ({ command }) => (command === program ? '' : closingHelp(command)))
    .on('beforeAllHelp', (output: { write: (text: string) => void }) => {
      // commander does not wrap the texts of `addHelpText`, which it writes through this object.
      const { write } = output;
      output.write = (text) => write(wrapParagraphs(text));
    });
}

function closingHelp(command: Command): string {
  const path = pathOf(command);
  const original = originalOf(path);
  return (
    (original === path ? '' : `\nThis is an alias of "shoal ${original}".\n`) +
    examplesHelp(command, originalOf)
  );
}
