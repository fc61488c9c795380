import type { Plan } from './controller.ts';

export const EMPTY_PLAN: Plan = { changes: [] };

/** Joins plans into one: all changes in order, and the earliest requeue time. */
export function joinPlans(plans: readonly Plan[]): Plan {
  const changes = plans.flatMap((plan) => plan.changes);
  const requeueAtMs = plans.reduce(
    (earliest, plan) => Math.min(earliest, plan.requeueAtMs ?? earliest),
    Number.POSITIVE_INFINITY,
  );
  return { changes, ...(Number.isFinite(requeueAtMs) ? { requeueAtMs } : {}) };
}

/** Returns a plan without changes that requests another pass at this time. Infinity requests no pass. */
export function waitUntil(requeueAtMs: number): Plan {
  return Number.isFinite(requeueAtMs) ? { changes: [], requeueAtMs } : EMPTY_PLAN;
}
