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

/** Returns a plan whose changes are not divided by truncation. If they write a volume or a deployment, they also share one transaction. */
export function indivisible(changes: readonly Change[]): Plan {
  return { changes, groups: [changes] };
}

/** Returns the first `max` changes of a plan, and the rest of a group that begins among them. */
export function truncated({ changes, groups = [] }: Plan, max: number): readonly Change[] {
  const first = changes[max];
  const group = first && groups.find((each) => each.indexOf(first) > 0);
  return changes.slice(0, first && group ? max + group.length - group.indexOf(first) : max);
}

/** Divides changes of a plan into the units that are applied all or not at all: its groups, and single changes. */
export function inGroups(changes: readonly Change[], { groups = [] }: Plan): (readonly Change[])[] {
  const byFirst = new Map(groups.map((group) => [group[0], group]));
  const units: (readonly Change[])[] = [];
  for (let index = 0; index < changes.length;) {
    const change = changes[index] as Change;
    const unit = byFirst.get(change) ?? [change];
    units.push(unit);
    index += unit.length;
  }
  return units;
}

/** Returns a plan without changes that requests another pass at this time. Infinity requests no pass. */
export function waitUntil(requeueAtMs: number): Plan {
  return Number.isFinite(requeueAtMs) ? { changes: [], requeueAtMs } : EMPTY_PLAN;
}
