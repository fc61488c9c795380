import { CONFIG_FILE, daemonCommand } from '../../node/config/command-line.ts';
import { IGNORED_SETTINGS } from '../../node/config/ignored-settings.ts';
import { SETTING_GROUPS, SETTINGS, type Setting } from '../../node/config/settings.ts';

/** Returns docs/reference/configuration.md: every setting of the daemon. */
export function configurationPage(): string {
  return [
    '<!-- Generated from deploy/node/config by `npm run gen`. Do not edit. -->',
    '# Configuration of the daemon\n',
    `\`shoald\` reads its settings from \`${CONFIG_FILE}\`, a JSON object, and from flags. Keys and flags have the names of dockerd. A setting`,
    'that is given in the file and as a flag is refused. `shoald --validate` checks the configuration; SIGHUP (`systemctl reload shoal`) lets',
    'the daemon read it again.\n',
    '    { "data-root": "/srv/shoal", "log-level": "warn", "registry-mirrors": ["https://mirror.example.com"] }\n',
    ...SETTING_GROUPS.flatMap(({ title, settings }) => [
      `## ${title}\n`,
      ...table(['key', 'flag', 'value in the file', 'default', 'meaning'], settings.map(settingRow)),
    ]),
    '## Flags without a key\n',
    ...table(['flag', 'meaning'], flagRows()),
    '## Settings without effect\n',
    'These settings of dockerd are accepted, so that existing configurations work, and logged.\n',
    ...table(
      ['key', 'reason'],
      IGNORED_SETTINGS.map(({ key, because }) => [code(key), because]),
    ),
  ]
    .join('\n')
    .trimEnd()
    .concat('\n');
}

function settingRow({ key, flag, kind, fallback = '', help }: Setting): string[] {
  return [code(key), flag === '' ? '' : code(flag), kind.expected, fallback, help];
}

function flagRows(): string[][] {
  const flags = new Set(SETTINGS.map(({ flag }) => flag));
  const { command } = daemonCommand();
  const help = command.createHelp();
  return help
    .visibleOptions(command)
    .filter((option) => !flags.has(option.flags))
    .map((option) => [code(option.flags), help.optionDescription(option)]);
}

/** Returns the lines of a Markdown table. */
export function table(titles: readonly string[], rows: readonly (readonly string[])[]): string[] {
  const line = (cells: readonly string[]): string =>
    `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`;
  return [line(titles), line(titles.map(() => '---')), ...rows.map(line), ''];
}

export function code(text: string): string {
  return `\`${text}\``;
}
