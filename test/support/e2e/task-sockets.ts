import { statSync } from 'node:fs';
import { join } from 'node:path';
import { rootOf } from '#agent/core/linux/processes/process.ts';
import { waitFor } from '../wait-for.ts';
import type { E2eCluster } from './e2e-cluster.ts';

/** Creates a service with one task on a node, and returns the id of its container. `args` end with the image and command. */
export async function startService(
  cluster: E2eCluster,
  name: string,
  node: string,
  args: readonly string[],
): Promise<string> {
  const constraint = `node.hostname==${node}`;
  await cluster.docker('m1', 'service', 'create', '-dq', '--name', name, '--constraint', constraint, ...args);
  return await containerOf(cluster, name, node);
}

/** Waits for a running container of a service on a node, and returns its id. */
export function containerOf(cluster: E2eCluster, service: string, node: string): Promise<string> {
  const filters = { label: [`com.docker.swarm.service.name=${service}`] };
  return waitFor(`a task of ${service} runs on ${node}`, async () => {
    const [container] = await cluster.get<readonly { Id: string }[]>(node, '/containers/json', filters);
    return container?.Id ?? false;
  });
}

/** Returns a path to the socket of a service's task, through the mounts of its container. Throws if it has none. */
export async function socketOf(cluster: E2eCluster, service: string, node: string): Promise<string> {
  const id = await containerOf(cluster, service, node);
  const { State } = await cluster.get<{ State: { Pid: number } }>(node, `/containers/${id}/json`);
  const path = join(rootOf(State.Pid), '/run/shoal-api/docker.sock');
  statSync(path);
  return path;
}
