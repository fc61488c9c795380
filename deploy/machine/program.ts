import { Command } from 'commander';
import { SHOAL_VERSION } from '#proto/types/version.ts';
import { examplesHelp } from '../cli/help/examples.ts';
import { COMMANDS, type CommandEntry } from './commands.ts';
import { checkOnWindows } from './windows.ts';

/**
 * Loads the commands that `isNeeded` names, and returns a function that creates `shoal`. The other commands only have their
 * line in the help.
 */
export async function loadProgram(isNeeded: (name: string) => boolean): Promise<() => Command> {
  const makers: (() => Command)[] = [];
  for (const [heading, entries] of Object.entries(COMMANDS))
    for (const [name, entry] of Object.entries(entries)) {
      const make = isNeeded(name) ? await load(entry) : () => new Command(name);
      makers.push(() => make().description(entry.about).helpGroup(`${heading}:`));
    }
  return () => programWith(makers.map((make) => make()));
}

async function load(entry: CommandEntry): Promise<() => Command> {
  const make = await entry.load();
  if (!entry.needsServer) return make;
  const { requireServer } = await import('./server-only.ts');
  return () => requireServer(make());
}

function programWith(commands: readonly Command[]): Command {
  const program = new Command('shoal')
    .description(
      'Deploys and operates applications on a Shoal cluster. `docker` works with the same daemon, for containers, images, builds and the commands of Docker Swarm.',
    )
    .version(SHOAL_VERSION, '-v, --version')
    .option('-H, --host <url>', 'address of the daemon: unix:///path, tcp://host:port or ssh://user@host')
    .hook('preAction', (_program, command) => checkOnWindows(command))
    .enablePositionalOptions()
    .configureHelp({ subcommandTerm: (command) => command.name() })
    .addHelpText('afterAll', ({ command }) => examplesHelp(command));
  for (const command of commands) {
    for (const inner of command.commands) addAlias(inner);
    program.addCommand(command);
  }
  // Otherwise `help` would get a heading of its own.
  return program.commandsGroup(commands.at(-1)?.helpGroup() ?? '').helpCommand(true);
}

/** Other names of commands in docker's client. */
const ALIASES: Readonly<Record<string, string>> = { ls: 'list', rm: 'remove' };

function addAlias(command: Command): void {
  const alias = ALIASES[command.name()];
  if (alias !== undefined) command.alias(alias);
}
