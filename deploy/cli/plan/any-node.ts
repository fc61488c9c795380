import { callApi } from '#proto/api/client.ts';
import type { FailureCostView, PlanView } from '#proto/api/plans.ts';
import { refused } from '#proto/base/errors.ts';
import type { EngineClient } from '../engine-client.ts';
import { printJson, printTable } from '../output.ts';
import { withProgress } from '../progress/waiting.ts';

interface NodeLoss extends FailureCostView {
  readonly Node: string;
  /** The tasks that would not be replaced. Those of global services never are, and do not count. */
  readonly TasksWaiting: readonly string[];
  /** False if the forecast ended before every service had converged. */
  readonly Complete: boolean;
}

/** `shoal what-if`: forecasts the failure of each node that is not down. */
export async function showAnyNodeLoss(client: EngineClient, json: boolean): Promise<void> {
  const losses: NodeLoss[] = [];
  for (const { ID, Description, Status } of await callApi(client, 'GET /nodes')) {
    if (Status.State === 'down') continue;
    const name = Description.Hostname || ID;
    const plan = callApi(client, 'POST /shoal/plan', { body: { NodesDown: [ID] } });
    losses.push(
      nodeLossOf(name, (await withProgress(`forecasting the failure of ${name}`, plan)) as PlanView),
    );
  }
  losses.sort((a, b) => a.Node.localeCompare(b.Node));
  if (json) return printJson(losses);
  printTable(['IF IT FAILS', 'QUORUM', 'TASKS', 'MEMORY', 'DATA', 'ROUTES'], losses.map(lossRow));
  console.log('\nFor the tasks and causes: shoal what-if node-down NODE');
}

export function nodeLossOf(Node: string, { Loss, Services, Complete }: PlanView): NodeLoss {
  if (Loss === undefined)
    throw refused('the manager runs an older release: upgrade it, or use "shoal what-if node-down NODE"');
  const TasksWaiting = Services.flatMap(({ Tasks }) => Tasks)
    .filter(({ Reason }) => Reason !== undefined)
    .map(({ Name }) => Name);
  return { Node, ...Loss, TasksWaiting, Complete };
}

export function lossRow(loss: NodeLoss): string[] {
  const waiting = loss.TasksWaiting.length;
  return [
    loss.Node,
    loss.HasQuorum ? 'ok' : 'LOST',
    waiting > 0 ? `${waiting} not replaced` : loss.Complete ? 'ok' : 'unknown',
    cellOf({ 'too little on': loss.Overfull }),
    cellOf({ 'unavailable:': loss.VolumesUnavailable, 'loses writes:': loss.VolumesReplaced }),
    cellOf({ 'down:': loss.RoutesDown, 'interrupted:': loss.RoutesInterrupted }),
  ];
}

function cellOf(findings: Readonly<Record<string, readonly string[]>>): string {
  const found = Object.entries(findings).filter(([, names]) => names.length > 0);
  return found.map(([what, names]) => `${what} ${names.join(', ')}`).join('; ') || 'ok';
}
