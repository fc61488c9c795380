import { Command, Option } from 'commander';
import { callApi } from '#proto/api/client.ts';
import type { AuditView } from '#proto/api/observing.ts';
import { asciiJson } from '#proto/base/text.ts';
import { gapsOf } from '#proto/text/audit.ts';
import { AUDIT_RESULTS } from '#proto/types/access/audit.ts';
import { clientFor } from '../context.ts';
import { printList } from '../list.ts';
import { unixSecondsOf } from '../logs/log-stream.ts';
import { withProgress } from '../progress/waiting.ts';
import { harmless } from '../terminal.ts';

const HEADINGS = ['TIME', 'NODE', 'USER', 'ADDRESS', 'ACTION', 'OBJECT', 'PROJECT', 'RESULT'];

/** `shoal audit`. */
export function auditCommand(): Command {
  const moment = (text: string): string => unixSecondsOf(text, Date.now());
  return new Command('audit')
    .option('--user <name>', 'only this caller: NAME, token:NAME or unix:NAME')
    .option('--project <name>', 'only objects of this project')
    .option('--object <name>', 'only the service, stack, secret or other object with this name')
    .option('--action <words>', 'only actions with these words: service, remove, service.update, exec, login')
    .addOption(new Option('--result <result>', 'only requests with this result').choices(AUDIT_RESULTS))
    .option('--since <time>', 'leave out earlier records: 24h, or 2026-01-31T13:00:00Z', moment)
    .option('--until <time>', 'leave out later records', moment)
    .option('-n, --limit <count>', 'show this many of the newest records, at most 10000', '100')
    .option('--json', 'print a line of JSON for each record, with its credential', false)
    .option('-q, --quiet', 'print only the names of the objects', false)
    .action(async ({ json, quiet, ...query }: { json: boolean; quiet: boolean }, command: Command) => {
      const view = await withProgress(
        'asking the managers',
        callApi(clientFor(command), 'GET /shoal/audit', { query }),
      );
      if (json) for (const record of view.Records) console.log(asciiJson(record));
      else {
        const records = view.Records.filter((record) => !quiet || record.Object);
        printList({ quiet }, records, { headings: HEADINGS, row: rowOf, key: (record) => record.Object });
      }
      for (const line of remarksOf(view)) console.error(harmless(line));
      if (view.Unanswered.length > 0) process.exitCode = 1;
    });
}

function rowOf(record: AuditView['Records'][number]): string[] {
  const { Time, Node, User, Address, Action, Project, Roles, Result, Status, Count } = record;
  const named = Roles === undefined ? record.Object : `${record.Object} (${Roles})`;
  const object = Count === undefined ? named : `${Count} requests`;
  const result = Result === 'ok' || Status === undefined ? Result : `${Result} (${Status})`;
  return [Time, Node, User, Address, Action, object, Project, result].map(harmless);
}

function remarksOf(view: AuditView): string[] {
  const { More, Local } = view;
  return [
    ...gapsOf(view).map(({ text, isWarning }) => (isWarning ? `WARNING: ${text}` : `Note: ${text}`)),
    ...(Local ? ['This node runs no manager: these are only its own records.'] : []),
    ...(More ? ['Older records match, too: use --limit or --until.'] : []),
  ];
}
