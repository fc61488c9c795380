import type { ChangedService } from '#proto/types/deployment.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { isJob, type ServiceSpec } from '#proto/types/specs.ts';
import { isStep } from '../../orchestrator/roles.ts';
import { desiredOf } from '../../orchestrator/rollout/readiness.ts';
import type { ServiceState } from '../../orchestrator/service-state.ts';
import { hasFinished } from '../../orchestrator/stops.ts';
import { changesTasks } from '../../orchestrator/wanted-spec.ts';

/* The label `shoal.restart-with` in a deployment. A follower has no change of its own containers, and restarts after another service. */

interface Candidate {
  readonly wanted: ServiceSpec;
  readonly state: ServiceState | undefined;
  readonly entry: ChangedService | undefined;
}

/** Returns the followers, each with the members after which it restarts. The result stays the same while members are written. */
export function followersOf<Member extends Candidate>(
  members: readonly Member[],
  isRollback: boolean,
): Map<Member, Member[]> {
  const candidates = members.filter(
    (member) =>
      settingsOf(member.wanted).restartWith && mayRestart(member.state) && !getsNewContainers(member),
  );
  const followers = new Map<Member, Member[]>();
  if (candidates.length === 0) return followers;
  // A rollback runs no job.
  const replaced = new Set(
    members.filter((member) => getsNewContainers(member) && !(isRollback && isJob(member.wanted.mode))),
  );
  // The loop also visits the members that it adds.
  for (const cause of replaced)
    for (const member of candidates) {
      const { restartWith = [] } = settingsOf(member.wanted);
      if (!restartWith.some(({ fullNames }) => fullNames.includes(cause.wanted.name))) continue;
      followers.getOrInsert(member, []).push(cause);
      replaced.add(member);
    }
  return followers;
}

function getsNewContainers({ state, entry, wanted }: Candidate): boolean {
  if (state === undefined || state.service.stopped) return false;
  return changesTasks({ spec: entry?.before ?? state.service.spec }, wanted);
}

/** A step must not run twice. */
function mayRestart(state: ServiceState | undefined): boolean {
  if (state === undefined) return false;
  const { service } = state;
  if (service.stopped || service.asleep || desiredOf(service.spec) === 0) return false;
  return !isJob(service.spec.mode) && !isStep(service) && !hasFinished(state);
}
