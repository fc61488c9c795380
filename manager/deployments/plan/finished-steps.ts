import type { ChangedService } from '#proto/types/deployment.ts';
import { isJob } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { stateOf } from '../../orchestrator/in-scope.ts';
import { presentService } from '../../orchestrator/plan-difference.ts';
import { hasSucceeded } from '../../orchestrator/slots.ts';
import type { Change } from '../../store/changes.ts';
import type { StepInput } from './step.ts';

/**
 * Removes a deployment's tasks from the slots that had finished before it. With the old spec those slots are then finished
 * again, so that a rollback runs no old migration on newer data.
 */
export function removalsOfLaterRuns(
  { view, deployment }: StepInput,
  { serviceId, before }: ChangedService,
): Change[] {
  const service = presentService(view, serviceId);
  if (service === undefined || before === undefined || isJob(before.mode)) return [];
  return stateOf(view, service).slots.flatMap(({ tasks }) => {
    const last = tasks.findLast(({ createdAtMs }) => createdAtMs < deployment.createdAtMs);
    if (last === undefined || !hasSucceeded({ ...service, spec: before }, last)) return [];
    const later = tasks.slice(tasks.indexOf(last) + 1);
    return later.map(({ id }): Change => ({ kind: 'setDesired', taskId: id, desired: TaskState.Remove }));
  });
}
