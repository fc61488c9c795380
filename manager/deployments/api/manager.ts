import type { ManagerApiModules } from '../../api/manager.ts';
import type { Change } from '../../store/changes.ts';
import type { Deployments } from '../control/deployments.ts';
import type { PreparedStack } from '../control/prepare.ts';
import type { BuiltImages } from '../history/built-images.ts';
import type { Releases } from '../history/releases.ts';
import type { StackRollbacks } from '../history/rollbacks.ts';

export interface DeploymentControl {
  readonly deployments: Deployments;
  readonly stackRollbacks: StackRollbacks;
  readonly builtImages: BuiltImages;
  readonly releases: Releases;
  /** Throws what `deployments.submit` would throw because of its caller. Returns the new owners, which a forecast needs. */
  checkDeployment(prepared: PreparedStack): readonly Change[];
}

export type DeploymentManager = ManagerApiModules & { readonly control: DeploymentControl };
