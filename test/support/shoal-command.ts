import type { Command } from 'commander';
import { clientCommand } from '#deploy/package/manual/client-command.ts';

/** Parses the call of `shoal` in a line for a shell, and returns the command that it would run. Throws if it is refused. */
export function commandOf(line: string): Command | undefined {
  const call = /(?:^|\| )shoal (.*?)(?: [|<>] |$)/.exec(line)?.[1] ?? '';
  const words = [...call.matchAll(/'([^']*)'|"([^"]*)"|\S+/g)].map(
    ([all, single, double]) => single ?? double ?? all,
  );
  const program = clientCommand();
  let chosen: Command | undefined;
  const disarm = (command: Command): void => {
    command.exitOverride().configureOutput({ writeErr: () => undefined });
    command.commands.forEach(disarm);
    if (command.commands.length > 0) return;
    command.action(() => {
      chosen = command;
    });
  };
  disarm(program);
  program.parse(words, { from: 'user' });
  return chosen;
}
