import type { Clock } from '#proto/base/clock.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import type { Namespace } from '#proto/types/settings/task-table.ts';
import { TASK_LABEL } from '#proto/types/specs.ts';
import type { HostConfig } from '../../core/containers/container-types.ts';
import type { Containers } from '../../core/engine.ts';
import type { TaskContext } from '../executor.ts';
import { EXPLAIN_MS } from './port-waits.ts';

const POLL_MS_MIN = 20;
const POLL_MS_MAX = 1_000;

const MODE_KEYS = { network: 'NetworkMode', pid: 'PidMode', ipc: 'IpcMode' } as const satisfies Record<
  Namespace,
  keyof HostConfig
>;

interface Modules {
  readonly clock: Pick<Clock, 'monotonicMs' | 'sleep'>;
  readonly containers: Pick<Containers, 'withLabel'>;
}

/**
 * Waits until the container of the task that this one joins runs, and returns the modes that share its namespaces; none if the
 * task joins no other. If that task has ended, the wait lasts until the managers stop this one, so that it counts as no failure.
 */
export async function awaitJoined(
  { task: { joinedTaskId }, revision }: TaskContext,
  { clock, containers }: Modules,
  signal: AbortSignal,
  explain?: (reason: string | undefined) => void,
): Promise<HostConfig> {
  if (joinedTaskId === undefined) return {};
  const { joins, joinedNamespaces } = settingsOf({ labels: revision.serviceLabels });
  for (const startMs = clock.monotonicMs(); ;) {
    const [other] = containers.withLabel(TASK_LABEL, joinedTaskId);
    const waitedMs = clock.monotonicMs() - startMs;
    const reason = `waits for task ${joinedTaskId} of service ${joins?.service}, whose namespaces it shares`;
    if (waitedMs >= EXPLAIN_MS) explain?.(other?.state.Running ? undefined : reason);
    if (other?.state.Running)
      return Object.fromEntries(joinedNamespaces.map((each) => [MODE_KEYS[each], `container:${other.id}`]));
    await clock.sleep(Math.min(Math.max(waitedMs / 10, POLL_MS_MIN), POLL_MS_MAX), signal);
  }
}
