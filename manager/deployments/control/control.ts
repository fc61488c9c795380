import type { Caller } from '#proto/types/access/caller.ts';
import { firstStatus } from '#proto/types/deployment.ts';
import { deriveId } from '#proto/types/ids.ts';
import type { ManagerApiModules } from '../../api/manager.ts';
import { admitted } from '../../projects/guard.ts';
import type { Change } from '../../store/changes.ts';
import type { Store } from '../../store/view.ts';
import type { BuiltImages } from '../history/built-images.ts';
import type { StackRollbacks } from '../history/rollbacks.ts';
import type { Deployments } from './deployments.ts';
import type { PreparedStack } from './prepare.ts';

export interface DeploymentControl {
  readonly deployments: Deployments;
  readonly stackRollbacks: StackRollbacks;
  readonly builtImages: BuiltImages;
  /** Throws what `deployments.submit` would throw because of its caller. Returns the new owners, which a forecast needs. */
  checkDeployment(prepared: PreparedStack): readonly Change[];
}

export type DeploymentManager = ManagerApiModules & { readonly control: DeploymentControl };

/** Returns the changes of owners that a deployment would make, or throws what the guard would throw. Writes nothing. */
export function checkDeployment(
  store: Pick<Store, 'view' | 'draft'>,
  caller: Caller,
  { stack, spec, changes }: PreparedStack,
  nowMs: number,
): Change[] {
  const deployment = {
    id: deriveId<'deployment'>('plan'),
    stack,
    number: 0,
    spec,
    status: firstStatus(nowMs),
  };
  const all = admitted(store, caller, [...changes, { kind: 'putDeployment', deployment }]);
  return all.filter(({ kind }) => kind === 'putOwner');
}
