import type { Command } from 'commander';
import { DEFAULT_HOST } from '../../cli/context.ts';
import { clientCommand } from '../../cli/program.ts';
import { code, table } from './configuration.ts';
import { leafCommands } from './man-pages.ts';

const EMPTY_DEFAULT = / \(default: (\[\]|false)\)$/;

/** Returns docs/cli.md: every command of `shoal` with its options. */
export function cliPage(): string {
  const client = clientCommand();
  const commands = leafCommands(client);
  return [
    '<!-- Generated from deploy/cli by `npm run gen`. Do not edit. -->',
    '# The `shoal` command\n',
    `${client.description()}\n`,
    `Without \`--host\`, the daemon is at \`SHOAL_HOST\`, else at \`DOCKER_HOST\`, else that of the current Docker context if \`shoal login\` wrote it, else at \`${DEFAULT_HOST}\`.`,
    'The flags of the daemon `shoald` are in [configuration.md](configuration.md).\n',
    ...optionTable(client),
    ...table(['command', 'effect'], commands.map(contentsRow)),
    ...commands.flatMap(commandSection),
  ]
    .join('\n')
    .trimEnd()
    .concat('\n');
}

function nameOf(command: Command): string {
  return command.parent === null ? command.name() : `${nameOf(command.parent)} ${command.name()}`;
}

function contentsRow(command: Command): string[] {
  const name = nameOf(command);
  return [`[${name}](#${name.replaceAll(' ', '-')})`, escaped(command.description())];
}

function commandSection(command: Command): string[] {
  return [
    `## ${nameOf(command)}\n`,
    `${escaped(command.description())}\n`,
    `    ${command.createHelp().commandUsage(command)}\n`,
    ...optionTable(command),
  ];
}

function optionTable(command: Command): string[] {
  const help = command.createHelp();
  const options = help.visibleOptions(command).filter((option) => option.long !== '--help');
  const rows = [
    ...help
      .visibleArguments(command)
      .map((one) => [code(one.name()), escaped(help.argumentDescription(one))]),
    ...options.map((one) => [
      code(one.flags),
      escaped(help.optionDescription(one).replace(EMPTY_DEFAULT, '')),
    ]),
  ];
  return rows.length === 0 ? [] : table(['argument or option', 'meaning'], rows);
}

/** Markdown would take `<name>` in a help text for HTML. */
function escaped(text: string): string {
  return text.replaceAll('<', '&lt;').replaceAll('\n', ' ');
}
