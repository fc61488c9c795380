import type { Command } from 'commander';
import { callApi } from '#proto/api/client.ts';
import type {
  MemoryExplanation,
  RefusalView,
  ServiceExplanation,
  VolumeExplanation,
} from '#proto/api/services.ts';
import { clientFor } from '../context.ts';
import { humanSize, printJson } from '../output.ts';
import { scalingLines } from './load.ts';

/** `shoal service explain`. */
export function addExplain(service: Command): void {
  service
    .command('explain <service>')
    .description('Say why the tasks of a service are where they are, or why they wait')
    .option('--json', 'print the reply of the API', false)
    .action(async (name: string, opts: { json: boolean }, command: Command) => {
      const explanation = await callApi(clientFor(command), 'GET /shoal/services/{id}/explain', { id: name });
      if (opts.json) printJson(explanation);
      else console.log(explanationLines(explanation).join('\n'));
    });
}

/** Returns the explanation as text: a line for each task and volume, then the reasons why nodes cannot take another task. */
export function explanationLines(explanation: ServiceExplanation): string[] {
  const { Name, Tasks, Refusals, Volumes = [], Scaling, Memory } = explanation;
  const tasks = Tasks.map(
    (task) =>
      `${task.Name} ${task.Node === undefined ? 'has no node' : `on ${task.Node}`} (${task.State}): ${task.Reason}`,
  );
  return [
    ...(tasks.length === 0 ? [`${Name} has no tasks`] : tasks),
    ...Volumes.map(volumeLine),
    '',
    `One more task of ${Name}: ${roomFor(explanation)}`,
    ...Refusals.map(refusalLine),
    ...(Memory ? ['', ...memoryLines(Memory)] : []),
    ...(Scaling ? ['', ...scalingLines(Name, Scaling)] : []),
  ];
}

function memoryLines({ TaskBytes, IsReserved, Nodes }: MemoryExplanation): string[] {
  return [
    `Memory: a task ${IsReserved ? 'reserves' : 'has lately used'} ${humanSize(TaskBytes)}`,
    ...Nodes.map(
      ({ Name, FreeBytes, TotalBytes }) =>
        `  ${Name}: ${humanSize(Math.max(0, FreeBytes))} of ${humanSize(TotalBytes)} free${FreeBytes < TaskBytes ? ', so it comes last' : ''}`,
    ),
  ];
}

function volumeLine({ Name, Node, SizeBytes, Reason }: VolumeExplanation): string {
  const size = SizeBytes === undefined ? '' : ` (${humanSize(SizeBytes)})`;
  return `volume ${Name}${Node === undefined ? '' : ` on ${Node}`}${size}: ${Reason}`;
}

function roomFor({ FittingNodes, Refusals, Memory }: ServiceExplanation): string {
  const isShort = (name: string): boolean =>
    Memory?.Nodes.some(({ Name, FreeBytes }) => Name === name && FreeBytes < Memory.TaskBytes) === true;
  const { roomy, short } = Object.groupBy(FittingNodes, (name) => (isShort(name) ? 'short' : 'roomy'));
  const shortage = short && `too little free memory on ${short.join(', ')}`;
  if (roomy) return `room on ${roomy.join(', ')}${shortage ? `; ${shortage}` : ''}`;
  if (shortage) return `${shortage}; it would start there anyway`;
  // For a global service, nodes that already run its task count neither as fitting nor as refusing.
  return Refusals.length > 0 ? 'no node can run it' : 'every node has one';
}

function refusalLine({ Reason, Remedy, Sufficient }: RefusalView): string {
  return `  ${Reason}\n    ${Sufficient ? 'would help' : 'needed, with other changes'}: ${Remedy}`;
}
