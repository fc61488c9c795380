import type { AccessSummaryRow } from '../gen/shoal.ts';

/* Counts requests by route and path. Nodes fill a table from their logs, and a manager adds their tables up. */

/** Paths in a finished table. With their histograms, they fit into one message. */
export const PATHS_MAX = 1_000;
/** Paths that are counted at a time. A frequent path then keeps its row among many that occur once. */
const COUNTED_PATHS_MAX = 20_000;
/** Fits into the histogram's 32 bits: over 40 days. */
const LATENCY_MS_MAX = 4e9;

export type RowName = Pick<AccessSummaryRow, 'service' | 'route' | 'path'>;

export class RequestCounts {
  requests = 0;
  clientErrors = 0;
  serverErrors = 0;
  /** The number of requests by rounded latency. Histograms of several nodes add up, which percentiles would not. */
  readonly latencies = new Map<number, number>();

  count(latencyMs: number, requests = 1): void {
    const rounded = roundedMs(latencyMs);
    this.requests += requests;
    this.latencies.set(rounded, (this.latencies.get(rounded) ?? 0) + requests);
  }

  add({ clientErrors, serverErrors, latenciesMs, counts }: Omit<AccessSummaryRow, keyof RowName>): void {
    this.clientErrors += clientErrors;
    this.serverErrors += serverErrors;
    for (const [at, latencyMs] of latenciesMs.entries()) this.count(latencyMs, counts[at] ?? 0);
  }

  toRow(): Omit<AccessSummaryRow, keyof RowName> {
    const { clientErrors, serverErrors, latencies } = this;
    return {
      clientErrors,
      serverErrors,
      latenciesMs: [...latencies.keys()],
      counts: [...latencies.values()],
    };
  }

  /** Returns the least latency that this percentage of the requests does not exceed (the nearest rank). */
  percentileMs(percent: number): number {
    let left = Math.ceil((this.requests * percent) / 100);
    for (const latencyMs of Float64Array.from(this.latencies.keys()).sort()) {
      left -= this.latencies.get(latencyMs) ?? 0;
      if (left <= 0) return latencyMs;
    }
    return 0;
  }
}

/** Rounds to two significant digits, so the error is below 5%. */
function roundedMs(ms: number): number {
  let unit = 1;
  while (ms >= 100 * unit) unit *= 10;
  return Math.min(LATENCY_MS_MAX, Math.round(ms / unit) * unit);
}

/** If there are too many paths, the requests of the rarest go to their route's row with the empty path. So each route's total is exact. */
export class RequestTable {
  /** By service, route and path, with tabs between them. Only the path can contain one. */
  readonly #paths = new Map<string, RequestCounts>();
  readonly #rests = new Map<string, RequestCounts>();

  /** The result must be used before the next call. */
  countsOf({ service, route, path }: RowName): RequestCounts {
    if (this.#paths.size >= COUNTED_PATHS_MAX) this.#keepBusiest(COUNTED_PATHS_MAX / 2);
    const rows = path === '' ? this.#rests : this.#paths;
    return rows.getOrInsertComputed(`${service}\t${route}\t${path}`, newCounts);
  }

  /** Returns at most PATHS_MAX paths, and the rest of each route. */
  finish(): (RowName & { readonly counts: RequestCounts })[] {
    this.#keepBusiest(PATHS_MAX);
    return [...this.#paths, ...this.#rests].map(([key, counts]) => ({ ...rowNameOf(key), counts }));
  }

  #keepBusiest(count: number): void {
    const rows = [...this.#paths].sort(([, a], [, b]) => b.requests - a.requests);
    for (const [key, counts] of rows.slice(count)) {
      this.#paths.delete(key);
      this.countsOf({ ...rowNameOf(key), path: '' }).add(counts.toRow());
    }
  }
}

function newCounts(): RequestCounts {
  return new RequestCounts();
}

function rowNameOf(key: string): RowName {
  const [service = '', route = '', ...path] = key.split('\t');
  return { service, route, path: path.join('\t') };
}
