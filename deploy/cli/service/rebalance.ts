import type { Command } from 'commander';
import { callApi, type Transport } from '#proto/api/client.ts';
import type { ServiceExplanation } from '#proto/api/services.ts';
import { clientFor } from '../context.ts';
import type { EngineClient } from '../engine-client.ts';
import { NO_DEADLINE, waitUntil } from '../progress/wait.ts';

const POLL_MS = 500;

/** `shoal service rebalance`. */
export function addRebalance(service: Command): void {
  service
    .command('rebalance <service>')
    .description('Move running tasks to nodes with fewer tasks of the service, a few at a time')
    .option('-d, --detach', 'do not wait until they have moved', false)
    .action(async (name: string, opts: { detach: boolean }, command: Command) => {
      const client = clientFor(command);
      const before = await explanationOf(client, name);
      await callApi(client, 'POST /shoal/services/{id}/rebalance', { id: before.ID });
      if (opts.detach) console.log(name);
      else console.log(movesBetween(before, await rebalanced(client, before)).join('\n'));
    });
}

/** Waits until the rebalancing has ended. The leader rebalances an unhealthy service only after it has recovered. */
async function rebalanced(client: EngineClient, before: ServiceExplanation): Promise<ServiceExplanation> {
  const wait = { see: `shoal service explain ${before.Name}`, deadlineMs: NO_DEADLINE, pollMs: POLL_MS };
  return await waitUntil(wait, async ({ reader }) => {
    const now = await explanationOf(reader(client), before.ID);
    if (!now.Rebalancing) return { result: now };
    const progress = `service ${now.Name}: rebalancing, ${moveLines(before, now).length} tasks have moved`;
    const avoided = (now.AvoidedNodes ?? []).map(
      (node) => `tasks have failed on node ${node}: none moves there until 5 minutes after the failure`,
    );
    return { waiting: [progress, ...avoided] };
  });
}

async function explanationOf(client: Transport, name: string): Promise<ServiceExplanation> {
  return await callApi(client, 'GET /shoal/services/{id}/explain', { id: name });
}

function movesBetween(before: ServiceExplanation, after: ServiceExplanation): string[] {
  const lines = moveLines(before, after);
  return lines.length > 0 ? lines : [`The tasks of ${after.Name} are spread as evenly as the nodes permit.`];
}

/** Returns a line for each task that has another node now. */
function moveLines(before: ServiceExplanation, after: ServiceExplanation): string[] {
  const nodes = new Map(before.Tasks.map((task) => [task.Name, task.Node]));
  const moved = after.Tasks.filter(({ Name, Node }) => nodes.has(Name) && nodes.get(Name) !== Node);
  return moved.map(
    ({ Name, Node }) => `${Name} moved from ${nodes.get(Name) ?? 'no node'} to ${Node ?? 'no node'}`,
  );
}
