import type { RequestCounts } from '#proto/types/ingress/measured-requests.ts';
import type { Comparison } from '../../orchestrator/rollout/requests.ts';

/** The recent requests are those of the newest slices. */
const SLICE_MS = 10_000;
const SLICES_MAX = 6;

const NO_REQUESTS: RequestCounts = { requests: 0, serverErrors: 0, latencies: [] };
const NO_COMPARISON: Comparison = { canaries: NO_REQUESTS, others: NO_REQUESTS };

/** Adds up the requests of one update while it waits for its canaries. */
export class CanaryTrial {
  /** Identifies the update. */
  readonly startedAtMs: number;
  #total = NO_COMPARISON;
  #slices: { readonly fromMs: number; comparison: Comparison }[] = [];

  constructor(startedAtMs: number) {
    this.startedAtMs = startedAtMs;
  }

  /** The requests of the last minute, which show a fault that begins late, and all requests, which show a rare one. */
  get comparisons(): Comparison[] {
    return [this.#slices.map(({ comparison }) => comparison).reduce(joined, NO_COMPARISON), this.#total];
  }

  /** Adds the requests that one node has measured in one period. */
  add(canaries: readonly RequestCounts[], others: readonly RequestCounts[], nowMs: number): void {
    const comparison = {
      canaries: canaries.reduce(sumOf, NO_REQUESTS),
      others: others.reduce(sumOf, NO_REQUESTS),
    };
    this.#total = joined(this.#total, comparison);
    const last = this.#slices.at(-1);
    if (last !== undefined && nowMs < last.fromMs + SLICE_MS)
      last.comparison = joined(last.comparison, comparison);
    else this.#slices = [...this.#slices, { fromMs: nowMs, comparison }].slice(-SLICES_MAX);
  }
}

function joined(a: Comparison, b: Comparison): Comparison {
  return { canaries: sumOf(a.canaries, b.canaries), others: sumOf(a.others, b.others) };
}

function sumOf(a: RequestCounts, b: RequestCounts): RequestCounts {
  const length = Math.max(a.latencies.length, b.latencies.length);
  return {
    requests: a.requests + b.requests,
    serverErrors: a.serverErrors + b.serverErrors,
    latencies: Array.from({ length }, (_, bucket) => (a.latencies[bucket] ?? 0) + (b.latencies[bucket] ?? 0)),
  };
}
