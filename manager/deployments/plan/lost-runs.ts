import { endedAtMs } from '#scheduler/slots.ts';
import { awaitedRunOf, type LostRun, lostRunOf, lostRunText } from '../../orchestrator/due-jobs/due.ts';
import { awaitedStepsOf } from '../../orchestrator/due-jobs/holds.ts';
import { ServiceState } from '../../orchestrator/service-state.ts';
import { newestOf } from '../../orchestrator/slots.ts';
import { changesTasks } from '../../orchestrator/wanted-spec.ts';
import { isWritten, type Member, type Members } from './members.ts';
import { enter, type Transition, type TransitionInput } from './transition.ts';
import type { Cause } from './verdicts.ts';

/* What a deployment does when the data of its jobs goes back meanwhile. */

interface Loss extends LostRun {
  readonly member: Member;
}

/** Fails a deployment for a run that the leader would not repeat by itself, such as one that a user has undone. */
export function causeOfLostRun(input: TransitionInput, members: Members): Cause | undefined {
  const lost = lossesOf(input, members).find(({ isRepeatedAtOnce }) => !isRepeatedAtOnce);
  if (lost === undefined) return undefined;
  const { member, rewind, volume } = lost;
  const { name } = member.wanted;
  const text = member.state?.slots.some((slot) => endedAtMs(newestOf(slot)) > rewind.atMs)
    ? `it has completed, but a ${rewind.kind} replaced volume ${volume} while it ran, so some of its writes may be missing: deploy again to repeat it`
    : `during the deployment, ${lostRunText(lost)}`;
  return { service: name, message: `job ${name}: ${text}` };
}

/** Fails a rollback before it changes anything if its services would wait for a run, because a rollback starts none. */
export function causeOfUnfitRollback(
  { view, deployment }: TransitionInput,
  members: Members,
): Cause | undefined {
  if (deployment.spec.restores === undefined) return undefined;
  const awaited = members.all.flatMap(({ wanted }) => awaitedStepsOf(view, wanted));
  for (const step of new Set(awaited)) {
    const spec = members.byName(step.spec.name)?.wanted;
    const lost = spec && awaitedRunOf(new ServiceState(view, { ...step, spec, withoutRun: true }));
    if (!lost) continue;
    const remedy =
      'Roll back to the deployment that fits the data, or run "shoal deploy", which repeats the job';
    return {
      service: spec.name,
      message: `job ${spec.name} is due in that version, too: ${lostRunText(lost)}. ${remedy}`,
    };
  }
  return undefined;
}

/**
 * Has the deployment repeat its runs that a failover has met. A run that began before the failover and ended after it may have
 * left any part of its writes, so neither the old nor the new versions are known to fit the data.
 */
export function repeatLostRuns(input: TransitionInput, members: Members): Transition | undefined {
  const { status } = input.deployment;
  const losses = lossesOf(input, members).filter(
    ({ member }) => isWritten(member) || status.stage === 'observing',
  );
  if (losses.length === 0) return undefined;
  // If a new leader's clock is behind, an earlier run would count as lost, too.
  const fromMs = Math.max(...losses.map(({ rewind }) => rewind.atMs));
  if (fromMs > input.nowMs) return { status, requeueAtMs: fromMs };
  const changed = status.changed.map((entry) =>
    losses.some(({ member }) => member.entry === entry) ? { ...entry, isPending: true } : entry,
  );
  return { status: { ...enter(input, 'updating'), changed } };
}

function lossesOf({ deployment }: TransitionInput, members: Members): Loss[] {
  if (deployment.spec.restores !== undefined) return [];
  return members.all.flatMap((member) => {
    const { state, wanted } = member;
    const lost = state && lostRunOf(state);
    const counts = lost && lost.rewind.atMs > deployment.createdAtMs && !changesTasks(state.service, wanted);
    return counts ? { ...lost, member } : [];
  });
}
