import { Mutex } from '#proto/base/mutex.ts';
import { type Route, route } from '#proto/http/router.ts';
import { type ApiRequest, boolQuery, json, type Reply } from '#proto/http/types.ts';
import type { DeploymentResult, DeploymentStage } from '#proto/types/deployment.ts';
import { isScheduled } from '#proto/types/job-schedule.ts';
import { isJob } from '#proto/types/specs.ts';
import { asStoredFor } from '../../access/policy/placement.ts';
import { type HistoryEntry, historyOf } from '../../control/stacks/history.ts';
import { imagesWithLogins } from '../../control/stacks/rollback-logins.ts';
import { timestamp } from '../convert/time.ts';
import type { StackPlanView } from '../deployments/json.ts';
import { loginsIn } from '../deployments/logins.ts';
import { planStack } from '../deployments/plan.ts';
import { type Handlers, numberQuery } from '../handlers.ts';
import type { ManagerApiModules } from '../manager.ts';
import { PLANS_WAITING_MAX } from '../plan.ts';

/** Part of the reply of GET /shoal/stacks/{name}/deployments. */
export interface DeploymentView {
  readonly Deployment: number;
  readonly CreatedAt: string;
  /** The time of its last change, unless `shoal deploy` or a rollback has stored it and it has ended. */
  readonly EndedAt: string;
  /** The callers who have made it: several, if their updates of single services followed each other closely. */
  readonly Authors?: readonly string[];
  readonly Changed: readonly { readonly Service: string; readonly Revision: number }[];
  /** The services that it has removed, if it has succeeded. */
  readonly Removed?: readonly string[];
  /** Present until it has a result. */
  readonly Stage?: DeploymentStage;
  readonly Result?: DeploymentResult;
  readonly Failure?: string;
  readonly Message?: string;
  readonly GitCommit?: string;
  /** The deployment that this rollback restores. */
  readonly Restores?: number;
}

/** The reply of POST /shoal/stacks/{name}/rollback. Without `Deployment` and `Services`, the stack runs `Restores` already. */
export interface StackRollbackView {
  /** The ids of the services that have got another spec. */
  readonly Services: readonly string[];
  readonly Restores: number;
  /** The deployment that carries out the rollback. There is none while a manager runs release 0.3.0. */
  readonly Deployment?: number;
  readonly Warnings: readonly string[];
}

/** The reply of POST /shoal/stacks/{name}/rollback?dry-run=1. */
export interface RollbackPlanView extends StackPlanView {
  readonly Restores: number;
  /** The images that nodes may have to pull with a login, by the name of the service. Absent if there is none. */
  readonly Pulls?: Readonly<Record<string, string>>;
}

/** Returns the routes that list and restore the deployments of a stack. */
export function stackHistoryRoutes({ reads, writes }: Handlers): Route[] {
  const plans = new Mutex({ callsMax: PLANS_WAITING_MAX });
  // A plan is never forwarded: a leader of release 0.3.0 would ignore the parameter and roll back.
  const plan = reads((_view, request, manager) => plans.run(() => planRollback(manager, request)));
  const start = writes(rollBack);
  return [
    route(
      'GET /shoal/stacks/{name}/deployments',
      'view',
      reads((view, request) => json(historyOf(view, request.ref).map(deploymentView))),
      'Returns the deployments of a stack with their results.',
    ),
    route(
      'POST /shoal/stacks/{name}/rollback',
      'deploy',
      (request) => (boolQuery(request.query, 'dry-run') ? plan : start)(request),
      'Restores `?deployment=N`, by default the last good one. With `?dry-run=1`, returns only the plan. With `?logins=1`, the body has `RegistryAuth` by service.',
    ),
  ];
}

function deploymentView(entry: HistoryEntry): DeploymentView {
  const { number, createdAtMs, endedAtMs, changed, result, failure, stored } = entry;
  const { message, gitCommit, restores } = stored?.spec ?? {};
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
    ...(restores !== undefined && { Restores: restores }),
  };
}

async function planRollback({ control, store }: ManagerApiModules, request: ApiRequest): Promise<Reply> {
  const prepared = control.stackRollbacks.prepare(request.ref, numberQuery(request, 'deployment'));
  control.checkDeployment(prepared);
  const Pulls = imagesWithLogins(store.view(), prepared.spec.services);
  const plan = {
    ...(await planStack(store.copy(), asStoredFor(request.caller, prepared), request.signal)),
    Restores: prepared.restores,
    ...(Object.keys(Pulls).length > 0 && { Pulls }),
  };
  if (prepared.isDeployment) return json(plan satisfies RollbackPlanView);
  // Ordinary updates need no newer release, and run the jobs that they change.
  const changed = prepared.spec.services.filter(({ name }) => name in plan.Fields);
  const Jobs = changed.filter((spec) => isJob(spec.mode) && !isScheduled(spec)).map(({ name }) => name);
  return json({ ...plan, Problems: [], Jobs } satisfies RollbackPlanView);
}

async function rollBack({ control }: ManagerApiModules, request: ApiRequest): Promise<Reply> {
  const { services, restores, deployment, warnings } = await control.stackRollbacks.start(
    request.ref,
    numberQuery(request, 'deployment'),
    request.query.get('request-id') ?? undefined,
    loginsIn(boolQuery(request.query, 'logins') ? await request.json<unknown>() : undefined),
  );
  return json({
    Services: services,
    Restores: restores,
    ...(deployment !== undefined && { Deployment: deployment }),
    Warnings: warnings,
  } satisfies StackRollbackView);
}
