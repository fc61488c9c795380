import { routesOf } from '#proto/types/ingress/labels.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';

/** What each task should use on average. */
export interface Target {
  readonly name: 'cpu' | 'memory' | 'connections' | 'requests';
  /** The value of the label without its unit. */
  readonly value: number;
  readonly unit: '%' | '/s';
  /** What a percentage is of. */
  readonly base?: 'reservation' | 'limit';
  /** The target in the unit of the measurement. 0 for a percentage of a resource that has neither reservation nor limit. */
  readonly perTask: number;
  readonly measurement: 'nanoCpus' | 'memoryBytes' | 'connectionsPerSecond' | 'requestsPerSecond';
}

export interface Autoscaling {
  readonly min: number;
  readonly max: number;
  /** At least one. */
  readonly targets: readonly Target[];
  /** Stabilisation window: the service never scales in below the highest recommendation of this period. */
  readonly stabilisationMs: number;
}

const TARGETS = [
  { name: 'cpu', unit: '%', measurement: 'nanoCpus' },
  { name: 'memory', unit: '%', measurement: 'memoryBytes' },
  { name: 'connections', unit: '/s', measurement: 'connectionsPerSecond' },
  { name: 'requests', unit: '/s', measurement: 'requestsPerSecond' },
] as const;

/** Returns the autoscaling settings; undefined if the service has none, or if an older release has stored invalid labels. */
export function autoscalingOf(spec: ServiceSpec): Autoscaling | undefined {
  const { replicasMin: min, replicasMax: max, stabilisationMs, invalidLabels } = settingsOf(spec);
  if (max === undefined || min > max || spec.mode.kind !== 'replicated') return undefined;
  if (invalidLabels.some((label) => label.startsWith('shoal.autoscale.'))) return undefined;
  const targets = targetsOf(spec);
  const isComplete = targets.length > 0 && targets.every(({ perTask }) => perTask > 0);
  return isComplete ? { min, max, targets, stabilisationMs } : undefined;
}

/** Returns the time without requests after which a service sleeps; undefined if it never does, or no request could wake it. */
export function idleMsOf(spec: ServiceSpec): number | undefined {
  const { idleMs } = settingsOf(spec);
  return idleMs !== undefined && spec.mode.kind === 'replicated' && getsRequests(spec) ? idleMs : undefined;
}

/** Whether a route sends requests to the tasks of a service. */
export function getsRequests(spec: ServiceSpec): boolean {
  return routesOf(spec).some(({ redirectTo }) => redirectTo === undefined);
}

export function targetsOf(spec: ServiceSpec): Target[] {
  const { reservations, limits } = spec.task.resources ?? {};
  return TARGETS.flatMap((target): Target[] => {
    const { name, unit, measurement } = target;
    const value = settingsOf(spec)[`${name}Target`];
    if (value === undefined) return [];
    if (unit !== '%') return [{ ...target, value, perTask: value }];
    const reserved = reservations?.[measurement];
    const one = (reserved || limits?.[measurement] || 0) / 100;
    return [{ ...target, value, perTask: value * one, base: reserved ? 'reservation' : 'limit' }];
  });
}
