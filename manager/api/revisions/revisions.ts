import { invalid } from '#proto/base/errors.ts';
import { type Route, route } from '#proto/http/router.ts';
import { type ApiRequest, emptyReply, json, type Reply } from '#proto/http/types.ts';
import { findService } from '../../control/lookup.ts';
import { revisionsOf, type ServiceRevision, specOfRevision } from '../../control/revisions.ts';
import { withLoginOf } from '../../control/stacks/rollback-logins.ts';
import { serviceSpec } from '../convert/service-spec.ts';
import { timestamp } from '../convert/time.ts';
import { type Handlers, numberQuery } from '../handlers.ts';
import type { ClusterApiModules, ManagerApiModules } from '../manager.ts';
import { rolloutView, type VerdictView, verdictView } from './rollout.ts';

/** One spec that a service had or has; part of the reply of GET /shoal/services/{id}/revisions. */
export interface RevisionView extends Partial<VerdictView> {
  readonly Revision: number;
  readonly CreatedAt: string;
  /** The caller who has written the spec, or `(automatic)`; absent if unknown. */
  readonly Author?: string;
  /** The last message of the update to this spec; absent if no tasks were updated. */
  readonly Outcome?: string;
  readonly Spec: unknown;
}

/** The reply to a rollback: the ids of the services that changed. */
export interface RestoredView {
  readonly Services: readonly string[];
}

/** Returns the routes for earlier specs of services, and for canaries of updates. */
export function revisionRoutes(
  { reads, writes }: Handlers,
  { clock }: Pick<ClusterApiModules, 'clock'>,
): Route[] {
  return [
    route(
      'GET /shoal/services/{id}/revisions',
      'view',
      reads((view, request) => json(revisionsOf(view, findService(view, request.ref)).map(revisionView))),
      'Returns the kept specs of a service.',
    ),
    route(
      'GET /shoal/services/{id}/rollout',
      'view',
      reads((view, { ref, query }) => json(rolloutView(view, findService(view, ref), query, clock.wallMs()))),
      'Returns whether the current spec of a service runs.',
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
  ];
}

function revisionView(revision: ServiceRevision): RevisionView {
  const { number, createdAtMs, author, spec, verdict } = revision;
  // An earlier revision has kept the last message of its update.
  const isOvertaken = verdict?.isCutShort;
  const outcome = isOvertaken ? 'replaced before its update ended' : revision.outcome;
  return {
    Revision: number,
    CreatedAt: timestamp(createdAtMs),
    ...(author !== undefined && { Author: author }),
    ...(outcome !== undefined && { Outcome: outcome }),
    ...(verdict && verdictView(verdict)),
    Spec: serviceSpec.encode(spec),
  };
}

async function rollBackService(manager: ManagerApiModules, request: ApiRequest): Promise<Reply> {
  const view = manager.store.view();
  const service = findService(view, request.ref);
  const number = numberQuery(request, 'revision');
  if (number === undefined) throw invalid('revision is missing: expected its number, such as revision=3');
  const spec = withLoginOf(specOfRevision(view, service, number), [service.spec]);
  await manager.control.rollouts.restore([{ service, spec }]);
  return json({ Services: [service.id] } satisfies RestoredView);
}
