import { invalid } from '#proto/base/errors.ts';
import { type Route, route } from '#proto/http/router.ts';
import { type ApiRequest, emptyReply, json, type Reply } from '#proto/http/types.ts';
import { findService } from '../../control/lookup.ts';
import {
  type Deployment,
  deploymentsOf,
  type RestoredSpec,
  revisionsOf,
  type ServiceRevision,
  specOfRevision,
  specsOfDeployment,
} from '../../control/revisions.ts';
import { serviceSpec } from '../convert/service-spec.ts';
import { timestamp } from '../convert/time.ts';
import { type Handlers, numberQuery } from '../handlers.ts';
import type { ManagerApiModules } from '../manager.ts';

/** One spec that a service had or has; part of the reply of GET /shoal/services/{id}/revisions. */
export interface RevisionView {
  readonly Revision: number;
  readonly CreatedAt: string;
  /** The last message of the update to this spec; absent if no tasks were updated. */
  readonly Outcome?: string;
  readonly Spec: unknown;
}

/** Part of the reply of GET /shoal/stacks/{name}/deployments. */
export interface DeploymentView {
  readonly Deployment: number;
  readonly EndedAt: string;
  readonly Changed: readonly { readonly Service: string; readonly Revision: number }[];
}

/** The reply to a rollback: the ids of the services that changed. */
export interface RestoredView {
  readonly Services: readonly string[];
}

/** Returns the routes for earlier specs of services and stacks, and for canaries of updates. */
export function revisionRoutes({ reads, writes }: Handlers): Route[] {
  return [
    route(
      'GET /shoal/services/{id}/revisions',
      'view',
      reads((view, request) => json(revisionsOf(view, findService(view, request.ref)).map(revisionView))),
      'Returns the kept specs of a service.',
    ),
    route(
      'POST /shoal/services/{id}/rollback',
      'deploy',
      writes(rollBackService),
      'Updates a service to the kept spec `?revision=N`.',
    ),
    route(
      'POST /shoal/services/{id}/promote',
      'deploy',
      writes(async ({ control }, request) => {
        await control.rollouts.promote(request.ref);
        return emptyReply(200);
      }),
      'Continues an update that waits for its canaries.',
    ),
    route(
      'GET /shoal/stacks/{name}/deployments',
      'view',
      reads((view, request) => json(deploymentsOf(view, request.ref).map(deploymentView))),
      'Returns the deployments of a stack.',
    ),
    route(
      'POST /shoal/stacks/{name}/rollback',
      'deploy',
      writes(rollBackStack),
      'Updates a stack to its specs after `?deployment=N`; by default, to those before the last one.',
    ),
  ];
}

function revisionView({ number, createdAtMs, outcome, spec }: ServiceRevision): RevisionView {
  return {
    Revision: number,
    CreatedAt: timestamp(createdAtMs),
    ...(outcome !== undefined && { Outcome: outcome }),
    Spec: serviceSpec.encode(spec),
  };
}

function deploymentView({ number, endedAtMs, changed }: Deployment): DeploymentView {
  return {
    Deployment: number,
    EndedAt: timestamp(endedAtMs),
    Changed: changed.map(({ service, revision }) => ({
      Service: service.spec.name,
      Revision: revision.number,
    })),
  };
}

async function rollBackService(manager: ManagerApiModules, request: ApiRequest): Promise<Reply> {
  const view = manager.store.view();
  const service = findService(view, request.ref);
  const number = numberQuery(request, 'revision');
  if (number === undefined) throw invalid('revision is missing: expected its number, such as revision=3');
  return restore(manager, [{ service, spec: specOfRevision(view, service, number) }]);
}

async function rollBackStack(manager: ManagerApiModules, request: ApiRequest): Promise<Reply> {
  const number = numberQuery(request, 'deployment');
  return restore(manager, specsOfDeployment(manager.store.view(), request.ref, number));
}

async function restore({ control }: ManagerApiModules, specs: readonly RestoredSpec[]): Promise<Reply> {
  await control.rollouts.restore(specs);
  return json({ Services: specs.map(({ service }) => service.id) } satisfies RestoredView);
}
