import { Command } from 'commander';
import type { Args } from '#proto/api/client.ts';
import { asciiJson } from '#proto/base/text.ts';
import type { FoundLine } from '#proto/types/log-search.ts';
import { clientFor, collectValues } from '../context.ts';
import { apiLines } from '../engine-client.ts';
import { printable } from '../printable.ts';
import { addRangeOptions, printLog, type RangeOpts } from './log-stream.ts';

interface LogsOpts extends RangeOpts {
  readonly grep?: string;
  readonly regex?: string;
  readonly ignoreCase?: true;
  readonly field?: string[];
  readonly json?: true;
  readonly quiet?: true;
}

/** `shoal logs`. */
export function logsCommand(): Command {
  const command = new Command('logs')
    .description('Show and search the output of services and stacks, also of removed ones, from all nodes')
    .argument('[name...]', 'services, stacks or tasks; all if none is named');
  return addRangeOptions(command, 'lines')
    .option('-g, --grep <text>', 'only lines with this text')
    .option('-e, --regex <pattern>', 'only lines that match this regular expression')
    .option('-i, --ignore-case', 'for --grep and --regex')
    .option(
      '--field <condition>',
      'only JSON lines with such a field: level=error, user.id!=7, status>=500',
      collectValues,
    )
    .option('--json', 'print a JSON object for each line')
    .option('-q, --quiet', 'print the lines without time, task and node')
    .action(async (names: string[], opts: LogsOpts) => {
      const lines = apiLines(clientFor(command), 'GET /shoal/logs', { query: queryOf(names, opts) });
      await printLog(
        lines,
        opts.json ? asciiJson : (line) => printable(opts.quiet ? line.text : withOrigin(line)),
      );
    });
}

function queryOf(names: readonly string[], opts: LogsOpts): NonNullable<Args<'GET /shoal/logs'>['query']> {
  const { follow, since, until, tail, grep, regex, ignoreCase, field } = opts;
  return { name: names, follow, since, until, tail, text: grep, regex, 'ignore-case': ignoreCase, field };
}

/** Ids are shortened as by `docker service logs`, and times to milliseconds. */
function withOrigin({ time, task, node, text }: FoundLine): string {
  return `${time.replace(/(?<=\.\d{3})\d+/, '')} ${task.replace(/(?<=\.\w{12})\w{13}(?=\.|$)/g, '')}@${node} | ${text}`;
}
