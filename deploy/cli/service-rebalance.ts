import { setTimeout as sleep } from 'node:timers/promises';
import type { Command } from 'commander';
import { callApi } from '#proto/api/client.ts';
import type { ServiceExplanation } from '#proto/api/services.ts';
import { clientFor } from './context.ts';
import type { EngineClient } from './engine-client.ts';
import { ProgressDisplay } from './progress/display.ts';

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
  using display = new ProgressDisplay();
  for (;;) {
    const now = await explanationOf(client, before.ID);
    if (!now.Rebalancing) return now;
    display.show([`service ${now.Name}: rebalancing, ${moveLines(before, now).length} tasks have moved`]);
    await sleep(POLL_MS);
  }
}

async function explanationOf(client: EngineClient, name: string): Promise<ServiceExplanation> {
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
