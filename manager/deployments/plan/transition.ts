import type {
  Deployment,
  DeploymentResult,
  DeploymentStage,
  DeploymentStatus,
} from '#proto/types/deployment.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import { isOver } from '#scheduler/slots.ts';
import type { ReconcileContext } from '../../orchestrator/controller.ts';
import { isLost } from '../../orchestrator/slots.ts';
import { keptDeployments } from '../../orchestrator/stacks.ts';
import type { Change } from '../../store/changes.ts';
import type { StoreView } from '../../store/view.ts';
import { settleObjects } from './objects.ts';

/** A deployment ends without the tasks of a removed service if they take longer to stop. */
export const STOP_WAIT_MS_MAX = 120_000;

/** Everything from which the next transition of a deployment is decided. */
export interface TransitionInput
  extends Pick<
    ReconcileContext,
    | 'imageFetches'
    | 'fileWrites'
    | 'failureLogs'
    | 'requests'
    | 'appliedVersions'
    | 'silentMachines'
    | 'leadsSinceMs'
  > {
  readonly view: StoreView;
  readonly deployment: Deployment;
  readonly nowMs: number;
}

/** The next status of a deployment, and the changes that share its transaction. */
export interface Transition {
  readonly status: DeploymentStatus;
  readonly changes?: readonly Change[];
  readonly requeueAtMs?: number;
}

export function withStatus(input: TransitionInput, status: DeploymentStatus): TransitionInput {
  return { ...input, deployment: { ...input.deployment, status } };
}

export function enter({ deployment, nowMs }: TransitionInput, stage: DeploymentStage): DeploymentStatus {
  return { ...deployment.status, stage, stageSinceMs: nowMs };
}

/** Returns the status of a deployment that has ended, without what was stored only to go back. */
export function endedStatus(
  { existing: _, movedPorts: _ports, filesBefore: _files, ...status }: DeploymentStatus,
  result: DeploymentResult,
  nowMs: number,
): DeploymentStatus {
  const changed = status.changed.map(({ before: _before, requestsBefore: _requests, ...entry }) => entry);
  return { ...status, changed, result, endedAtMs: nowMs };
}

/** Writes the result, and removes the networks, secrets and configs that are no longer needed. */
export function finish({ view, deployment, nowMs }: TransitionInput, result: DeploymentResult): Transition {
  const ending = { succeeded: result === 'succeeded', kept: keptDeployments(view, deployment.stack) };
  return {
    status: endedStatus(deployment.status, result, nowMs),
    changes: settleObjects(view, deployment, ending),
  };
}

export function removal(id: ServiceId): Change {
  return { kind: 'delete', table: 'service', id };
}

/** Returns until when the deployment waits for tasks of the services that it has removed; 0 if none still runs. */
export function stoppingUntilMs({ view, deployment }: TransitionInput): number {
  const stopping = deployment.status.changed.filter(({ serviceId, isLeft }) => {
    return (
      !isLeft &&
      view.services.get(serviceId)?.pendingDelete &&
      view.tasks.lazyByService(serviceId).some((task) => !isOver(task) && !isLost(task, view.nodes))
    );
  });
  return Math.max(0, ...stopping.map(({ atMs }) => atMs + STOP_WAIT_MS_MAX));
}
