import { isJob } from '#proto/types/specs.ts';
import { isTerminal, TaskState } from '#proto/types/states.ts';
import { isActive } from '#scheduler/slots.ts';
import { endpointWaitOf } from '../endpoints.ts';
import { unconfirmedStateMessage } from '../explain/task-reason.ts';
import { isUnhealthy } from '../lifecycle.ts';
import { currentUpdateOf, openCanaryOf, type ServiceState } from '../service-state.ts';
import { endedByItself, hasSucceeded, type Slot, taskNameOf } from '../slots.ts';
import { isReplaceable } from '../update-progress.ts';
import { activityOf, endOf } from './causes.ts';
import { isCurrent, type Readiness } from './readiness.ts';
import { slotsLeftWaiting } from './room.ts';

/** Returns what a service waits for until it runs its current spec; undefined if it waits for nothing. */
export function whatIsAwaited(state: ServiceState, { isUp, ready, desired }: Readiness): string | undefined {
  const { service } = state;
  const ofTask = isUp ? undefined : firstOpenTask(state);
  if (ofTask !== undefined) return ofTask;
  if (openCanaryOf(service))
    return `its canaries are observed; "shoal service promote ${service.spec.name}" ends that`;
  if (isUp) return undefined;
  const wait = endpointWaitOf(state.view, service);
  if (wait !== undefined) return `waits for ${wait.what}`;
  if (isJob(service.spec.mode) && desired === 0) return 'waits for a node that can run it';
  if (ready >= desired) return 'waits until its old tasks get no more requests';
  return currentUpdateOf(service)?.message ?? 'waits for its next task';
}

function firstOpenTask(state: ServiceState): string | undefined {
  const waiting = slotsLeftWaiting(state);
  for (const slot of state.slots.filter(({ key }) => !waiting.has(key))) {
    const described =
      isReplaceable(state, slot) || state.node(slot)?.status.state === 'unknown'
        ? describeOpenTask(state, slot)
        : undefined;
    if (described !== undefined) return described;
  }
  return undefined;
}

/** Describes the newest task of the current spec in a slot, unless it is healthy or has succeeded. */
function describeOpenTask(state: ServiceState, slot: Slot): string | undefined {
  const { service, view } = state;
  const tasks = slot.tasks.filter((each) => isCurrent(state, each));
  const task = tasks.findLast(isActive) ?? tasks.at(-1);
  if (task === undefined || hasSucceeded(service, task)) return undefined;
  const name = `task ${taskNameOf(service, task)}`;
  const unconfirmed = unconfirmedStateMessage(task, view.nodes);
  if (unconfirmed !== undefined) return `${name}: ${unconfirmed}`;
  if (task.status.state === TaskState.Running && !isJob(service.spec.mode) && !isUnhealthy(task))
    return undefined;
  const failed = task.attempt && !isTerminal(task.status.state) ? tasks.findLast(endedByItself) : undefined;
  const again = failed === undefined ? '' : `; the task before it ended with: ${endOf(failed)}`;
  return `${name} ${activityOf(state, task)}${again}`;
}
