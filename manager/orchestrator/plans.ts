import type { Change } from '../store/changes.ts';
import type { Plan } from './controller.ts';

export const EMPTY_PLAN: Plan = { changes: [] };

/** Joins plans into one: all changes in order, and the earliest requeue time. */
export function joinPlans(plans: readonly Plan[]): Plan {
  const changes = plans.flatMap((plan) => plan.changes);
  const requeueAtMs = plans.reduce(
    (earliest, plan) => Math.min(earliest, plan.requeueAtMs ?? earliest),
    Number.POSITIVE_INFINITY,
  );
  const groups = plans.flatMap((plan) => plan.groups ?? []);
  return {
    changes,
    ...(groups.length > 0 && { groups }),
    ...(Number.isFinite(requeueAtMs) && { requeueAtMs }),
  };
}

/** Returns a plan whose changes are not divided by truncation. If they write a volume, they also share one transaction. */
export function indivisible(changes: readonly Change[]): Plan {
  return { changes, groups: [changes] };
}

/** Returns the first `max` changes of a plan, and the rest of a group that begins among them. */
export function truncated({ changes, groups = [] }: Plan, max: number): readonly Change[] {
  const first = changes[max];
  const group = first && groups.find((each) => each.indexOf(first) > 0);
  return changes.slice(0, first && group ? max + group.length - group.indexOf(first) : max);
}

/** Returns a plan without changes that requests another pass at this time. Infinity requests no pass. */
export function waitUntil(requeueAtMs: number): Plan {
  return Number.isFinite(requeueAtMs) ? { changes: [], requeueAtMs } : EMPTY_PLAN;
}
