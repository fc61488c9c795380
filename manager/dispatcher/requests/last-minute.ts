import type { RequestCounts } from '#proto/types/ingress/measured-requests.ts';

type Counts = Pick<RequestCounts, 'requests' | 'serverErrors'>;

const PERIOD_MS = 5_000;
const PERIODS = 12;

/** The requests of one service in the last minute. */
export class LastMinute {
  /** By the number of the period since the start of the clock. */
  readonly #periods = new Map<number, Counts>();

  add(counts: readonly Counts[], nowMs: number): void {
    const period = Math.floor(nowMs / PERIOD_MS);
    this.#periods.set(period, sum([...counts, this.#periods.get(period) ?? []].flat()));
    for (const old of this.#periods.keys()) if (old <= period - PERIODS) this.#periods.delete(old);
  }

  total(nowMs: number): Counts {
    const first = Math.floor(nowMs / PERIOD_MS) - PERIODS + 1;
    return sum([...this.#periods].flatMap(([period, counts]) => (period >= first ? counts : [])));
  }
}

function sum(counts: readonly Counts[]): Counts {
  return {
    requests: counts.reduce((total, { requests }) => total + requests, 0),
    serverErrors: counts.reduce((total, { serverErrors }) => total + serverErrors, 0),
  };
}
