import type { Answer } from '#proto/api/routes.ts';
import { implement } from '#proto/api/routes.ts';
import type { DeploymentView } from '#proto/api/stacks.ts';
import { Mutex } from '#proto/base/mutex.ts';
import type { Route } from '#proto/http/router.ts';
import { type ApiRequest, boolQuery, json } from '#proto/http/types.ts';
import { formatProblem } from '#proto/text/deployment-problems.ts';
import { timestamp } from '../../api/convert/time.ts';
import { type Handlers, numberQuery } from '../../api/handlers.ts';
import { acceptedBy, refuseDangers } from '../../control/acceptance.ts';
import { refuseStaleStack } from '../../control/planned-on.ts';
import { asStoredFor } from '../../orchestrator/policy/placement.ts';
import { PLANS_WAITING_MAX } from '../forecast/routes.ts';
import { type HistoryEntry, historyOf } from '../history/history.ts';
import { imagesWithLogins } from '../history/logins.ts';
import { loginsIn } from './logins.ts';
import type { DeploymentManager } from './manager.ts';
import { outlineOf } from './outline.ts';
import { allDangersOf, planStack } from './plan.ts';

/** Returns the routes that list and restore the deployments of a stack. */
export function stackHistoryRoutes({ reads, writes }: Handlers<DeploymentManager>): Route[] {
  const plans = new Mutex({ callsMax: PLANS_WAITING_MAX });
  // Any manager makes plans, which spares the leader.
  const plan = reads((_view, request, manager) => plans.run(() => planRollback(manager, request)));
  const start = writes(rollBack);
  return [
    implement(
      'GET /shoal/stacks/{name}/deployments',
      reads((view, request) => json(historyOf(view, request.ref).map(deploymentView))),
    ),
    implement('POST /shoal/stacks/{name}/rollback', (request) =>
      (boolQuery(request.query, 'dry-run') ? plan : start)(request),
    ),
  ];
}

function deploymentView(entry: HistoryEntry): DeploymentView {
  const { number, createdAtMs, endedAtMs, changed, result, failure, stored } = entry;
  const { message, gitCommit, imagesFrom, restores } = stored?.spec ?? {};
  const authors = stored ? [stored.author] : changed.map(({ revision }) => revision.author);
  const removed = stored?.status.changed.filter(({ action }) => action === 'remove') ?? [];
  return {
    Deployment: number,
    CreatedAt: timestamp(createdAtMs),
    EndedAt: timestamp(endedAtMs),
    Authors: [...new Set(authors)].filter((author) => author !== undefined),
    Changed: changed.map(({ service, revision }) => ({
      Service: service.spec.name,
      Revision: revision.number,
    })),
    ...(result === 'succeeded' && removed.length > 0 && { Removed: removed.map(({ name }) => name) }),
    ...(result === undefined ? { Stage: stored?.status.stage ?? 'updating' } : { Result: result }),
    ...(failure !== undefined && { Failure: failure }),
    ...(message !== undefined && { Message: message }),
    ...(gitCommit !== undefined && { GitCommit: gitCommit }),
    ...(imagesFrom !== undefined && { ImagesFrom: imagesFrom }),
    ...(restores !== undefined && { Restores: restores }),
  };
}

async function planRollback(
  { control, store }: DeploymentManager,
  request: ApiRequest,
): Promise<Answer<'POST /shoal/stacks/{name}/rollback'>> {
  const prepared = control.stackRollbacks.prepare(request.ref, numberQuery(request, 'deployment'));
  control.checkDeployment(prepared);
  const Pulls = imagesWithLogins(store.view(), prepared.spec.services);
  return json({
    ...(await planStack(
      store.copy(),
      { ...asStoredFor(request.caller, prepared), accepted: acceptedBy(request.query) },
      request.signal,
    )),
    Restores: prepared.restores,
    ...(Object.keys(Pulls).length > 0 && { Pulls }),
  });
}

async function rollBack(
  { control, store }: DeploymentManager,
  request: ApiRequest,
): Promise<Answer<'POST /shoal/stacks/{name}/rollback'>> {
  const accepted = acceptedBy(request.query);
  const { services, restores, deployment, warnings } = await control.stackRollbacks.start(request.ref, {
    number: numberQuery(request, 'deployment'),
    requestId: request.query.get('request-id') ?? undefined,
    logins: loginsIn(boolQuery(request.query, 'logins') ? await request.json<unknown>() : undefined),
    accepted,
    check(prepared) {
      control.checkDeployment(prepared);
      refuseStaleStack(store.view(), request.ref, request.query.get('planned-on'));
      const outline = outlineOf(store.copy(), prepared);
      refuseDangers(request.ref, allDangersOf(store.view(), { ...prepared, accepted }, outline));
    },
  });
  return json({
    Services: services,
    Restores: restores,
    ...(deployment !== undefined && { Deployment: deployment }),
    Warnings: warnings.map(formatProblem),
  });
}
