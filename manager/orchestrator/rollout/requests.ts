import {
  bucketLimitMs,
  type ErrorCounts,
  type RequestCounts,
} from '#proto/types/ingress/measured-requests.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { SERVICE_SETTINGS } from '#proto/types/settings/table.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import type { RolloutCause } from '#proto/types/verdict.ts';

/*
 * Decides by the requests of routes whether new tasks are worse than old ones: canaries (labels `shoal.update.canary.5xx` and
 * `shoal.update.canary.latency`), or those of a deployment. Each share counts with the end of its confidence interval that
 * favours the new tasks.
 */

/** The requests of all canaries, and those that the other tasks had at the same time. */
export interface Comparison {
  readonly canaries: RequestCounts;
  readonly others: RequestCounts;
}

/** Fewer failed requests than this never fail the new tasks. */
const FAILURES_MIN = 5;
/** Half the width of a confidence interval, in standard errors. High, because repeated checks multiply false alarms. */
const DEVIATIONS = 3;
/** The median shows that all requests are slower, the 95th percentile that some are. A few answers show a cold start. */
const PERCENTILES = [
  { name: 'median', slowerShare: 0.5, answersMin: 20 },
  { name: '95th percentile', slowerShare: 0.05, answersMin: 200 },
] as const;
/** Smaller differences can come from the network and the load of nodes alone. */
const SLOWER_MS_MIN = 10;

/** Returns why the update must be rolled back; undefined if the requests give no reason. */
export function whyCanariesAreWorse(spec: ServiceSpec, comparison: Comparison): RolloutCause | undefined {
  const { canaries, others } = comparison;
  const factor = settingsOf(spec).canaryLatencyFactorMax;
  // Without requests of other tasks, a fault of the canaries looks like one of their database: only an explicit limit applies.
  const hasLimit = SERVICE_SETTINGS.canaryServerErrorsMax.label in (spec.labels ?? {});
  if (others.requests === 0 && !hasLimit) return undefined;
  const message =
    maybeTooManyErrors(spec, ['the canaries', canaries], ['the other tasks', others]) ??
    (factor === undefined ? undefined : maybeTooSlow(comparison, factor));
  return message === undefined ? undefined : { kind: 'requests', message };
}

/** Returns why a deployment must go back; undefined if the requests give no reason. */
export function whyNewTasksAreWorse(
  spec: ServiceSpec,
  own: ErrorCounts,
  old: ErrorCounts,
): RolloutCause | undefined {
  if (old.requests === 0) return undefined;
  const message = maybeTooManyErrors(spec, [`the new tasks of ${spec.name}`, own], ['the old ones', old]);
  return message === undefined ? undefined : { kind: 'requests', message };
}

/** With fewer requests of either version, one that fails every fifth request may pass. */
const JUDGED_REQUESTS_MIN = 100;

export function areEnoughToJudge(...versions: readonly (ErrorCounts | undefined)[]): boolean {
  return versions.every((counts) => (counts?.requests ?? 0) >= JUDGED_REQUESTS_MIN);
}

type Named = readonly [name: string, counts: ErrorCounts];

function maybeTooManyErrors(
  spec: ServiceSpec,
  [name, own]: Named,
  [otherName, others]: Named,
): string | undefined {
  const excessMax = settingsOf(spec).canaryServerErrorsMax;
  if (own.serverErrors < FAILURES_MIN) return undefined;
  const usual = others.requests === 0 ? 0 : intervalOf(others.serverErrors, others.requests).high;
  if (intervalOf(own.serverErrors, own.requests).low <= usual + excessMax) return undefined;
  const answers = `${name} responded to ${describeErrors(own)} with a 5xx status`;
  return others.requests === 0
    ? `${answers}, and no other task had requests: the limit is ${percent(excessMax)}`
    : `${answers}, ${otherName} ${describeErrors(others)}: the limit is an increase of ${percentagePoints(excessMax)}`;
}

/** The label allows one decimal place. */
function percentagePoints(share: number): string {
  const points = Number((share * 100).toFixed(1));
  return `${points} percentage ${points === 1 ? 'point' : 'points'}`;
}

function describeErrors({ serverErrors, requests }: ErrorCounts): string {
  return `${serverErrors} of ${requests} requests (${percent(serverErrors / requests)})`;
}

function maybeTooSlow({ canaries, others }: Comparison, factor: number): string | undefined {
  const [own, usual] = [canaries.latencies, others.latencies];
  for (const { name, slowerShare, answersMin } of PERCENTILES) {
    if (Math.min(sum(own), sum(usual)) < answersMin) continue;
    const usualMs = percentileMs(usual, slowerShare);
    const limitMs = Math.max(usualMs * factor, usualMs + SLOWER_MS_MIN);
    const expected = Math.max(slowerShare, intervalOf(slowerThan(usual, usualMs), sum(usual)).high);
    if (intervalOf(slowerThan(own, limitMs), sum(own)).low <= expected) continue;
    const figures = (latencies: readonly number[]): string =>
      `${Number(percentileMs(latencies, slowerShare).toPrecision(2))} ms in ${sum(latencies)} requests`;
    return `the ${name} of the canaries' latency was ${figures(own)}, that of the other tasks ${figures(usual)}: the limit is ${factor} times as much`;
  }
  return undefined;
}

/** Returns the lowest limit of a bucket that at most this share of the answers exceeds. */
function percentileMs(latencies: readonly number[], slowerShare: number): number {
  const slowerMax = slowerShare * sum(latencies);
  return bucketLimitMs(latencies.findIndex((_, bucket) => sum(latencies.slice(bucket + 1)) <= slowerMax));
}

/** Counts the answers in the buckets that lie wholly above a latency. */
function slowerThan(latencies: readonly number[], ms: number): number {
  return sum(latencies.filter((_, bucket) => bucketLimitMs(bucket - 1) >= ms));
}

/** Returns Wilson's score interval for a share, which also holds for few samples and shares near 0. */
function intervalOf(count: number, total: number): { readonly low: number; readonly high: number } {
  const square = DEVIATIONS ** 2;
  const centre = (count + square / 2) / (total + square);
  const width = (DEVIATIONS * Math.sqrt((count * (total - count)) / total + square / 4)) / (total + square);
  return { low: centre - width, high: centre + width };
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}

export function percent(share: number): string {
  return `${Number((share * 100).toPrecision(2))}%`;
}
