import { setTimeout as sleep } from 'node:timers/promises';
import { type Command, Option } from 'commander';
import { callApi } from '#proto/api/client.ts';
import type { ClusterLoadView, LoadView } from '#proto/api/observing.ts';
import { clientFor } from '../context.ts';
import { errorText } from '../error-text.ts';
import { type ListOpts, listCommand } from '../list.ts';
import { fittedLines, humanSize, printJson, tableLines } from '../output.ts';
import { printable } from '../printable.ts';
import { Terminal } from '../terminal.ts';
import { bytesPerSecond, cell, decimal, milliseconds, partOf, percent } from './cells.ts';

const ORDERS = {
  cpu: (load) => load.CPUPercent,
  memory: (load) => load.MemoryBytes,
  network: (load) => (load.ReceivedBytesPerSecond ?? 0) + (load.SentBytesPerSecond ?? 0),
  requests: (load) => load.RequestsPerSecond,
  errors: (load) => load.Errors,
} as const satisfies Record<string, (load: LoadView) => number | undefined>;

interface TopOpts extends ListOpts {
  readonly sort: keyof typeof ORDERS;
  readonly once: boolean;
}

const NODE_HEADINGS = ['NODE', 'TASKS', 'CPU', 'MEMORY', 'DISK', 'NET IN', 'NET OUT'];
const SERVICE_HEADINGS = ['SERVICE', 'TASKS', 'CPU', 'MEMORY', 'NET IN', 'NET OUT', 'REQ/S', '5XX', 'P95'];
const REFRESH_MS = 2_000;
/** Two headings, the empty line between the tables, two lines for what is left out, a note, and the cursor's line. */
const OTHER_LINES = 7;

/** `shoal top`. */
export function topCommand(): Command {
  return listCommand('top', 'names of the services')
    .addOption(
      new Option('--sort <by>', 'the order of both lists').choices(Object.keys(ORDERS)).default('cpu'),
    )
    .option('--once', 'print once, also on a terminal', false)
    .action(async (opts: TopOpts, command: Command) => {
      const client = clientFor(command);
      const read = async (): Promise<ClusterLoadView> =>
        sorted(await callApi(client, 'GET /shoal/load'), opts.sort);
      const load = await read();
      if (opts.json) printJson(load);
      else if (opts.quiet) for (const { Name } of load.Services) console.log(Name);
      else if (opts.once || !new Terminal(process.stdout).isLive) console.log(topLines(load).join('\n'));
      else await showLive(load, read);
    });
}

function sorted(load: ClusterLoadView, by: TopOpts['sort']): ClusterLoadView {
  const order = (a: LoadView, b: LoadView): number => (ORDERS[by](b) ?? -1) - (ORDERS[by](a) ?? -1);
  return { ...load, Services: load.Services.toSorted(order), Nodes: load.Nodes.toSorted(order) };
}

/** Draws the screen again until Ctrl-C. It leaves the terminal's modes alone, so there is nothing to restore. */
async function showLive(first: ClusterLoadView, read: () => Promise<ClusterLoadView>): Promise<never> {
  const { stdout } = process;
  for (let load = first, note = ''; ;) {
    const lines = [...topLines(load, stdout.rows - OTHER_LINES), ...(note ? [note] : [])];
    const fitted = lines.map((line) => `${line.slice(0, stdout.columns - 1)}\x1b[K\n`);
    stdout.write(`\x1b[H${fitted.join('')}\x1b[J`);
    await sleep(REFRESH_MS);
    try {
      [load, note] = [await read(), ''];
    } catch (error) {
      note = printable(`Not current: ${errorText(error)}`);
    }
  }
}

/** Returns both tables with at most `rowsMax` rows together. Nodes get at least a third of these. */
export function topLines(
  { At, Nodes, Services }: ClusterLoadView,
  rowsMax = Number.POSITIVE_INFINITY,
): string[] {
  const nodes = Nodes.slice(0, Math.max(1, Math.floor(rowsMax / 3), rowsMax - Services.length));
  const services = Services.slice(0, Math.max(1, rowsMax - nodes.length));
  // The live view has one line for each row.
  const table = Number.isFinite(rowsMax) ? tableLines : fittedLines;
  const more = (count: number): string[] => (count > 0 ? [`and ${count} more`] : []);
  return [
    ...table(NODE_HEADINGS, nodes.map(nodeRow)),
    ...more(Nodes.length - nodes.length),
    '',
    ...table(SERVICE_HEADINGS, services.map(serviceRow)),
    ...more(Services.length - services.length),
    ...(At === undefined ? ['The leader is new, and has its first measurement within 40 seconds.'] : []),
  ];
}

function nodeRow(node: ClusterLoadView['Nodes'][number]): string[] {
  const cores = node.CPUPercent === undefined ? undefined : Math.round(node.CPUPercent) / 100;
  return [
    node.State === 'ready' ? node.Name : `${node.Name} (${node.State})`,
    cell(node.Tasks),
    partOf(cores, node.Cores, decimal, ' cores'),
    partOf(node.MemoryBytes, node.MemoryTotalBytes, humanSize),
    partOf(node.DiskBytes, node.DiskTotalBytes, humanSize),
    ...trafficCells(node),
  ];
}

function serviceRow(service: ClusterLoadView['Services'][number]): string[] {
  return [
    service.Name,
    service.Idle ?? `${service.Tasks}/${service.DesiredTasks}`,
    cell(service.CPUPercent, percent),
    cell(service.MemoryBytes, humanSize),
    ...trafficCells(service),
    cell(service.RequestsPerSecond, decimal),
    cell(service.Errors, (errors) => percent((100 * errors) / (service.Requests || 1))),
    cell(service.LatencyP95Ms, milliseconds),
  ];
}

function trafficCells({ ReceivedBytesPerSecond, SentBytesPerSecond }: LoadView): string[] {
  return [cell(ReceivedBytesPerSecond, bytesPerSecond), cell(SentBytesPerSecond, bytesPerSecond)];
}
