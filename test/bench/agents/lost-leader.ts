import { CONTROL_PORT } from '#deploy/local/cluster.ts';
import { type LocalNode, signalDaemon, startDaemon } from '#deploy/local/daemon.ts';
import type { AgentProcesses } from './agent-processes.ts';
import { gauges } from './metrics.ts';

/**
 * Moves all agents to the leading manager and kills it; returns how many of them a second begin a session with the others. Throws
 * if an agent was taken for down meanwhile. The manager returns afterwards.
 */
export async function agentsHeardAgain(
  managers: readonly LocalNode[],
  agents: AgentProcesses,
  signal: AbortSignal,
): Promise<number> {
  const leader = managers[(await gauges(managers, 'swarm_manager_leader')).indexOf(1)];
  if (leader === undefined) throw new Error('no manager leads');
  const addr = `${leader.address}:${CONTROL_PORT}`;
  const moved = await agents.moveTo(addr, signal);
  const startedAtMs = performance.now();
  await signalDaemon(leader, 'SIGKILL');
  await agents.untilWithout(addr, signal);
  const tookMs = performance.now() - startedAtMs;
  const others = managers.filter((manager) => manager !== leader);
  // The killed manager's own node may be down.
  const down = Math.max(...(await gauges(others, 'swarm_manager_nodes{state="down"}')));
  if (down > 1) throw new Error(`${down} nodes were taken for down after one manager was killed`);
  await startDaemon(leader);
  return (moved * 1_000) / tookMs;
}
