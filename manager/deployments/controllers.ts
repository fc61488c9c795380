import { CORE_CONTROLLERS } from '../leader/controllers.ts';
import { PASS_LIMITS } from '../leader/loop.ts';
import type { ReconcileOpts } from '../leader/reconcile.ts';
import { dueJobController } from '../orchestrator/due-jobs/controller.ts';
import { rotationController } from '../orchestrator/rotations.ts';
import { deploymentController } from './plan/controller.ts';
import { expiryController } from './removal/controller.ts';

/** Those that write specs come last: no controller may act on a spec whose version is not committed. */
export const CONTROLLERS = [
  ...CORE_CONTROLLERS,
  expiryController,
  dueJobController,
  rotationController,
  deploymentController,
];

/** What the leader's passes and a forecast run. */
export const RECONCILE_OPTS: ReconcileOpts = { ...PASS_LIMITS, controllers: CONTROLLERS };
