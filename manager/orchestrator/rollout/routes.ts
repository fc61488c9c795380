import { routesOf } from '#proto/types/ingress/labels.ts';
import { isIngressNode } from '#proto/types/ingress/nodes.ts';
import type { Service } from '#proto/types/objects.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { hasFailed } from '#proto/types/verdict.ts';
import type { StoreView } from '../../store/view.ts';
import { type BalancingContext, BalancingNodes } from '../release.ts';
import type { ServiceState } from '../service-state.ts';
import { type Judgement, lastStartMs, UNPLACED_MS_MAX } from './judge.ts';
import { currentVerdictOf } from './verdicts.ts';

/* A change of routes, such as the start of a maintenance, replaces no task. It has succeeded when the ingress nodes have applied it. */

/** Whether the current spec has changed the service's routes, and the leader has not confirmed that yet. */
export function awaitsRoutes(view: StoreView, service: Service): boolean {
  const verdict = currentVerdictOf(view, service);
  if (verdict && !(hasFailed(verdict) && verdict.cause?.kind === 'not-ready')) return false;
  const before = view.revisionsOf(service.id).findLast((row) => row.specVersion < service.specVersion);
  return (
    before !== undefined && !sameValue(routesOf({ labels: before.serviceLabels }), routesOf(service.spec))
  );
}

/** Returns the judgement that takes the place of a success while an ingress node has the earlier routes. */
export function judgeRoutes(state: ServiceState, context: BalancingContext): Judgement | undefined {
  const { view, service } = state;
  if (!awaitsRoutes(view, service)) return undefined;
  const nodes = new BalancingNodes(view, context);
  const late = nodes.behind(service.specVersion).find((node) => isIngressNode(node, view.cluster));
  if (late === undefined) return undefined;
  const sinceMs = view.revision(service.id, service.specVersion)?.createdAtMs ?? service.updatedAtMs;
  const limitMs = Math.max(sinceMs, lastStartMs(state)) + UNPLACED_MS_MAX;
  const dueAtMs = nodes.nextLostAtMs();
  if (context.nowMs < limitMs) return { failedSlots: 0, dueAtMs: Math.min(dueAtMs, limitMs) };
  const message = `node ${late.description?.hostname ?? late.id} has not applied the new routes within ${UNPLACED_MS_MAX / 1_000} s: see "shoal status"`;
  const cause = { kind: 'not-ready', message } as const;
  return { failedSlots: 0, dueAtMs, verdict: { result: 'failed', slots: state.slotKeys.length, cause } };
}
