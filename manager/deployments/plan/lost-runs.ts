import { lostRunOf, lostRunText } from '../../orchestrator/due-jobs/due.ts';
import type { Members } from './members.ts';
import type { StepInput } from './step.ts';
import type { Cause } from './verdicts.ts';
import { changesTasks } from './wanted-spec.ts';

/**
 * Fails a deployment during which data has gone back. If its own run is lost, the old versions fit the data. If a user has undone
 * an earlier run, the deployment must not repeat that: its plan did not say so.
 */
export function causeOfLostRun({ deployment }: StepInput, members: Members): Cause | undefined {
  if (deployment.spec.restores !== undefined) return undefined;
  for (const { state, wanted, entry } of members.all) {
    const lost = state && !changesTasks(state.service, wanted) ? lostRunOf(state) : undefined;
    if (lost === undefined || lost.rewind.atMs <= deployment.createdAtMs) continue;
    if (entry !== undefined || !lost.isRepeatedAtOnce)
      return {
        service: wanted.name,
        message: `job ${wanted.name}: during the deployment, ${lostRunText(lost)}`,
      };
  }
  return undefined;
}
