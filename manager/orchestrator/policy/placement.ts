import type { Caller } from '#proto/types/access/caller.ts';
import { countsAsManager, mayUseManagers } from '#proto/types/access/confinement.ts';
import type { DeploymentSpec } from '#proto/types/deployment.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import type { Change } from '../../store/changes.ts';
import type { StoreView } from '../../store/view.ts';
import { placementCheckOf } from '../placement.ts';
import type { Subject, Violation } from './rules.ts';

/* The scheduler keeps confined services off managers (proto/types/access/confinement.ts). */

/** Returns the changes of a caller who is not an administrator, with the services that they write marked as confined. */
export function confined(changes: readonly Change[]): Change[] {
  return changes.map((change) => {
    if (change.kind === 'putService') return { ...change, service: { ...change.service, isConfined: true } };
    if (change.kind === 'putRestoreTest' && change.restoreTest.run) {
      const run = { ...change.restoreTest.run, isConfined: true };
      return { ...change, restoreTest: { ...change.restoreTest, run } };
    }
    if (change.kind !== 'putDeployment') return change;
    const { deployment } = change;
    return { ...change, deployment: { ...deployment, spec: { ...deployment.spec, isConfined: true } } };
  });
}

/** Returns a deployment as the guard will store it for this caller, so that its plan chooses the same nodes. */
export function asStoredFor<Stack extends { readonly spec: DeploymentSpec }>(
  { rights }: Caller,
  prepared: Stack,
): Stack {
  return rights.isAdministrator ? prepared : { ...prepared, spec: { ...prepared.spec, isConfined: true } };
}

export function hasWorker({ nodes }: StoreView): boolean {
  return ![...nodes.all()].every(countsAsManager);
}

/** Returns a violation if only managers could run the tasks of a new spec, and the project may not use them. */
export function placementViolations(
  { view, project }: Pick<Subject, 'view' | 'project'>,
  { task }: Pick<ServiceSpec, 'task'>,
): Violation[] {
  if (mayUseManagers(view, project)) return [];
  const onManagers = { field: 'task.placement', exception: 'managers' };
  if (!hasWorker(view)) return [{ ...onManagers, found: 'tasks on managers, and the cluster has no worker' }];
  const suitable = [...view.nodes.all()].filter(placementCheckOf(task));
  if (suitable.length === 0 || !suitable.every(countsAsManager)) return [];
  return [{ ...onManagers, found: 'a placement that only managers meet' }];
}
