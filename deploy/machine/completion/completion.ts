import { Argument, Command } from 'commander';
import { daemonCommand } from '../../node/config/command-line.ts';
import { bashCompletion } from './bash.ts';
import { commandWords } from './command-words.ts';
import { fishCompletion } from './fish.ts';
import { zshCompletion } from './zsh.ts';

const SCRIPTS = { bash: bashCompletion, zsh: zshCompletion, fish: fishCompletion } as const;

export type Shell = keyof typeof SCRIPTS;

export const SHELLS = Object.keys(SCRIPTS) as Shell[];

/** `shoal completion`: prints the completion script of a shell. */
export function completionCommand(): Command {
  return new Command('completion')
    .addArgument(new Argument('<shell>').choices(SHELLS))
    .action((shell: Shell, _opts: object, command: Command) => {
      process.stdout.write(completionScript(shell, command.parent as Command));
    });
}

/** Returns the completion script for `shoal` and `shoald`. `client` is the command `shoal`. */
export function completionScript(shell: Shell, client: Command): string {
  return SCRIPTS[shell]([...commandWords(client), ...commandWords(daemonCommand().command)]);
}
