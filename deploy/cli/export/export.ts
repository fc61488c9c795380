import { Command, Option } from 'commander';
import { callApi } from '#proto/api/client.ts';
import type { ExportView } from '#proto/api/observing.ts';
import { invalid } from '#proto/base/errors.ts';
import { EXPORT_SIGNALS } from '#proto/types/settings/export.ts';
import { authorityOption } from '../access/oidc/authority-option.ts';
import { clientFor } from '../context.ts';
import { printJson, printTable } from '../output.ts';
import { inputLines } from '../secret-input.ts';
import { readTextFile } from '../text-file.ts';

interface SetOpts {
  readonly headerFile?: string;
  readonly ca?: string;
  readonly only?: string;
}

/** `shoal export …`. */
export function exportCommand(): Command {
  const command = new Command('export');
  const read = (): Promise<ExportView> => callApi(clientFor(command), 'GET /shoal/export');
  command
    .command('set <url>')
    .description('Turn the export on for all nodes, or replace all its settings')
    .option('--header-file <file>', 'lines such as "Authorization: Bearer TOKEN"; - for the standard input')
    .addOption(authorityOption('collector'))
    .addOption(new Option('--only <signal>', 'send only logs, or only metrics').choices(EXPORT_SIGNALS))
    .action(async (Url: string, { headerFile, ca, only }: SetOpts) => {
      const Headers = headerFile === undefined ? undefined : await readHeaders(headerFile);
      const body = { Url, Headers, Authority: ca, Signals: only ? [only] : undefined };
      await callApi(clientFor(command), 'POST /shoal/export', { body });
      printSettings(await read());
      console.log('\nNodes that cannot send appear in "shoal export show" within a minute.');
    });
  command
    .command('show')
    .description('Show the settings of the export, and the nodes on which it fails')
    .option('--json', 'print JSON', false)
    .action(async ({ json }: { json: boolean }) => (json ? printJson : printExport)(await read()));
  command
    .command('rm')
    .description('Turn the export off')
    .action(async () => {
      await callApi(clientFor(command), 'DELETE /shoal/export');
      console.log('The export is off.');
    });
  return command;
}

/** Errors name no text of the file, because it may be a secret. */
async function readHeaders(file: string): Promise<Record<string, string>> {
  const lines = file === '-' ? await inputLines() : readTextFile(file).split(/\r?\n/);
  const headers = lines.flatMap((line, index): [string, string][] => {
    if (line.trim() === '') return [];
    const colon = line.indexOf(':');
    if (colon < 1) throw invalid(`--header-file ${file}, line ${index + 1}: expected NAME: VALUE`);
    return [[line.slice(0, colon).trim(), line.slice(colon + 1).trim()]];
  });
  if (headers.length === 0) throw invalid(`--header-file ${file} is empty: expected lines NAME: VALUE`);
  return Object.fromEntries(headers);
}

function printSettings({ Url, HasAuthority, Signals, HeaderNames }: ExportView): void {
  console.log(`Address:  ${Url}${HasAuthority ? ', with a private certificate' : ''}`);
  console.log(`Signals:  ${Signals.join(', ')}`);
  console.log(`Headers:  ${HeaderNames.join(', ') || 'none'}`);
}

function printExport(view: ExportView): void {
  printSettings(view);
  console.log();
  const rows = view.Failures.map(({ Node, Reason }) => [Node, Reason]);
  if (rows.length === 0) console.log('No node reports a failure.');
  else printTable(['NODE', 'FAILURE'], rows);
}
