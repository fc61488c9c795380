import type { Counter, Histogram, Labels, Metrics } from '#proto/base/metrics.ts';
import { PASSED_THROUGH } from '../plan/log-format.ts';
import { isCutByTask } from './cause.ts';
import type { RequestLine } from './log-line.ts';

const LATENCY_SECONDS = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30];
const STATUS_CLASSES = ['1xx', '2xx', '3xx', '4xx', '5xx'];

/** The names of a service and of one of its routes; both empty for requests without a route. */
export interface RouteLabels extends Labels {
  readonly service: string;
  readonly route: string;
}

/** The metrics of requests. Their labels come from routes and never from clients, so their number is bounded. */
export class RouteMetrics implements Disposable {
  readonly #requests: Counter;
  readonly #latency: Histogram;
  readonly #lostLines: Counter;
  readonly #endScrapes: () => void;
  /** The requests of each route since the last scrape, by the class of their status. */
  readonly #counts = new Map<RouteLabels, Map<string, number>>();

  constructor(metrics: Metrics) {
    this.#requests = metrics.counter(
      'shoal_http_requests_total',
      'Requests that have ended on this ingress node. The status is 1xx to 5xx, 5xx also if a task left its response incomplete, none if the client left before a response, or tls for a connection that was passed through',
      ['service', 'route', 'status'],
    );
    this.#latency = metrics.histogram(
      'shoal_http_latency_seconds',
      'Time from the start of a request until the headers of its response',
      LATENCY_SECONDS,
      ['service', 'route'],
    );
    this.#lostLines = metrics.counter(
      'shoal_http_log_lines_lost_total',
      'Requests that are missing from the access log because the daemon or its disk was too slow or full',
    );
    this.#endScrapes = metrics.onScrape(() => this.#publish());
  }

  count(labels: RouteLabels, request: RequestLine): void {
    const counts = this.#counts.get(labels) ?? new Map<string, number>();
    const status = statusClassOf(request);
    this.#counts.set(labels, counts.set(status, (counts.get(status) ?? 0) + 1));
    if (request.status !== undefined) this.#latency.observe(request.latencyMs / 1_000, labels);
  }

  countLostLines(lines: number): void {
    this.#lostLines.inc(lines);
  }

  /** Removes the samples of a route. `labels` is the object that `count` was given. */
  forget(labels: RouteLabels): void {
    for (const status of this.#counts.get(labels)?.keys() ?? [])
      this.#requests.remove?.({ ...labels, status });
    this.#latency.remove?.(labels);
    this.#counts.delete(labels);
  }

  [Symbol.dispose](): void {
    this.#endScrapes();
    for (const labels of this.#counts.keys()) this.forget(labels);
  }

  #publish(): void {
    for (const [labels, counts] of this.#counts)
      for (const [status, count] of counts) {
        this.#requests.inc(count, { ...labels, status });
        counts.set(status, 0);
      }
  }
}

/** Clients treat a status above 599 as an error of the server (RFC 9110, section 15). */
export function statusClassOf(request: RequestLine): string {
  const { status, protocol } = request;
  if (status === undefined) return protocol === PASSED_THROUGH ? 'tls' : 'none';
  if (isCutByTask(request)) return '5xx';
  return STATUS_CLASSES[Math.floor(status / 100) - 1] ?? '5xx';
}
