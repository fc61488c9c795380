import type { Service, Task } from '#proto/types/objects.ts';
import { isOneOff, settingsOf } from '#proto/types/settings/read.ts';
import { isJob, type ServiceSpec } from '#proto/types/specs.ts';
import { findByNames } from '#proto/types/stacks.ts';
import { TaskState } from '#proto/types/states.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import { endedAtMs, isActive } from '#scheduler/slots.ts';
import type { Change } from '../../store/changes.ts';
import type { StoreView } from '../../store/view.ts';
import type { Controller, Scope } from '../controller.ts';
import { servicesInScope, stateOf, volumesInScope } from '../in-scope.ts';
import { FAILURES_MAX, failedTaskOf } from '../jobs.ts';
import { isStep } from '../roles.ts';
import type { ServiceState } from '../service-state.ts';
import { activeOf, hasSucceeded, newestOf, tasksStillStopping } from '../slots.ts';
import { isBeingDeployed, servicesOfStack, stackOf } from '../stacks.ts';
import { stopWaitMs } from '../succession.ts';
import { boundVolumesOf } from '../volumes/bindings.ts';
import { awaitedRunOf, hasFinished, type LostRun, runsOf } from './due.ts';

/* A service that awaits the completion of a step has no tasks while the data lacks the step's run: its code would not fit. */

export interface Hold {
  readonly step: ServiceState;
  readonly lost: LostRun;
}

/** Stops the tasks of held services. Their successors wait as first tasks do. */
export const holdController: Controller = {
  name: 'holds',
  plan(view, { scope }) {
    const tasks = candidatesOf(view, scope).flatMap((service) => tasksToStop(view, service));
    return {
      changes: tasks.map(
        ({ id }): Change => ({ kind: 'setDesired', taskId: id, desired: TaskState.Shutdown }),
      ),
    };
  },
};

/** A step's database may be in another stack. */
function candidatesOf(view: StoreView, scope: Scope): Service[] {
  if (view.volumes.size === 0) return [];
  if (volumesInScope(view, scope).some(mayHold)) return [...view.services.all()];
  const services = servicesInScope(view, scope);
  const stacks = new Set(services.filter(isStep).flatMap((step) => stackOf(step) ?? []));
  return [...new Set([...services, ...[...stacks].flatMap((stack) => servicesOfStack(view, stack))])];
}

function mayHold({ data }: Volume): boolean {
  return data?.replacement?.holdsServices === true;
}

/**
 * A step may finish. So may a task that has passed the check since the rewind, as after a rollback, while a deployment runs the
 * step anew.
 */
function tasksToStop(view: StoreView, service: Service): Task[] {
  const hold = isStep(service) ? undefined : holdOf(view, service);
  if (hold === undefined) return [];
  const untilMs = hasFinished(hold.step) ? Number.POSITIVE_INFINITY : hold.lost.rewind.atMs;
  return view.tasks
    .byService(service.id)
    .filter((task) => isActive(task) && task.status.state > TaskState.New && task.createdAtMs <= untilMs);
}

/** Returns the lost run for which a service waits. A dump is loaded by a task of the service, so that comes first. */
export function holdOf(view: StoreView, service: Service): Hold | undefined {
  const steps = awaitedStepsOf(view, service.spec);
  if (steps.length === 0 || view.volumes.byService(service.id).some(({ data }) => data?.pendingLoad))
    return undefined;
  for (const step of steps.map((each) => stateOf(view, each))) {
    const lost = awaitedRunOf(step);
    if (lost !== undefined) return { step, lost };
  }
  return undefined;
}

/** Returns the services whose completion a service awaits, directly or through another of them. `shoal run` awaits none. */
export function awaitedStepsOf(view: StoreView, spec: ServiceSpec): Service[] {
  const directOf = (waiter: ServiceSpec): Service[] =>
    (settingsOf(waiter).dependsOn ?? []).flatMap(({ fullNames, condition }) =>
      condition === 'completed' ? (findByNames(view.services, fullNames) ?? []) : [],
    );
  const steps = new Set(isOneOff(spec) ? [] : directOf(spec));
  for (const step of steps) for (const earlier of directOf(step.spec)) steps.add(earlier);
  // Older releases may have stored a cycle. The earliest step comes first, because it holds the others up.
  return [...steps].filter((step) => step.spec.name !== spec.name).reverse();
}

/** scheduled: the leader or a deployment will start the run. undecided: a user must deploy or roll back. */
export function outlookOfHold({ step, lost }: Hold): 'scheduled' | 'running' | 'failed' | 'undecided' {
  if (!hasFinished(step)) return hasFailed(step) ? 'failed' : 'running';
  return lost.isRepeatedAtOnce || isBeingDeployed(step.view, step.service) ? 'scheduled' : 'undecided';
}

/** A step that its restart policy repeats without end has failed at its third restart, as a job has. */
function hasFailed(step: ServiceState): boolean {
  if (isJob(step.service.spec.mode)) return failedTaskOf(step, true) !== undefined;
  return step.slots.some((slot) => {
    const newest = newestOf(slot);
    if (hasSucceeded(step.service, newest)) return false;
    return activeOf(slot).length === 0 || (newest.attempt ?? 0) >= FAILURES_MAX;
  });
}

/** Returns when the last run that a task may have awaited has ended; Infinity during that run. The wait has no deadline. */
export function heldUntilMs({ view, service }: ServiceState, task: Task): number {
  if (view.volumes.size === 0) return 0;
  const hold = task.status.state === TaskState.New ? holdOf(view, service) : undefined;
  if (hold !== undefined) return outlookOfHold(hold) === 'running' ? Number.POSITIVE_INFINITY : 0;
  return awaitedStepsOf(view, service.spec)
    .flatMap((step) => stateOf(view, step).slots.flatMap(runsOf))
    .reduce((ms, run) => Math.max(ms, endedAtMs(run)), 0);
}

/** Returns why a task must not start with replaced data yet: a held service still runs, and would reach that data through it. */
export function waitForHeldTasks(
  view: StoreView,
  task: Task,
  nowMs: number,
): { readonly reason: string; readonly untilMs: number } | undefined {
  if (!view.volumes.byService(task.serviceId).some(mayHold)) return undefined;
  const volumes = boundVolumesOf(view, task).map(({ id }) => id);
  for (const service of view.services.all()) {
    const hold = holdOf(view, service);
    if (hold === undefined || !volumes.includes(hold.lost.volume)) continue;
    const state = stateOf(view, service);
    const untilMs = tasksStillStopping(view.tasks.byService(service.id), view.nodes)
      .filter(({ status }) => status.state >= TaskState.Starting)
      .reduce((ms, each) => Math.max(ms, each.updatedAtMs + stopWaitMs(state, each)), 0);
    if (untilMs > nowMs)
      return {
        reason: `waits for service ${service.spec.name} to stop, which does not fit the older data`,
        untilMs,
      };
  }
  return undefined;
}
