import type { TaskLoad } from '#proto/types/load.ts';
import type { Autoscaling, Target } from './settings.ts';

/*
 * How many tasks a service needs for its load, as the HorizontalPodAutoscaler of Kubernetes computes it:
 * https://kubernetes.io/docs/tasks/run-application/horizontal-pod-autoscale/#algorithm-details
 */

/** A recommended number of tasks, with a description of the load that it is based on. */
export interface Recommendation {
  readonly replicas: number;
  readonly reason: string;
}

/** The service is not scaled while its load is within this fraction of the target. */
const TOLERANCE = 0.1;
/** One step at most doubles a service or adds this many tasks, whichever is more: starting tasks may cause load itself. */
const GROWTH_MIN = 4;

/**
 * Returns how many tasks a service with `current` tasks needs. `loads` covers only the measured tasks. Unmeasured tasks
 * count as idle if the service would grow, and otherwise as using exactly the target.
 */
export function recommend(
  { min, max, targets }: Autoscaling,
  current: number,
  loads: readonly TaskLoad[],
): Recommendation {
  const needs = targets.map((target) => ({ target, replicas: neededFor(target, current, loads) }));
  const largest = needs.reduce((most, next) => (next.replicas > most.replicas ? next : most));
  const grown = Math.min(largest.replicas, Math.max(2 * current, current + GROWTH_MIN));
  return { replicas: Math.min(Math.max(grown, min), max), reason: describeLoad(largest.target, loads) };
}

/**
 * Returns the newest recommendation unless it would shrink the service. The service shrinks only to the highest
 * recommendation in `history`, which includes `newest`.
 */
export function stabilised(
  newest: Recommendation,
  history: readonly Recommendation[],
  current: number,
): Recommendation {
  if (newest.replicas >= current) return newest;
  const highest = history.reduce((most, next) => (next.replicas > most.replicas ? next : most), newest);
  return { replicas: Math.min(highest.replicas, current), reason: highest.reason };
}

/** Returns the average of the measured tasks and the target, such as `cpu 91% of the limit, target 70%`. */
export function describeLoad(target: Target, loads: readonly TaskLoad[]): string {
  const { name, value, unit, perTask, base } = target;
  const values = valuesOf(target, loads);
  const average = (total(values) / values.length / perTask) * value;
  const ofBase = base === undefined ? '' : ` of the ${base}`;
  if (values.length === 0) return `${name} not measured, target ${value}${unit}${ofBase}`;
  return `${name} ${Number(average.toPrecision(3))}${unit}${ofBase}, target ${value}${unit}`;
}

/** Returns `current` if no task is measured. */
function neededFor(target: Target, current: number, loads: readonly TaskLoad[]): number {
  const values = valuesOf(target, loads);
  if (values.length === 0) return current;
  const used = total(values) / target.perTask;
  const isOver = used > values.length;
  const unmeasured = Math.max(0, current - values.length);
  const needed = isOver ? used : used + unmeasured;
  const ratio = needed / Math.max(current, values.length);
  if (Math.abs(ratio - 1) <= TOLERANCE || ratio > 1 !== isOver) return current;
  // Subtract an epsilon, so that a floating-point error does not add a task.
  return Math.ceil(needed - 1e-6);
}

function valuesOf({ measurement }: Target, loads: readonly TaskLoad[]): number[] {
  return loads.flatMap((load) => load[measurement] ?? []);
}

function total(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0);
}
