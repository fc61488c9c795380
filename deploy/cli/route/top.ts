import { type Command, Option } from 'commander';
import { callApi } from '#proto/api/client.ts';
import type { RequestRowView, RequestSummaryView } from '#proto/api/ingress.ts';
import { PATHS_MAX } from '#proto/logs/request-table.ts';
import { clientFor } from '../context.ts';
import { addList, type ListOpts, printList } from '../list.ts';
import { unixSecondsOf } from '../logs/log-stream.ts';
import { parseWhole } from '../option-values.ts';
import { printable } from '../printable.ts';

const SORT_FIELDS = { requests: 'Requests', errors: 'ServerErrors', p50: 'P50Ms', p99: 'P99Ms' } as const;

interface TopOpts extends ListOpts {
  readonly by: 'path' | 'route';
  readonly since?: string;
  readonly until?: string;
  readonly sort: keyof typeof SORT_FIELDS;
  readonly limit?: number;
}

const ROWS_SHOWN = 20;
const OTHER_PATHS = '(other paths)';

/** `shoal route top`. */
export function addTop(route: Command): void {
  const moment = (text: string): string => unixSecondsOf(text, Date.now());
  addList(route, 'top [service-or-host]', 'paths or routes')
    .description('Count the requests, errors and latencies of each path, from the access logs')
    .addOption(new Option('--by <key>', 'what each row counts').choices(['path', 'route']).default('path'))
    .option(
      '--since <time>',
      'leave out earlier requests: 10m, 2d, or 2026-01-31T13:00:00Z (default: an hour)',
      moment,
    )
    .option('--until <time>', 'leave out later requests', moment)
    .addOption(
      new Option('--sort <column>', 'highest first').choices(Object.keys(SORT_FIELDS)).default('requests'),
    )
    .option(
      '-n, --limit <rows>',
      `show this many rows (default: ${ROWS_SHOWN}, and all with --json or -q)`,
      parseWhole,
    )
    .action(top);
}

async function top(name: string | undefined, opts: TopOpts, command: Command): Promise<void> {
  const { by, since, until, sort, limit = opts.json || opts.quiet ? undefined : ROWS_SHOWN } = opts;
  const summary = await callApi(clientFor(command), 'GET /shoal/access-log/summary', {
    query: { name, by, since, until },
  });
  const field = SORT_FIELDS[sort];
  const rows = summary.Rows.toSorted((a, b) => b[field] - a[field]).slice(0, limit);
  const pathsOf = ({ Path = OTHER_PATHS }: RequestRowView): string[] => (by === 'path' ? [Path] : []);
  printList(opts, rows, {
    headings: ['ROUTE', 'REQUESTS', '4XX', '5XX', 'P50', 'P99', ...(by === 'path' ? ['PATH'] : [])],
    row: (row) => [
      routeOf(row),
      ...[row.Requests, row.ClientErrors, row.ServerErrors].map(String),
      ...[row.P50Ms, row.P99Ms].map((ms) => (ms < 1_000 ? `${ms}ms` : `${ms / 1_000}s`)),
      ...pathsOf(row),
    ],
    key: (row) => pathsOf(row)[0] ?? routeOf(row),
  });
  const left = summary.Rows.length - rows.length;
  if (left > 0) console.error(`Rows not shown: ${left}. To see them, add -n ${summary.Rows.length}`);
  for (const warning of warningsOf(summary, by))
    console.error(`WARNING: ${printable(warning, process.stderr)}`);
  if (summary.Nodes.some((node) => node.Error !== undefined)) process.exitCode = 1;
}

function routeOf({ Service, Route }: RequestRowView): string {
  return Route === '' ? Service || '(no route)' : `${Service}/${Route}`;
}

/** Says in which ways the numbers may be too low. */
export function warningsOf({ Rows, Nodes }: RequestSummaryView, by: TopOpts['by']): string[] {
  const rest =
    by === 'path' ? Rows.reduce((sum, row) => sum + (row.Path === undefined ? row.Requests : 0), 0) : 0;
  const cut = `there are more than ${PATHS_MAX} paths, so ${rest} requests to rare ones count as ${OTHER_PATHS}, and rare paths may lack some: name a service, or a shorter time`;
  return [
    ...(rest > 0 ? [cut] : []),
    ...Nodes.flatMap(({ Name, Error: reason, BeginsAt }) => {
      if (reason !== undefined) return `the requests of node ${Name} are missing: ${reason}`;
      return BeginsAt === undefined
        ? []
        : `the log of node ${Name} is full, and has no requests before ${BeginsAt}`;
    }),
  ];
}
