import type { ServiceJson, TaskJson } from '#proto/api/docker.ts';
import type { ServiceHealth } from '#proto/api/observing.ts';
import type { RolloutView } from '#proto/api/services.ts';
import { type State, serviceState } from '../tones.ts';
import { type Run, runsOf } from './runs.ts';
import { updateState } from './summary.ts';
import type { TaskRow } from './tasks.ts';

const TASKS_MAX = 3;

/** Returns the state of a service that was just changed. Its health comes later than its update, and counts old tasks. */
export function changeState(service: ServiceJson, health: ServiceHealth): State {
  const tone = updateState(service)?.tone;
  if (tone === 'error') return { tone, text: 'paused' };
  return serviceState(tone === 'busy' && health === 'running' ? 'updating' : health);
}

/** Returns the task that has made the update fail, and the first ones that should run and do not. */
export function tellingTasks(
  rollout: Pick<RolloutView, 'RolledBack' | 'Cause'>,
  rows: readonly TaskRow[],
): TaskRow[] {
  const named = (rollout.RolledBack ?? rollout.Cause)?.TaskID;
  const waiting = rows.filter(
    ({ id, isCurrent, isRunning, state }) => id !== named && isCurrent && !isRunning && state.tone !== 'done',
  );
  return [...rows.filter(({ id }) => id === named), ...waiting].slice(0, TASKS_MAX);
}

/** Returns the run of a job that was requested last; undefined until it has a task. */
export function awaitedRun({ Spec, JobStatus }: ServiceJson, tasks: readonly TaskJson[]): Run | undefined {
  const own = tasks.filter(({ JobIteration }) => JobIteration?.Index === JobStatus?.JobIteration.Index);
  return runsOf(own, Spec.Mode.GlobalJob !== undefined)[0];
}
