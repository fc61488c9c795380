import { type Answer, implement } from '#proto/api/routes.ts';
import type { CauseView, RevisionView, RolloutView, VerdictView } from '#proto/api/services.ts';
import { serviceSpec } from '#proto/api/specs/service-spec.ts';
import { invalid } from '#proto/base/errors.ts';
import type { Route } from '#proto/http/router.ts';
import { type ApiHandler, type ApiRequest, boolQuery, emptyReply, json } from '#proto/http/types.ts';
import type { Service } from '#proto/types/objects.ts';
import { isJob } from '#proto/types/specs.ts';
import type { RolloutCause, Verdict } from '#proto/types/verdict.ts';
import { hasFailed } from '#proto/types/verdict.ts';
import { findService } from '../../control/lookup.ts';
import { withLoginOf } from '../../control/registry-auth.ts';
import { revisionsOf, type ServiceRevision, specOfRevision } from '../../control/revisions.ts';
import { judgeStart } from '../../orchestrator/rollout/controller.ts';
import { type JudgingTime, judgeRollout } from '../../orchestrator/rollout/judge.ts';
import { ownStartPolicy, volumeStartPolicy } from '../../orchestrator/rollout/policies.ts';
import { isUpdating, readinessOf } from '../../orchestrator/rollout/readiness.ts';
import { awaitsRoutes } from '../../orchestrator/rollout/routes.ts';
import {
  currentVerdictOf,
  isAutomaticRollback,
  stoppingVerdictOf,
} from '../../orchestrator/rollout/verdicts.ts';
import { whatIsAwaited } from '../../orchestrator/rollout/waits.ts';
import { currentUpdateOf, ServiceState } from '../../orchestrator/service-state.ts';
import { shownUpdateOf } from '../../orchestrator/updates/shown-status.ts';
import type { StoreView } from '../../store/view.ts';
import { timestamp } from '../convert/time.ts';
import { type Handlers, numberQuery } from '../handlers.ts';
import type { ClusterApiModules, ManagerApiModules } from '../manager.ts';

type Modules = Pick<ClusterApiModules, 'manager' | 'clock'>;

/** Returns the routes for earlier specs of services, and for canaries of updates. */
export function revisionRoutes(handlers: Handlers, modules: Modules): Route[] {
  const { reads, writes } = handlers;
  return [
    implement(
      'GET /shoal/services/{id}/revisions',
      reads((view, request) => json(revisionsOf(view, findService(view, request.ref)).map(revisionView))),
    ),
    implement('GET /shoal/services/{id}/rollout', rolloutHandler(handlers, modules)),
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

/** The leader responds if it can: the times of tasks are from its clock, and a clock that is ahead would shorten their watch. */
function rolloutHandler(
  { reads, writes }: Handlers,
  modules: Modules,
): ApiHandler<Answer<'GET /shoal/services/{id}/rollout'>> {
  const answer = (view: StoreView, { ref, query }: ApiRequest, { leaderForMs }: ManagerApiModules) => {
    const nowMs = modules.clock.wallMs();
    const time = { nowMs, ...(leaderForMs && { leadsSinceMs: nowMs - leaderForMs() }) };
    return json(rolloutView(view, findService(view, ref), query, time));
  };
  const here = reads(answer);
  const onLeader = writes(async (manager, request) => answer(manager.store.view(), request, manager));
  return (request) => (boolQuery(request.query, 'stale') ? here : onLeader)(request);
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
  await manager.control.rollouts.restore(service, spec);
  return json({ Services: [service.id] });
}

function verdictView({ result, slots, cause }: Verdict): VerdictView {
  return { Result: result, Slots: slots, ...(cause && { Cause: causeView(cause) }) };
}

function causeView({ kind, message, task }: RolloutCause): CauseView {
  return {
    ...{ Kind: kind, Message: message },
    ...(task && { TaskID: task.id }),
    ...(task?.exitCode !== undefined && { ExitCode: task.exitCode }),
  };
}

export function rolloutView(
  view: StoreView,
  service: Service,
  query: URLSearchParams,
  time: JudgingTime,
): RolloutView {
  const state = new ServiceState(view, service);
  const readiness = readinessOf(state);
  const verdict = verdictFor(state, query, time);
  const update = currentUpdateOf(service);
  const undone = isAutomaticRollback(view, service) ? stoppingVerdictOf(view, service)?.cause : undefined;
  const ofRoutes = awaitsNodes(state) ? 'waits until its new routes are confirmed' : undefined;
  const waitsFor = verdict ? undefined : (whatIsAwaited(state, readiness) ?? ofRoutes);
  const ofUpdate =
    update?.state === 'rollback_started' ? 'going-back' : update?.state === 'updating' && 'updating';
  return {
    ...{ Service: service.spec.name, SpecVersion: service.specVersion },
    Activity: isJob(service.spec.mode) ? 'running-job' : ofUpdate || 'starting',
    ...(verdict && verdictView(verdict)),
    ...(undone && { RolledBack: causeView(undone) }),
    ...(update && { UpdateStatus: { State: update.state, Message: update.message } }),
    HasVolumes: state.hasVolumes,
    ...{ Ready: readiness.ready, Desired: readiness.desired },
    ...(waitsFor !== undefined && { WaitsFor: waitsFor }),
    Now: timestamp(time.nowMs),
  };
}

/** Returns the stored verdict. The rollout is judged here if there is none, or if the query names a start time or a volume. */
function verdictFor(state: ServiceState, query: URLSearchParams, time: JudgingTime): Verdict | undefined {
  const { view, service } = state;
  const [since, volume] = [query.get('since'), query.get('volume')];
  const sinceMs = since === null ? time.nowMs : Date.parse(since);
  if (Number.isNaN(sinceMs))
    throw invalid(`invalid since ${JSON.stringify(since)}: expected a time as in RFC 3339`);
  if (volume !== null) return judgeRollout(state, volumeStartPolicy(state, volume, sinceMs), time).verdict;
  if (service.schedule !== undefined) return verdictOfSchedule(view, service);
  if (service.stopped && service.asleep) return { result: 'succeeded', slots: 0 };
  if (isUpdating(service)) return undefined;
  const stored = currentVerdictOf(view, service);
  // Only the leader knows what the nodes have applied.
  if (awaitsNodes(state)) return stored;
  if (since === null) return stored ?? judgeStart(state, time).verdict;
  if (hasFailed(stored) && currentUpdateOf(service)?.state.endsWith('paused')) return stored;
  return judgeRollout(state, ownStartPolicy(state, sinceMs, time), time).verdict;
}

function awaitsNodes(state: ServiceState): boolean {
  return awaitsRoutes(state.view, state.service) && readinessOf(state).isUp;
}

/** A scheduled job has nothing to wait for, except a run that a user has forced. */
function verdictOfSchedule(view: StoreView, service: Service): Verdict | undefined {
  const shown = shownUpdateOf(view, service);
  if (shown?.state === 'paused')
    return { result: 'failed', slots: 1, cause: { kind: 'task-ended', message: shown.message } };
  const run = service.schedule?.runs.at(-1);
  const hasRun = run?.specVersion === service.specVersion && run.result === 'completed';
  return shown?.state === 'completed' || hasRun ? { result: 'succeeded', slots: 0 } : undefined;
}
