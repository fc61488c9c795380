import { type Answer, implement } from '#proto/api/routes.ts';
import type { RevisionView } from '#proto/api/services.ts';
import { serviceSpec } from '#proto/api/specs/service-spec.ts';
import { invalid } from '#proto/base/errors.ts';
import type { Route } from '#proto/http/router.ts';
import { type ApiRequest, emptyReply, json } from '#proto/http/types.ts';
import { findService } from '../../control/lookup.ts';
import { withLoginOf } from '../../control/registry-auth.ts';
import { revisionsOf, type ServiceRevision, specOfRevision } from '../../control/revisions.ts';
import { timestamp } from '../convert/time.ts';
import { type Handlers, numberQuery } from '../handlers.ts';
import type { ClusterApiModules, ManagerApiModules } from '../manager.ts';
import { rolloutView, verdictView } from './rollout.ts';

/** Returns the routes for earlier specs of services, and for canaries of updates. */
export function revisionRoutes(
  { reads, writes }: Handlers,
  { clock }: Pick<ClusterApiModules, 'clock'>,
): Route[] {
  return [
    implement(
      'GET /shoal/services/{id}/revisions',
      reads((view, request) => json(revisionsOf(view, findService(view, request.ref)).map(revisionView))),
    ),
    implement(
      'GET /shoal/services/{id}/rollout',
      reads((view, { ref, query }) => json(rolloutView(view, findService(view, ref), query, clock.wallMs()))),
    ),
    implement('POST /shoal/services/{id}/rollback', writes(rollBackService)),
    implement(
      'POST /shoal/services/{id}/promote',
      writes(async ({ control }, request) => {
        await control.rollouts.promote(request.ref);
        return emptyReply(200);
      }),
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
    Spec: serviceSpec.encode(spec) as object,
  };
}

async function rollBackService(
  manager: ManagerApiModules,
  request: ApiRequest,
): Promise<Answer<'POST /shoal/services/{id}/rollback'>> {
  const view = manager.store.view();
  const service = findService(view, request.ref);
  const number = numberQuery(request, 'revision');
  if (number === undefined) throw invalid('revision is missing: expected its number, such as revision=3');
  const spec = withLoginOf(specOfRevision(view, service, number), [service.spec]);
  await manager.control.rollouts.restore([{ service, spec }]);
  return json({ Services: [service.id] });
}
