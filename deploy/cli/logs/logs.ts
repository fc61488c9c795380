import { Command } from 'commander';
import type { Args } from '#proto/api/client.ts';
import { invalid } from '#proto/base/errors.ts';
import { asciiJson } from '#proto/base/text.ts';
import type { FoundLine } from '#proto/types/log-search.ts';
import { withoutColours } from '#proto/types/log-search.ts';
import { clientFor, collectValues } from '../context.ts';
import { apiLineBatches } from '../engine-client.ts';
import { parseWhole } from '../option-values.ts';
import { printable } from '../printable.ts';
import { namesProject, withProjectOptions } from '../stack/project-options.ts';
import { projectFor, stackFor } from '../stack/project-stack.ts';
import { indexOption } from '../task/choose.ts';
import { addRangeOptions, printLog, type RangeOpts, withReasonOfEnd } from './log-stream.ts';

interface LogsOpts extends RangeOpts {
  readonly grep?: string;
  readonly regex?: string;
  readonly ignoreCase?: true;
  readonly field?: string[];
  readonly beforeContext?: number;
  readonly afterContext?: number;
  readonly json?: true;
  readonly quiet?: true;
  readonly timestamps?: true;
  readonly logPrefix: boolean;
  readonly color: boolean;
  readonly index?: number;
}

/** `shoal service logs`. */
export function addLogs(service: Command): void {
  service.addCommand(logsCommand().description('The same as "shoal logs"'));
}

/** `shoal logs`. */
export function logsCommand(): Command {
  const command = new Command('logs').argument(
    '[name...]',
    'services, stacks or tasks; all if none is named',
  );
  addRangeOptions(command, 'lines')
    .option('-g, --grep <text>', 'only lines with this text')
    .option('-e, --regex <pattern>', 'only lines that match this regular expression')
    .option('-i, --ignore-case', 'for --grep and --regex')
    .option(
      '--field <condition>',
      'only JSON lines with such a field: level=error, user.id!=7, status>=500',
      collectValues,
    )
    .option(
      '-A, --after-context <lines>',
      'also the next lines of the same task, such as a stack trace',
      parseWhole,
    )
    .option(
      '-B, --before-context <lines>',
      'also the lines of the same task before each found one',
      parseWhole,
    )
    .option('--json', 'print a JSON object for each line')
    .option('-q, --quiet', 'print the lines without time, task and node')
    .option('--no-log-prefix', 'the same as --quiet')
    .option('-t, --timestamps', 'print the time also with --quiet')
    .option('--no-color', 'remove colours also if the output is no terminal')
    .addOption(indexOption());
  return withProjectOptions(command).action(async (given: string[], opts: LogsOpts) => {
    if (opts.index && given.length !== 1)
      throw invalid('--index needs one service: shoal logs --index 2 web');
    const chosen = opts.index ? [`${given[0]}.${opts.index}`] : given;
    const names = chosen.length > 0 ? chosen : await defaultNames(command);
    const client = clientFor(command);
    const read = (range: Partial<RangeOpts>) =>
      apiLineBatches(client, 'GET /shoal/logs', { query: queryOf(names, { ...opts, ...range }) });
    // Marks come only on request.
    await printLog(withReasonOfEnd(read), (line) => logLine(line as FoundLine, opts));
  });
}

/** Scripts rely on the logs of all services in any directory, so only an option narrows them to the project. */
async function defaultNames(command: Command): Promise<string[]> {
  if (namesProject(command)) return [await stackFor(command)];
  const project = process.stderr.isTTY ? await projectFor(command).catch(() => undefined) : undefined;
  if (project) console.error(`Logs of the whole cluster. For this project: shoal logs ${project.name}`);
  return [];
}

function queryOf(names: readonly string[], opts: LogsOpts): NonNullable<Args<'GET /shoal/logs'>['query']> {
  const { follow, since, until, tail, grep, regex, ignoreCase, field } = opts;
  return {
    name: names,
    follow,
    since,
    until,
    tail,
    text: grep,
    regex,
    'ignore-case': ignoreCase,
    field,
    before: opts.beforeContext,
    after: opts.afterContext,
  };
}

/** Returns a line as the options ask for it. */
export function logLine(found: FoundLine, opts: Omit<LogsOpts, keyof RangeOpts>): string {
  const line = opts.color ? found : { ...found, text: withoutColours(found.text) };
  if (opts.json) return asciiJson(line);
  if (opts.logPrefix && !opts.quiet) return shown(withOrigin(line));
  return shown(opts.timestamps ? `${line.time} ${line.text}` : line.text);
}

/** A terminal gets no escape sequence, and colours would be unreadable as text. */
function shown(text: string): string {
  return printable(process.stdout.isTTY ? withoutColours(text) : text);
}

/** Ids are shortened as by `docker service logs`, and times to milliseconds. */
function withOrigin({ time, task, node, text, context }: FoundLine): string {
  return `${time.replace(/(?<=\.\d{3})\d+/, '')} ${task.replace(/(?<=\.\w{12})\w{13}(?=\.|$)/g, '')}@${node} ${context ? '-' : '|'} ${text}`;
}
