import { setTimeout as sleep } from 'node:timers/promises';
import type { Command } from 'commander';
import type { ServiceExplanation } from '#manager/orchestrator/explain/service.ts';
import { clientFor } from './context.ts';
import type { EngineClient } from './engine-client.ts';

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
      await client.call('POST', `/shoal/services/${before.ID}/rebalance`);
      if (opts.detach) console.log(name);
      else console.log(movesBetween(before, await rebalanced(client, before.ID)).join('\n'));
    });
}

/** Waits until the rebalancing has ended. The leader rebalances an unhealthy service only after it has recovered. */
async function rebalanced(client: EngineClient, id: string): Promise<ServiceExplanation> {
  for (;;) {
    const now = await explanationOf(client, id);
    if (!now.Rebalancing) return now;
    await sleep(POLL_MS);
  }
}

async function explanationOf(client: EngineClient, name: string): Promise<ServiceExplanation> {
  return await client.call<ServiceExplanation>('GET', `/shoal/services/${encodeURIComponent(name)}/explain`);
}

/** Returns a line for each task that has another node now. */
function movesBetween(before: ServiceExplanation, after: ServiceExplanation): string[] {
  const nodes = new Map(before.Tasks.map((task) => [task.Name, task.Node]));
  const moved = after.Tasks.filter(({ Name, Node }) => nodes.has(Name) && nodes.get(Name) !== Node);
  if (moved.length === 0) return [`The tasks of ${after.Name} are spread as evenly as the nodes permit.`];
  return moved.map(
    ({ Name, Node }) => `${Name} moved from ${nodes.get(Name) ?? 'no node'} to ${Node ?? 'no node'}`,
  );
}
