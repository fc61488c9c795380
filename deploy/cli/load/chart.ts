import type { Command } from 'commander';
import { callApi } from '#proto/api/client.ts';
import type { EventJson } from '#proto/api/docker.ts';
import type { ChartView } from '#proto/api/observing.ts';
import { clientFor } from '../context.ts';
import type { EngineClient } from '../engine-client.ts';
import { apiLines } from '../engine-client.ts';
import { addList, type ListOpts, printList } from '../list.ts';
import { unixSecondsOf } from '../logs/log-stream.ts';
import { chartLines, eventLine, pointsForm } from './chart-text.ts';

export interface ChartOpts extends ListOpts {
  readonly since?: string;
  readonly until?: string;
  readonly points?: string;
  readonly table?: boolean;
}

type Kind = 'service' | 'node';

const POINTS = 60;
/** The columns beside the bars. */
const TEXT_COLUMNS = 60;
const EVENTS_SHOWN = 10;

/** `shoal node load`. */
export function addNodeLoad(node: Command): void {
  addChartOptions(addList(node, 'load <node>', 'times of the points'))
    .description(
      'Show the load of a node’s machine over time, by default in the last hour; CPU 100% is one core',
    )
    .action((name: string, opts: ChartOpts, command: Command) =>
      printChart(clientFor(command), 'node', name, opts),
    );
}

export function addChartOptions(command: Command): Command {
  const moment = (text: string): string => unixSecondsOf(text, Date.now());
  return command
    .option('--since <time>', 'show the load over time, from: 12h, 7d, or 2026-01-31T22:00', moment)
    .option('--until <time>', 'the end of that time, by default now', moment)
    .option('--points <count>', 'divide the time into at most this many steps, up to 1000')
    .option('--table', 'print a row for each step instead of bars');
}

export function asksForChart({ since, until, points, table }: ChartOpts): boolean {
  return [since, until, points, table].some((value) => value !== undefined);
}

export async function printChart(
  client: EngineClient,
  kind: Kind,
  name: string,
  opts: ChartOpts,
): Promise<void> {
  const { since = '', until = '', json, quiet, table } = opts;
  const showsBars = !(json || quiet || table);
  const room =
    showsBars && process.stdout.isTTY ? Math.max(20, process.stdout.columns - TEXT_COLUMNS) : POINTS;
  const query = { since, until, points: opts.points ?? String(Math.min(room, 1_000)) };
  const chart = await callApi(client, `GET /shoal/history/${kind}s/{id}`, { id: name, query });
  if (chart.Warning !== undefined) console.error(`WARNING: ${chart.Warning}`);
  if (!showsBars)
    return printList(opts, chart.Points, { ...pointsForm(chart), key: ({ At }) => At, json: chart });
  console.log([...chartLines(chart), ...(await eventLines(client, kind, chart, until))].join('\n'));
}

/** Returns the last events in the time of a chart. */
async function eventLines(
  client: EngineClient,
  kind: Kind,
  chart: ChartView,
  until: string,
): Promise<string[]> {
  const filters = { [kind]: [chart.ID, chart.Name] };
  // A time in the daemon's future would keep the stream open.
  const isPast = until !== '' && Date.parse(chart.Until) >= Number(until) * 1_000;
  const query = { since: chart.Since, until: isPast ? until : '0s', filters };
  const last: EventJson[] = [];
  let count = 0;
  for await (const event of apiLines(client, 'GET /events', { query })) {
    count++;
    if (last.push(event) > EVENTS_SHOWN) last.shift();
  }
  if (count === 0) return [];
  const all = `docker events --since ${chart.Since} --until 0s --filter ${kind}=${chart.ID}`;
  return [
    '',
    ...last.map(eventLine),
    ...(count > last.length ? [`and ${count - last.length} earlier: ${all}`] : []),
  ];
}
