import type { EngineClient } from '#deploy/cli/engine-client.ts';
import { CONTROL_PORT, clientOf } from '#deploy/local/cluster.ts';
import { type LocalNode, signalDaemon } from '#deploy/local/daemon.ts';
import type { AgentProcesses } from './agent-processes.ts';
import { slotKey } from './protocol.ts';
import { until } from './waits.ts';

export interface NodeView {
  readonly ID: string;
  readonly Version: { readonly Index: number };
  readonly UpdatedAt: string;
  readonly Spec: { readonly Role: string };
  readonly Description: { readonly Hostname?: string };
  readonly Status: { readonly State: string };
  readonly ManagerStatus?: { readonly Leader?: boolean };
}

/**
 * Ends the agent with the most tasks. Returns the milliseconds from the node's change to Down until other agents have received
 * a successor for each of its tasks. Removes the node afterwards, so that no update waits for its return.
 */
export async function loseNode(
  client: EngineClient,
  agents: AgentProcesses,
  signal: AbortSignal,
): Promise<number> {
  const [nodeId = ''] = await agents.ask('busiestNode');
  const before = await slotsOn(client, nodeId, signal);
  const lostAtMs = Date.now();
  await agents.ask('lose', nodeId);
  const downAtMs = await whenDown(client, nodeId, signal);
  // The node may have got more tasks until it was down.
  const slots = [...new Set([...before, ...(await slotsOn(client, nodeId, signal))])];
  if (slots.length === 0) throw new Error(`the lost node ${nodeId} had no tasks`);
  let assignedAtMs: number[] = [];
  await until(async () => {
    const answers = await agents.ask('assignedAtMs', slots);
    assignedAtMs = slots.map((_, index) => Math.max(...answers.map((times) => times[index] ?? 0)));
    return assignedAtMs.every((atMs) => atMs >= Math.max(lostAtMs, downAtMs));
  }, signal);
  await client.call('DELETE', `/nodes/${nodeId}`, { query: { force: 'true' }, signal });
  return Math.max(...assignedAtMs) - downAtMs;
}

async function whenDown(client: EngineClient, nodeId: string, signal: AbortSignal): Promise<number> {
  const node = (): Promise<NodeView> => client.call('GET', `/nodes/${nodeId}`, { signal });
  await until(async () => (await node()).Status.State === 'down', signal);
  return Date.parse((await node()).UpdatedAt);
}

async function slotsOn(client: EngineClient, nodeId: string, signal: AbortSignal): Promise<string[]> {
  const query = { filters: JSON.stringify({ node: [nodeId] }) };
  const tasks = await client.call<{ ServiceID: string; Slot: number }[]>('GET', '/tasks', { query, signal });
  return tasks.map(({ ServiceID, Slot }) => slotKey(ServiceID, Slot));
}

export async function leaderOf(managers: readonly LocalNode[], signal: AbortSignal): Promise<LocalNode> {
  const query = { filters: JSON.stringify({ role: ['manager'] }) };
  const nodes = await clientOf(managers[0] as LocalNode).call<NodeView[]>('GET', '/nodes', { query, signal });
  const name = nodes.find(({ ManagerStatus }) => ManagerStatus?.Leader)?.Description.Hostname;
  const leader = managers.find((manager) => manager.name === name);
  if (leader === undefined) throw new Error('no manager leads');
  return leader;
}

/** Kills the leader. Returns the milliseconds until every agent has a session with another manager. */
export async function loseLeader(
  leader: LocalNode,
  agents: AgentProcesses,
  signal: AbortSignal,
): Promise<number> {
  const addr = `${leader.address}:${CONTROL_PORT}`;
  const startedAtMs = performance.now();
  await signalDaemon(leader, 'SIGKILL');
  await until(async () => (await agents.ask('waitingFor', addr)).every((count) => count === 0), signal);
  return performance.now() - startedAtMs;
}
