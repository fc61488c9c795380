import type { EndpointInfo } from '#proto/types/assignments.ts';
import type { EndpointConnections } from '../core/networks/node-network.ts';
import { targetsOf } from './plan/balancing.ts';
import type { PlanContext } from './plan/context.ts';
import type { NamespaceId } from './plan/fragment.ts';
import type { SandboxRecord } from './plan/sandbox-record.ts';
import type { ServiceGroup } from './plan/services.ts';
import { connectionsTo } from './plan/stale-flows.ts';

/** Counts open TCP connections by the address of their server; undefined if the namespace has too many to count. */
type Count = (
  namespace: NamespaceId,
  addresses: ReadonlySet<string>,
) => Promise<ReadonlyMap<string, number> | undefined>;

/** Returns the tasks of a service with their open connections. Lists the connections of each namespace once. */
export async function countByTask(
  group: ServiceGroup,
  sandboxes: ReadonlyMap<string, SandboxRecord>,
  context: PlanContext,
  count: Count,
): Promise<EndpointConnections[]> {
  const { endpoints } = group;
  // One of a task's names is the short id of its container.
  const byName = new Map([...sandboxes.values()].map((own) => [own.containerId.slice(0, 12), own]));
  const sandboxOf = ({ names }: EndpointInfo): SandboxRecord | undefined =>
    byName.get(names.find((name) => byName.has(name)) ?? '');
  const targets = endpoints.map((endpoint) => connectionsTo(endpoint, sandboxOf(endpoint), context));
  const wanted = new Map<NamespaceId, Set<string>>();
  for (const [namespace, address] of targets.flat()) wanted.getOrInsert(namespace, new Set()).add(address);
  const counts = new Map<NamespaceId, ReadonlyMap<string, number> | undefined>();
  for (const [namespace, addresses] of wanted) counts.set(namespace, await count(namespace, addresses));
  // With local preference, an active task of another node may get no connections from this one.
  const balanced = new Set(
    targetsOf(context.mesh, group, ({ taskId }) => taskId).map(({ address }) => address),
  );
  return endpoints.map(({ taskId }, i) => {
    const active = balanced.has(taskId);
    const parts = (targets[i] ?? []).map(([namespace, address]) => {
      const found = counts.get(namespace);
      return found === undefined ? Number.NaN : (found.get(address) ?? 0);
    });
    const open = parts.reduce((sum, part) => sum + part, 0);
    return Number.isNaN(open) ? { taskId, active } : { taskId, active, open };
  });
}
