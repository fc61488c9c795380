import type { Clock } from '#proto/base/clock.ts';
import { servedPortsOf } from '#proto/types/settings/read.ts';
import type { ContainerSummary } from '../../core/engine.ts';
import type { NodeNetwork } from '../../core/networks/node-network.ts';
import type { TaskContext } from '../executor.ts';
import { DrainWait } from './drain-wait.ts';

/** Time for the task to answer UDP requests that arrived before its traffic was redirected. */
const UDP_ANSWERS_MS = 150;

interface Drain extends Pick<TaskContext, 'revision' | 'networks'> {
  readonly container: ContainerSummary;
  /** See `TaskController.drain`. */
  readonly drainMs: () => number | undefined;
}

interface DrainModules {
  readonly clock: Pick<Clock, 'monotonicMs' | 'sleep'>;
  readonly network: Pick<NodeNetwork, 'inboundConnections' | 'forgetFlows'>;
}

/** Waits for the clients of a task's published ports and virtual IPs. */
export async function drainBalanced(
  { revision, networks, container, drainMs }: Drain,
  { clock, network }: DrainModules,
  signal: AbortSignal,
): Promise<void> {
  const ports = servedPortsOf(revision);
  if (ports.length === 0 && (drainMs() === undefined || !networks.some(({ driver }) => driver === 'overlay')))
    return;
  const wait = new DrainWait(clock.monotonicMs());
  const connections = () => network.inboundConnections(container.id, container.state.Pid, ports);
  while (wait.goesOn(connections(), clock.monotonicMs(), drainMs()))
    await clock.sleep(wait.pauseMs(clock.monotonicMs()), signal);
  await network.forgetFlows(container.id, 'udp');
  if (ports.some(({ protocol }) => protocol === 'udp')) await clock.sleep(UDP_ANSWERS_MS, signal);
}
