import { setTimeout as sleep } from 'node:timers/promises';
import { CONTROL_PORT } from '#deploy/local/cluster.ts';
import { type LocalNode, signalDaemon, startDaemon } from '#deploy/local/daemon.ts';
import type { AgentProcesses } from './agent-processes.ts';
import { gauge, gauges } from './metrics.ts';

const POLL_MS = 200;
const SESSIONS = 'shoal_dispatcher_sessions';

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
  await agents.moveTo(`${leader.address}:${CONTROL_PORT}`, signal);
  const others = managers.filter((manager) => manager !== leader);
  // The killed manager's own node stays away.
  const lost = (await gauge(leader, SESSIONS)) - 1;
  const expected = (await sessionsOf(others)) + lost;
  const startedAtMs = performance.now();
  await signalDaemon(leader, 'SIGKILL');
  while ((await sessionsOf(others)) < expected) {
    const down = await gauge(others[0] as LocalNode, 'swarm_manager_nodes{state="down"}');
    if (down > 1) throw new Error(`${down} nodes were taken for down after one manager was killed`);
    await sleep(POLL_MS, undefined, { signal });
  }
  const tookMs = performance.now() - startedAtMs;
  await startDaemon(leader);
  return (lost * 1_000) / tookMs;
}

async function sessionsOf(managers: readonly LocalNode[]): Promise<number> {
  return (await gauges(managers, SESSIONS)).reduce((sum, sessions) => sum + sessions, 0);
}
