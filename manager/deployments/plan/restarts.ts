import { isJob } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import type { ServiceState } from '../../orchestrator/service-state.ts';
import { activeOf, hasSucceeded, newestOf, type Slot } from '../../orchestrator/slots.ts';
import { isLostStep } from '../../orchestrator/steps.ts';
import { mayStartAtMs, needsRestartDecision, successorTask } from '../../orchestrator/succession.ts';
import { isReplaceable } from '../../orchestrator/update-progress.ts';
import type { Change } from '../../store/changes.ts';

/**
 * Gives each slot that was down before `sinceMs` one more start. Its restart policy may have given up, or may wait for minutes
 * after many failures, while the deployment may have removed their cause.
 */
export function restartsOf(state: ServiceState, sinceMs: number): Change[] {
  if (isJob(state.service.spec.mode)) return [];
  return state.slotsToCheck
    .filter((slot) => isReplaceable(state, slot))
    .flatMap((slot) => maybeRestart(state, slot, sinceMs));
}

function maybeRestart(state: ServiceState, slot: Slot, sinceMs: number): Change[] {
  const last = newestOf(slot);
  if (last.createdAtMs >= sinceMs || state.isOutdated(last)) return [];
  if (needsRestartDecision(slot) || isLostStep(state, last))
    return hasSucceeded(state.service, last) ? [] : [successorTask(state, slot, { startFirst: true })];
  const isDelayed =
    activeOf(slot).includes(last) && last.desired === TaskState.Ready && last.startAfterMs !== undefined;
  if (!isDelayed) return [];
  const others = { ...slot, tasks: slot.tasks.filter((task) => task !== last) };
  const isAlone = mayStartAtMs(state, others, { ...last, startAfterMs: 0 }, false) === 0;
  return isAlone ? [{ kind: 'setDesired', taskId: last.id, desired: TaskState.Running }] : [];
}
