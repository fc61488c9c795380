import type { Task } from '#proto/types/objects.ts';
import type { Problem } from '#proto/types/problem.ts';
import { endedAtMs } from '#scheduler/slots.ts';
import { endpointWaitOf } from '../../../orchestrator/endpoints.ts';
import { taskCounts } from '../../../orchestrator/explain/task-counts.ts';
import { isInFirstStart, unhealthyMsMaxOf } from '../../../orchestrator/lifecycle.ts';
import { UNPLACED_MS_MAX } from '../../../orchestrator/rollout/judge.ts';
import { refusingTasksOf, unhealthyTasksOf } from '../../../orchestrator/rollout/readiness.ts';
import type { ServiceState } from '../../../orchestrator/service-state.ts';
import { endedByItself, isLost, taskNameOf } from '../../../orchestrator/slots.ts';
import { isLostStep, whyFinal } from '../../../orchestrator/steps.ts';
import { lastStartMsOf } from '../../../orchestrator/stops.ts';
import { nodeKey, type ProblemContext, serviceSubject } from './context.ts';
import {
  type CrashLoop,
  crashLoopOf,
  doubtfulSlots,
  lastLinesCommand,
  nextAfterFailure,
  taskText,
  type Vacancy,
  vacancyOf,
} from './slots.ts';

/** Fewer errors in a minute, or a smaller share of the requests, are no problem. */
const ERRORS_MIN = 10;
const ERROR_SHARE_MIN = 0.05;
/** The errors of a lost node's tasks leave the counts of the last minute within this time. */
const ERRORS_OF_LOSS_MS = 2 * 60_000;

/** While a database changes its primary, no task passes. */
const ELECTION_MS_MAX = 15_000;

/** Returns the problems of a service that is no job. */
export function serviceProblems(state: ServiceState, context: ProblemContext): Problem[] {
  if (state.service.stopped) return [];
  const ofTasks = state.service.asleep ? undefined : taskProblemOf(state, context.nowMs);
  const errors = serverErrorsOf(state, context);
  const causedBy = errors && (ofTasks?.causedBy ?? ofTasks?.key ?? recentLossOf(state, context.nowMs));
  return [
    ofTasks ?? [],
    trafficProblemOf(state, context.nowMs) ?? endpointProblemOf(state, context.nowMs) ?? [],
    errors ? { ...errors, ...(causedBy && { causedBy }) } : [],
  ].flat();
}

function taskProblemOf(state: ServiceState, nowMs: number): Problem | undefined {
  const slots = doubtfulSlots(state);
  const [loop] = slots.flatMap((slot) => crashLoopOf(state, slot, nowMs) ?? []);
  if (loop !== undefined) return crashLoopProblem(state, loop);
  const [unhealthy] = unhealthyTasksOf(state);
  if (unhealthy !== undefined) return unhealthyProblem(state, unhealthy);
  const vacancies = slots.flatMap((slot) => vacancyOf(state, slot, nowMs) ?? []);
  const vacancy = vacancies.find(({ causedBy }) => causedBy === undefined) ?? vacancies[0];
  return vacancy && vacancyProblem(state, vacancy);
}

function trafficProblemOf(state: ServiceState, nowMs: number): Problem | undefined {
  const { view, service } = state;
  const refusing = refusingTasksOf(state);
  const sinceMs = Math.max(...refusing.map(({ updatedAtMs }) => updatedAtMs));
  if (refusing[0] === undefined || nowMs - sinceMs < ELECTION_MS_MAX) return undefined;
  return {
    ...{ key: `traffic/${service.id}`, kind: 'no-traffic', level: 'error' },
    subject: serviceSubject(view, service),
    summary: `service ${service.spec.name} refuses connections: no task passes its traffic check`,
    cause: `task ${taskNameOf(service, refusing[0])}: ${refusing[0].status.message}`,
    next: `shoal logs --since 5m ${service.spec.name}`,
  };
}

/** A service without any endpoint starts no task, which is a problem of its own. */
function endpointProblemOf({ view, service }: ServiceState, nowMs: number): Problem | undefined {
  const wait = service.endpoint && endpointWaitOf(view, service);
  const sinceMs = view.revision(service.id, service.specVersion)?.createdAtMs ?? service.updatedAtMs;
  if (wait === undefined || nowMs - sinceMs < UNPLACED_MS_MAX) return undefined;
  return {
    ...{ key: `traffic/${service.id}`, kind: 'no-traffic', level: 'error', sinceMs },
    subject: serviceSubject(view, service),
    summary: `service ${service.spec.name} waits for ${wait.what}`,
    cause: wait.why,
    next: `docker service inspect ${service.spec.name}`,
  };
}

function unhealthyProblem(state: ServiceState, task: Task): Problem {
  const { view, service } = state;
  return {
    ...{ key: `health/${service.id}`, kind: 'unhealthy', level: 'error', sinceMs: task.updatedAtMs },
    subject: serviceSubject(view, service),
    summary: `service ${service.spec.name} is unhealthy; ${fateOfUnhealthy(state, task)}`,
    cause: taskText(state, task),
    next: lastLinesCommand(service.spec.name),
  };
}

function fateOfUnhealthy({ view, service }: ServiceState, task: Task): string {
  if (isInFirstStart(view, task)) return 'its task is not stopped, because it may be initialising its data';
  const limitMs = unhealthyMsMaxOf(view, service);
  return limitMs === false
    ? 'its task is not replaced'
    : `its task is replaced if that lasts ${limitMs / 1_000} s`;
}

function crashLoopProblem(state: ServiceState, { task, sinceMs, restarts }: CrashLoop): Problem {
  const { view, service } = state;
  const { name } = service.spec;
  return {
    ...{ key: `tasks/${service.id}`, kind: 'crash-loop', level: 'error' },
    ...(sinceMs !== undefined && { sinceMs }),
    subject: serviceSubject(view, service),
    summary: `service ${name} keeps failing: ${restarts} restart${restarts === 1 ? '' : 's'}`,
    cause: taskText(state, task),
    next: nextAfterFailure(state, task),
  };
}

/** Returns the problem of a service or job that has a slot without a task. */
export function vacancyProblem(state: ServiceState, { task, sinceMs, causedBy }: Vacancy): Problem {
  const { view, service } = state;
  const { name } = service.spec;
  const { running, desired } = taskCounts(view, view.nodes, service);
  const end = endedByItself(task) || isLostStep(state, task) ? `; ${whyFinal(state, task)}` : '';
  return {
    ...{ key: `tasks/${service.id}`, kind: 'too-few-tasks', sinceMs },
    level: running === 0 ? 'error' : 'warning',
    subject: serviceSubject(view, service),
    summary: `service ${name} runs ${running} of ${Math.max(desired, running + 1)} tasks`,
    cause: `${taskText(state, task)}${end}`,
    next: `shoal service explain ${name}`,
    ...(causedBy !== undefined && { causedBy }),
  };
}

function serverErrorsOf({ view, service }: ServiceState, context: ProblemContext): Problem | undefined {
  // The counts still include requests that came while the service was stopped.
  if (context.nowMs - lastStartMsOf(service) < ERRORS_OF_LOSS_MS) return undefined;
  const recent = context.requests?.recentOf(service.id);
  const { requests = 0, serverErrors = 0 } = recent?.lastMinute ?? {};
  if (serverErrors < ERRORS_MIN || serverErrors < ERROR_SHARE_MIN * requests) return undefined;
  // The problem stays, because errors that come in bursts would otherwise never raise an alert.
  const recovery = recent?.sinceLastError ? `, but none of the latest ${recent.sinceLastError}` : '';
  const { name } = service.spec;
  return {
    ...{ key: `errors/${service.id}`, kind: 'server-errors', level: 'error' },
    subject: serviceSubject(view, service),
    summary: `service ${name} failed ${Math.round((100 * serverErrors) / requests)} % of its requests in the last minute${recovery}`,
    cause: `${serverErrors} of ${requests} requests of the last minute got a 5xx status or an incomplete response`,
    next: `shoal logs --since 5m ${name}`,
  };
}

/** Returns the key of the problem of a node that has just been lost with a task of the service. */
function recentLossOf({ view, tasks }: ServiceState, nowMs: number): string | undefined {
  const lost = tasks.find(({ nodeId, task }) => {
    if (!isLost({ nodeId }, view.nodes)) return false;
    const lostMs = (nodeId && view.nodes.get(nodeId)?.status.sinceMs) ?? endedAtMs(task);
    return nowMs - lostMs < ERRORS_OF_LOSS_MS;
  });
  return lost?.nodeId && nodeKey(lost.nodeId);
}
