import { refused } from '#proto/base/errors.ts';
import { projectOf, projectOfName } from '#proto/types/access/owners.ts';
import type { DeploymentId } from '#proto/types/deployment.ts';
import { OBSERVE_DEFAULT_MS } from '#proto/types/deployment.ts';
import { deriveId } from '#proto/types/ids.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { networkIdsOf } from '#proto/types/specs.ts';
import type { TestRun } from '#proto/types/volumes/restore-test.ts';
import { newDeployment } from '../../deployments/control/deployments.ts';
import { servicesOfStack } from '../../orchestrator/stacks.ts';
import { specsIn } from '../../projects/names.ts';
import { checkQuota } from '../../projects/quota.ts';
import type { Change } from '../../store/changes.ts';
import type { Test } from './services.ts';

/* The stages `starting` and `checking` are each a deployment of the temporary stack, with its verdicts and log lines. */

export function deploymentIdOf({ copy, stage }: TestRun): DeploymentId {
  return deriveId(`${copy}/${stage}`);
}

/** Returns the deployment that adds the services of the test's stage. Throws like `checkProject`. */
export function deploymentOf(test: Test, services: readonly ServiceSpec[], nowMs: number): Change {
  const { view, stack, run } = test;
  checkProject(test, services);
  const spec = {
    services,
    networks: [...new Set(services.flatMap(({ task }) => networkIdsOf(task)))],
    ...{ secrets: [], configs: [], keepsOthers: true, replaces: false },
    observeMs: run.stage === 'starting' ? OBSERVE_DEFAULT_MS : 0,
    message: `${run.isKept ? 'restored copy' : 'restore test'} of ${stack}`,
    ...(isConfined(test) && { isConfined: true }),
  };
  return newDeployment(view, { stack: run.copy, spec }, deploymentIdOf(run), nowMs);
}

/** A schedule has no caller, so it also counts who has written the services. */
export function isConfined({ view, stack, run }: Test): boolean {
  return run.isConfined || servicesOfStack(view, stack).some((service) => service.isConfined);
}

/** Throws if the copy would give the stack's project the data of another, or if these further services exceed its quota. */
export function checkProject(test: Test, added: readonly ServiceSpec[]): void {
  const { view, stack, run } = test;
  const project = projectOfName(view, 'stack', stack);
  const projects = [
    ...run.volumes.map((name) => projectOfName(view, 'volume', name)),
    ...servicesOfStack(view, stack).map((service) => projectOf(view, 'service', service)),
  ];
  if (projects.some((each) => each !== project))
    throw refused(
      `a service or volume of the stack belongs to another project than ${project}: an administrator can move it with "shoal project update"`,
    );
  if (!isConfined(test)) return;
  const before = specsIn(view).flatMap((each) => (each.project === project ? each.spec : []));
  checkQuota(view, project, { before, after: [...before, ...added] });
}
