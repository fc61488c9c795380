import { parseDuration } from '#proto/base/duration.ts';
import { invalid } from '#proto/base/errors.ts';
import { LIMITS } from '#proto/base/limits.ts';
import type { TaskLoad } from '#proto/types/load.ts';
import type { LabelMap, ServiceSpec } from '#proto/types/specs.ts';

/* Labels with which a replicated service follows its load. */

export const AUTOSCALE_PREFIX = 'shoal.autoscale.';
const MIN = `${AUTOSCALE_PREFIX}min`;
const MAX = `${AUTOSCALE_PREFIX}max`;
const STABILISATION = `${AUTOSCALE_PREFIX}stabilisation`;

const STABILISATION_MS_DEFAULT = 5 * 60_000;
const STABILISATION_MS_MAX = 3_600_000;
const PERCENT_MAX = 1_000;
const CONNECTIONS_MAX = 1_000_000;

/** What each task should use on average. */
export interface Target {
  /** The last part of the label. */
  readonly name: string;
  /** The value of the label without its unit. */
  readonly value: number;
  readonly unit: '%' | '/s';
  /** The value in the unit of the measurement: 10^-9 processors, bytes, or connections per second. */
  readonly perTask: number;
  readonly measured: (load: TaskLoad) => number | undefined;
}

export interface Autoscaling {
  readonly min: number;
  readonly max: number;
  /** At least one. */
  readonly targets: readonly Target[];
  /** The service scales in to the highest number that it needed during this time. */
  readonly stabilisationMs: number;
}

interface TargetLabel extends Pick<Target, 'name' | 'unit' | 'measured'> {
  /** The values for error messages. */
  readonly allowed: string;
  readonly valueMax: number;
  /** Returns the amount for the value 1; undefined if the service has neither a reservation nor a limit. */
  readonly unitOf: (spec: ServiceSpec) => number | undefined;
  /** The options that set a reservation or limit. */
  readonly options?: string;
}

const TARGETS: readonly TargetLabel[] = [
  {
    name: 'cpu',
    unit: '%',
    measured: ({ nanoCpus }) => nanoCpus,
    allowed: `a share of the reserved processors from 1% to ${PERCENT_MAX}%, such as 70%`,
    valueMax: PERCENT_MAX,
    unitOf: (spec) => shareOf(spec, 'nanoCpus'),
    options: '--reserve-cpu or --limit-cpu',
  },
  {
    name: 'memory',
    unit: '%',
    measured: ({ memoryBytes }) => memoryBytes,
    allowed: `a share of the reserved memory from 1% to ${PERCENT_MAX}%, such as 80%`,
    valueMax: PERCENT_MAX,
    unitOf: (spec) => shareOf(spec, 'memoryBytes'),
    options: '--reserve-memory or --limit-memory',
  },
  {
    name: 'connections',
    unit: '/s',
    measured: ({ connectionsPerSecond }) => connectionsPerSecond,
    allowed: `new connections per second of each task from 1/s to ${CONNECTIONS_MAX}/s, such as 100/s`,
    valueMax: CONNECTIONS_MAX,
    unitOf: () => 1,
  },
];

const LABELS = [MIN, MAX, ...TARGETS.map(({ name }) => AUTOSCALE_PREFIX + name), STABILISATION];

/** Returns how a service follows its load; undefined if it does not, or if an older release has stored invalid labels. */
export function autoscalingOf(spec: ServiceSpec): Autoscaling | undefined {
  if (spec.labels?.[MAX] === undefined) return undefined;
  try {
    return parseAutoscaling(spec);
  } catch {
    return undefined;
  }
}

/** Throws INVALID_ARGUMENT for unknown, invalid or missing labels. The spec has a label that starts with AUTOSCALE_PREFIX. */
export function parseAutoscaling(spec: ServiceSpec): Autoscaling {
  const { labels = {}, mode } = spec;
  const [first = MAX, ...others] = Object.keys(labels).filter((name) => name.startsWith(AUTOSCALE_PREFIX));
  const unknown = [first, ...others].find((name) => !LABELS.includes(name));
  if (unknown !== undefined)
    throw invalid(`unknown label ${unknown}=${labels[unknown]}: allowed are ${LABELS.join(', ')}`);
  if (mode.kind !== 'replicated')
    throw invalid(
      `label ${first}=${labels[first]}: needs a service of mode replicated, and this one is ${mode.kind}`,
    );
  if (labels[MAX] === undefined)
    throw invalid(`label ${first}=${labels[first]}: needs the label ${MAX} with the largest number of tasks`);
  const targets = TARGETS.flatMap((target) => targetOf(target, spec));
  if (targets.length === 0)
    throw invalid(
      `label ${first}=${labels[first]}: needs a target, such as ${AUTOSCALE_PREFIX}cpu=70% or ${AUTOSCALE_PREFIX}connections=100/s`,
    );
  const [min, max] = [countOf(MIN, labels), countOf(MAX, labels)];
  if (min > max) throw invalid(`invalid label ${MIN}=${min}: expected at most ${MAX}, which is ${max}`);
  return { min, max, targets, stabilisationMs: stabilisationOf(labels) };
}

function targetOf(label: TargetLabel, spec: ServiceSpec): Target[] {
  const { name, unit, measured, allowed, valueMax, unitOf, options } = label;
  const key = AUTOSCALE_PREFIX + name;
  const text = spec.labels?.[key];
  if (text === undefined) return [];
  const value = text.endsWith(unit) ? numberIn(text.slice(0, -unit.length)) : Number.NaN;
  if (!(value >= 1 && value <= valueMax)) throw invalid(`invalid label ${key}=${text}: expected ${allowed}`);
  const one = unitOf(spec);
  if (one === undefined)
    throw invalid(
      `label ${key}=${text}: is a share of what the service reserves, or of its limit: set ${options}`,
    );
  return [{ name, unit, value, measured, perTask: value * one }];
}

/** A hundredth of what the service reserves or, without a reservation, of its limit. */
function shareOf({ task }: ServiceSpec, resource: 'nanoCpus' | 'memoryBytes'): number | undefined {
  const { reservations, limits } = task.resources ?? {};
  const amount = reservations?.[resource] || limits?.[resource];
  return amount ? amount / 100 : undefined;
}

function countOf(key: string, labels: LabelMap): number {
  const text = labels[key] ?? '1';
  const count = numberIn(text);
  if (Number.isInteger(count) && count >= 1 && count <= LIMITS.replicasPerServiceMax) return count;
  throw invalid(
    `invalid label ${key}=${text}: expected a number of tasks from 1 to ${LIMITS.replicasPerServiceMax}`,
  );
}

function stabilisationOf(labels: LabelMap): number {
  const text = labels[STABILISATION];
  if (text === undefined) return STABILISATION_MS_DEFAULT;
  const ms = parseDuration(text);
  if (ms !== undefined && ms >= 0 && ms <= STABILISATION_MS_MAX) return ms;
  throw invalid(`invalid label ${STABILISATION}=${text}: expected a duration from 0s to 1h, such as 5m`);
}

/** NaN unless the text is a plain decimal number. */
function numberIn(text: string): number {
  return /^\d+(\.\d+)?$/.test(text) ? Number(text) : Number.NaN;
}
