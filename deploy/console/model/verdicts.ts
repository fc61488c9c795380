import type { DrainView } from '#proto/api/fleet.ts';
import type { RolloutView } from '#proto/api/services.ts';
import type { DeploymentStatusView } from '#proto/api/stacks.ts';
import type { StartedView, VolumeView } from '#proto/api/volumes.ts';
import { operationText } from '#proto/text/volumes.ts';
import type { DeploymentResult } from '#proto/types/deployment.ts';
import type { OperationKind } from '#proto/types/volumes/volume.ts';
import { bytesText, counted } from './format.ts';
import { aftermathOf } from './stack/deployments.ts';
import type { State } from './tones.ts';

/* Puts into words what the managers have decided about an action. */

export interface Verdict extends State {
  readonly details: readonly string[];
  /** The managers have finished, so it stays as it is. */
  readonly isOver: boolean;
}

type Details = readonly (string | undefined)[];

function verdictOf(tone: State['tone'], isOver: boolean): (text: string, details?: Details) => Verdict {
  return (text, details = []) => ({ tone, text, isOver, details: details.flatMap((each) => each ?? []) });
}

export const ongoing = verdictOf('busy', false);
export const succeeded = verdictOf('good', true);
const failed = verdictOf('error', true);
/** The managers are undoing the action, or keep trying. */
const failing = verdictOf('error', false);

const ACTIVITIES = {
  starting: 'is starting',
  updating: 'is being updated',
  'going-back': 'is being rolled back',
};

export function rolloutVerdict(rollout: RolloutView): Verdict {
  const { Service, Activity, Result, Cause, RolledBack, UpdateStatus, Ready, Desired, WaitsFor } = rollout;
  const count = `${Math.min(Ready, Desired)} of ${counted(Desired, 'task')} running`;
  if (RolledBack !== undefined) {
    const text = `The update of ${Service} has failed: ${RolledBack.Message}`;
    if (Result === undefined) return failing(text, [`It is being rolled back: ${count}.`, WaitsFor]);
    return failed(text, [
      Result === 'succeeded' ? 'It was rolled back.' : `So has its rollback: ${Cause?.Message}`,
    ]);
  }
  if (Activity === 'running-job') {
    if (Result === undefined) return ongoing(`The job ${Service} has not ended yet.`, [WaitsFor]);
    return Result === 'succeeded'
      ? succeeded(`The job ${Service} has completed.`)
      : failed(`The job ${Service} has failed: ${Cause?.Message}`);
  }
  if (Result === undefined) return ongoing(`${Service} ${ACTIVITIES[Activity]}: ${count}.`, [WaitsFor]);
  if (Result === 'succeeded') return succeeded(`${Service} has converged: ${count}.`);
  const pause = UpdateStatus?.State.endsWith('paused') ? 'Its update is paused.' : undefined;
  return failed(`${Service} has failed: ${Cause?.Message}`, [`${count}.`, pause]);
}

/** `isCurrent`: the secret still had the new value after these rollouts were read. */
export function rotationVerdicts(
  name: string,
  isCurrent: boolean,
  rollouts: readonly RolloutView[],
): Verdict[] {
  const others = rollouts.map(rolloutVerdict).filter(({ tone }) => tone !== 'good');
  if (!isCurrent)
    return [
      failed(`The rotation was undone: ${name} and its services do not have the new value.`),
      ...others,
    ];
  if (others.length === 0) {
    const services = rollouts.map(({ Service }) => Service).join(', ');
    return [succeeded(`${name} has the new value.`, [services ? `Updated: ${services}.` : undefined])];
  }
  return others.every(({ isOver }) => isOver)
    ? [failed(`${name} keeps the new value. If that is wrong, rotate it again.`), ...others]
    : others;
}

export function drainVerdict(node: string, { State, Remainders }: DrainView): Verdict {
  if (State === undefined) return failed(`${node} was activated or paused before its drain had finished.`);
  if (State === 'drained') return succeeded(`${node} is drained.`);
  const reasons = [...new Set(Remainders.map(({ Reason }) => Reason))];
  return Remainders.some(({ Blocked }) => Blocked)
    ? failing(`The drain of ${node} cannot finish, so keep its server running.`, reasons)
    : ongoing(`${node} is draining. Keep its server running.`, reasons);
}

/** `wanted` is the result that the action has asked for. */
export function deploymentVerdict(status: DeploymentStatusView, wanted: DeploymentResult): Verdict {
  const { Deployment, Result, Summary, Warnings = [] } = status;
  if (Result === undefined) return ongoing(`Deployment ${Deployment}: ${Summary}`);
  const ended = Result === wanted ? succeeded : failed;
  return ended(`Deployment ${Deployment}: ${Summary}`, [...aftermathOf(status), ...Warnings]);
}

const DONE: Readonly<Record<OperationKind, string>> = {
  move: 'has moved to',
  backup: 'was backed up on',
  standby: 'was copied to',
  failover: 'continues on',
  restore: 'is restored on',
  reset: 'is empty on',
  remove: 'is removed from',
};

export function operationVerdict(
  { OperationID }: StartedView,
  { Name, Operation, Outcomes }: VolumeView,
): Verdict {
  const outcome = Outcomes.find(({ ID }) => ID === OperationID);
  if (outcome?.Error !== undefined) return failed(`The ${outcome.Kind} was not completed: ${outcome.Error}`);
  if (outcome !== undefined) return succeeded(`Volume ${Name} ${DONE[outcome.Kind]} ${outcome.Node}.`);
  return Operation !== undefined && Operation.ID === OperationID
    ? ongoing(`Volume ${Name} is ${operationText(Operation, bytesText)}.`)
    : failed(`A later operation on ${Name} has ended, so the result of this one is no longer known.`);
}
