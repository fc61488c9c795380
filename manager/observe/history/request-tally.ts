import { bucketLimitMs, type RequestCounts } from '#proto/types/ingress/measured-requests.ts';
import type { Sample } from './sample.ts';

/** Adds up requests, with their latencies. */
export class RequestTally {
  #requests = 0;
  #errors = 0;
  readonly #latencies: number[] = [];

  add({ requests, serverErrors, latencies }: RequestCounts): void {
    this.#requests += requests;
    this.#errors += serverErrors;
    latencies.forEach((count, bucket) => {
      this.#latencies[bucket] = (this.#latencies[bucket] ?? 0) + count;
    });
  }

  sample(): Sample {
    const counts = { requests: this.#requests, errors: this.#errors };
    const answers = this.#latencies.reduce((sum, count) => sum + count, 0);
    if (answers === 0) return counts;
    const totalMs = this.#latencies.reduce(
      (sum, count, bucket) => sum + count * bucketLimitMs(bucket - 0.5),
      0,
    );
    let faster = 0;
    const p95 = this.#latencies.findIndex((count) => {
      faster += count;
      return faster >= 0.95 * answers;
    });
    return { ...counts, latencyUs: (1_000 * totalMs) / answers, latencyP95Us: 1_000 * bucketLimitMs(p95) };
  }
}
