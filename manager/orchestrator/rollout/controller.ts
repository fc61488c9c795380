import type { Service } from '#proto/types/objects.ts';
import { isOneOff, settingsOf } from '#proto/types/settings/read.ts';
import { isTerminal } from '#proto/types/states.ts';
import { hasFailed, ranWell, type Verdict } from '#proto/types/verdict.ts';
import type { StoreView } from '../../store/view.ts';
import type { Controller, Plan, ReconcileContext } from '../controller.ts';
import { servicesInScope, stateOf } from '../in-scope.ts';
import { EMPTY_PLAN, joinPlans, waitUntil } from '../plans.ts';
import type { ServiceState } from '../service-state.ts';
import { isBeingDeployed } from '../stacks.ts';
import { lastStartMsOf } from '../stops.ts';
import { type Judgement, type JudgingTime, judgeRollout, UNPLACED_MS_MAX } from './judge.ts';
import { ownStartPolicy } from './policies.ts';
import { isUpdating, readinessOf } from './readiness.ts';
import { awaitsRoutes, judgeRoutes } from './routes.ts';
import { currentVerdictOf, judgedRevisionsOf, verdictChange } from './verdicts.ts';

/**
 * Stores the verdicts that no update or deployment gives: on first specs, scaling and the runs of jobs, on specs that were
 * replaced early, and on failed specs whose tasks all run well after all.
 */
export const verdictController: Controller = {
  name: 'verdicts',
  plan(view, context) {
    if (context.isForecast) return EMPTY_PLAN;
    const services = servicesInScope(view, context.scope).filter(
      ({ pendingDelete, specVersion, spec }) =>
        !pendingDelete && specVersion <= view.version && !isOneOff(spec),
    );
    return joinPlans(
      services.flatMap((each) => [planReplaced(view, each), planCurrent(stateOf(view, each), context)]),
    );
  },
};

/** The verdict on a replaced spec must not change when its tasks leave the history. */
function planReplaced(view: StoreView, service: Service): Plan {
  const previous = view.revision(service.id, service.previousSpecVersion ?? 0);
  if (previous === undefined || previous.verdict !== undefined) return EMPTY_PLAN;
  const changes = judgedRevisionsOf(view, service).flatMap(({ row, verdict }) =>
    verdict && !row.verdict && row.specVersion < service.specVersion
      ? verdictChange(service, verdict, row.specVersion)
      : [],
  );
  return { changes };
}

function planCurrent(state: ServiceState, context: ReconcileContext): Plan {
  const { view, service } = state;
  const stored = currentVerdictOf(view, service);
  if (isFinal(state, stored) || isUpdating(service) || isBeingDeployed(view, service)) return EMPTY_PLAN;
  const ofTasks = judgeStart(state, context);
  const ofRoutes = ofTasks.verdict?.result === 'succeeded' ? judgeRoutes(state, context) : undefined;
  const { verdict, dueAtMs } = ofRoutes ?? ofTasks;
  if (stored === undefined)
    return { ...waitUntil(dueAtMs), changes: verdict ? [verdictChange(service, verdict)] : [] };
  if (verdict === undefined) return waitUntil(dueAtMs);
  const isProven = ranWell(verdict) || (!hasFailed(verdict) && awaitsRoutes(view, service));
  if (!isProven && (hasFailed(stored) || !hasFailed(verdict))) return waitUntil(dueAtMs);
  const changed = { ...verdict, ...(stored.cause && { cause: stored.cause }) };
  return { ...waitUntil(dueAtMs), changes: [verdictChange(service, changed)] };
}

/** Tasks that run do not refute failed requests. A success without tasks stands until the service has some. */
function isFinal({ tasks }: ServiceState, verdict: Verdict | undefined): boolean {
  if (verdict?.result === 'succeeded') return verdict.slots > 0 || tasks.length === 0;
  return verdict?.cause?.kind === 'requests';
}

/** Judges the tasks since the current spec was written. Decodes none while they all start in the usual time. */
export function judgeStart(state: ServiceState, time: JudgingTime): Judgement {
  const { nowMs } = time;
  const { view, service, tasks } = state;
  const writtenMs = view.revision(service.id, service.specVersion)?.createdAtMs ?? service.updatedAtMs;
  const sinceMs = Math.max(writtenMs, lastStartMsOf(service));
  const { updateDeadlineMs, dependsOn } = settingsOf(service.spec);
  const dueAtMs = sinceMs + Math.min(UNPLACED_MS_MAX, updateDeadlineMs);
  const isEarly = nowMs < dueAtMs && dependsOn === undefined && !tasks.some((task) => isTerminal(task.state));
  if (isEarly && !readinessOf(state).isUp) return { failedSlots: 0, dueAtMs };
  return judgeRollout(state, ownStartPolicy(state, sinceMs, time), time);
}
