import type { Command } from 'commander';
import { ApiError, callApi } from '#proto/api/client.ts';
import type { ScalingView, ServiceLoadView, TaskLoadView } from '#proto/api/services.ts';
import { clientFor } from '../context.ts';
import type { EngineClient } from '../engine-client.ts';
import { addList, printList } from '../list.ts';
import { addChartOptions, asksForChart, type ChartOpts, printChart } from '../load/chart.ts';
import { humanSize } from '../output.ts';

const HEADINGS = ['NAME', 'NODE', 'CPU', 'MEMORY', 'CONNECTIONS/S'];

/** `shoal service load`. */
export function addLoad(service: Command): void {
  addChartOptions(addList(service, 'load <service>', 'ids of the tasks, or the times of the points'))
    .description(
      'Show what the running tasks of a service use, or with --since its load over time; CPU 100% is one core',
    )
    .action(async (name: string, opts: ChartOpts, command: Command) => {
      if (asksForChart(opts)) return await printChart(clientFor(command), 'service', name, opts);
      const load = await readLoad(clientFor(command), name);
      const hasRequests = load.Tasks.some(({ RequestsPerSecond }) => RequestsPerSecond !== undefined);
      printList(opts, load.Tasks, {
        headings: hasRequests ? [...HEADINGS, 'REQUESTS/S'] : HEADINGS,
        row: (task) => [
          ...loadRow(load.Name, task),
          ...(hasRequests ? [task.RequestsPerSecond?.toFixed(1) ?? '-'] : []),
        ],
        key: ({ ID }) => ID,
        json: load,
      });
      if (opts.json || opts.quiet) return;
      if (load.Tasks.length === 0) console.error(`No task runs. ${pastHint(load.Name)}`);
      if (load.Scaling) console.log(`\n${scalingLines(load.Name, load.Scaling).join('\n')}`);
      if (load.Sleep !== undefined) console.log(`\n${load.Sleep}`);
    });
}

async function readLoad(client: EngineClient, name: string): Promise<ServiceLoadView> {
  try {
    return await callApi(client, 'GET /shoal/services/{id}/load', { id: name });
  } catch (error) {
    if (!(error instanceof ApiError) || error.status !== 404) throw error;
    throw new ApiError(error.status, `${error.message}. ${pastHint(name)}`);
  }
}

function pastHint(service: string): string {
  return `For earlier load: shoal service load ${service} --since 12h`;
}

/** Returns the lines that show a service's autoscaling settings and why it was last scaled. */
export function scalingLines(service: string, { Min, Max, Targets = [], LastChange }: ScalingView): string[] {
  return [
    `${service} autoscales with ${Min} to ${Max} tasks`,
    ...Targets.map((target) => `  ${target}`),
    ...(LastChange
      ? [`  scaled from ${LastChange.From} to ${LastChange.To} at ${LastChange.At}: ${LastChange.Reason}`]
      : []),
  ];
}

/** Returns a task's table row, with a dash for values that are not measured. CPU use is relative to one processor. */
export function loadRow(service: string, task: TaskLoadView): string[] {
  const { Slot, Node, NanoCPUs, MemoryBytes, ConnectionsPerSecond } = task;
  return [
    `${service}.${Slot || Node}`,
    Node,
    NanoCPUs === undefined ? '-' : `${(NanoCPUs / 1e7).toFixed(1)}%`,
    MemoryBytes === undefined ? '-' : humanSize(MemoryBytes),
    ConnectionsPerSecond === undefined ? '-' : ConnectionsPerSecond.toFixed(1),
  ];
}
