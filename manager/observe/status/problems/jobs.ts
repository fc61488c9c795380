import { taskVersionOf } from '#proto/types/job-schedule.ts';
import type { Problem } from '#proto/types/problem.ts';
import { endedAtMs, isActive } from '#scheduler/slots.ts';
import { failedTaskOf } from '../../../orchestrator/jobs.ts';
import { nextRunMs, scheduleOf } from '../../../orchestrator/schedules/settings.ts';
import type { ServiceState } from '../../../orchestrator/service-state.ts';
import { newestOf } from '../../../orchestrator/slots.ts';
import { serviceSubject, timeText } from './context.ts';
import { vacancyProblem } from './services.ts';
import { doubtfulSlots, lastLinesCommand, taskText, vacancyOf } from './slots.ts';

/** A run that outlasts the next scheduled time by less than this has only made the job skip that time. */
const OVERDUE_MS = 15 * 60_000;

type Fault = Pick<Problem, 'kind' | 'summary' | 'cause' | 'next' | 'sinceMs' | 'causedBy'>;

/** Returns the problem of a job. A failure lasts until a later run has completed, or the job is changed and runs again. */
export function jobProblemOf(state: ServiceState, nowMs: number): Problem | undefined {
  const { view, service } = state;
  const fault = failureOf(state) ?? obstacleOf(state, nowMs) ?? delayOf(state, nowMs);
  return (
    fault && { ...fault, key: `job/${service.id}`, level: 'error', subject: serviceSubject(view, service) }
  );
}

function failureOf(state: ServiceState): Fault | undefined {
  const { spec, schedule } = state.service;
  const fault = {
    kind: 'job-failed',
    summary: `job ${spec.name} has failed`,
    next: lastLinesCommand(spec.name),
  } as const;
  const task = failedTaskOf(state, true);
  if (task !== undefined) return { ...fault, cause: taskText(state, task), sinceMs: endedAtMs(task) };
  const run = schedule?.runs.findLast(({ result }) => result === 'completed' || result === 'failed');
  if (run?.result !== 'failed') return undefined;
  const cause = `its run of ${timeText(run.dueMs)}: ${run.error ?? 'no task completed'}`;
  return { ...fault, cause, sinceMs: run.endedAtMs ?? run.startedAtMs };
}

function obstacleOf(state: ServiceState, nowMs: number): Fault | undefined {
  const run = taskVersionOf(state.service);
  const [vacancy] = doubtfulSlots(state)
    .filter((slot) => isActive(newestOf(slot)) && newestOf(slot).specVersion === run)
    .flatMap((slot) => vacancyOf(state, slot, nowMs) ?? []);
  const summary = `job ${state.service.spec.name} cannot start`;
  return vacancy && { ...vacancyProblem(state, vacancy), kind: 'job-overdue', summary };
}

function delayOf({ service }: ServiceState, nowMs: number): Fault | undefined {
  const run = service.schedule?.runs.at(-1);
  const settings = scheduleOf(service.spec);
  if (run === undefined || run.endedAtMs !== undefined || !settings || settings.suspended) return undefined;
  const dueMs = nextRunMs(settings, run.startedAtMs);
  if (dueMs === undefined || nowMs - dueMs < OVERDUE_MS) return undefined;
  const { name } = service.spec;
  return {
    ...{ kind: 'job-overdue', sinceMs: dueMs, next: `shoal service schedule ${name}` },
    summary: `job ${name} is overdue`,
    cause: `its run of ${timeText(run.dueMs)} has not ended, so that of ${timeText(dueMs)} has not begun`,
  };
}
