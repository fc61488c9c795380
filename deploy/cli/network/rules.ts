import type { Command } from 'commander';
import { callApi } from '#proto/api/client.ts';
import type { RefusalsView } from '#proto/api/network.ts';
import { humanAge } from '#proto/text/age.ts';
import {
  endsOf,
  refusalGaps,
  resultText,
  ruleCheckText,
  ruleText,
  suggestionLines,
} from '#proto/text/refusals.ts';
import { clientFor } from '../context.ts';
import { addList, type ListOpts, printList } from '../list.ts';
import { unixSecondsOf } from '../logs/log-stream.ts';
import { printJson } from '../output.ts';
import { printable } from '../printable.ts';
import { withProgress } from '../progress/waiting.ts';

interface RefusedOpts extends ListOpts {
  readonly suggest: boolean;
  readonly since?: string;
}

/** Adds `shoal network refused` and `shoal network check`. */
export function addRuleCommands(network: Command): void {
  addList(network, 'refused [service]', 'services whose rules have refused')
    .description('List the connections that network rules have refused or recorded')
    .option('--suggest', 'print the labels that would allow them', false)
    .option('--since <time>', 'leave out earlier refusals: 10m, 2d, or 2026-01-31T13:00:00Z', (text) =>
      unixSecondsOf(text, Date.now()),
    )
    .addHelpText('after', '\nThe exit status is 1 if a node did not respond.')
    .action(listRefused);
  network
    .command('check <client> <server>')
    .description('Say whether a service or address may connect to SERVER:PORT, and by which entries')
    .option('--json', 'print JSON', false)
    .addHelpText('after', '\nThe exit status is 0 only if the connection is allowed.')
    .action(check);
}

async function listRefused(service: string | undefined, opts: RefusedOpts, command: Command): Promise<void> {
  const query = { ...(service && { service }), ...(opts.since && { since: opts.since }) };
  const view = await withProgress(
    'asking the nodes',
    callApi(clientFor(command), 'GET /shoal/network/refused', { query }),
  );
  if (opts.suggest) printSuggestions(view, opts);
  else printRefusals(view, opts);
  for (const gap of refusalGaps(view)) console.error(`WARNING: ${printable(gap, process.stderr)}`);
  if (view.Missing.length > 0) process.exitCode = 1;
}

function printRefusals(view: RefusalsView, opts: ListOpts): void {
  printList(opts, view.Refusals, {
    headings: ['CLIENT', 'SERVER', 'RULE', 'RESULT', 'COUNT', 'LAST', 'NODES'],
    row: (refusal) => {
      const { client, server } = endsOf(refusal);
      const last = `${humanAge(Date.parse(refusal.LastAt), Date.now())} ago`;
      return [
        client,
        server,
        ruleText(refusal),
        resultText(refusal),
        `${refusal.Count}`,
        last,
        refusal.Nodes.join(', '),
      ];
    },
    key: ({ Service }) => Service,
    json: view,
  });
  if (view.More > 0) console.error(`${view.More} older refusals are not listed: name a service.`);
}

function printSuggestions({ Suggestions }: RefusalsView, { json, quiet }: ListOpts): void {
  const lines = quiet ? new Set(Suggestions.map(({ Service }) => Service)) : suggestionLines(Suggestions);
  if (json) printJson(Suggestions);
  else for (const line of lines) console.log(printable(line));
  console.error(
    Suggestions.length === 0
      ? 'The present labels cover everything that was seen.'
      : 'These labels allow everything that was seen, also what should be refused: review each entry.',
  );
}

async function check(
  client: string,
  server: string,
  { json }: { readonly json: boolean },
  command: Command,
): Promise<void> {
  const result = await callApi(clientFor(command), 'GET /shoal/network/check', { query: { client, server } });
  const { Allowed, Client, Server, Path, Rules } = result;
  const reasons = [Path.Message, ...Rules.map(ruleCheckText)].map((reason) => `  ${reason}`);
  const lines = [`${Allowed ? 'allowed' : 'refused'}: ${Client} to ${Server}`, ...reasons];
  if (json) printJson(result);
  else for (const line of lines) console.log(printable(line));
  if (!Allowed) process.exitCode = 1;
}
