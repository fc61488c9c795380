import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { accessLogService } from '#agent/ingress/requests/access-log-service.ts';
import { RequestLog } from '#agent/ingress/requests/request-log.ts';
import { openMetrics } from '#deploy/node/metrics.ts';
import type { Clock } from '#proto/base/clock.ts';
import { nullLog } from '#proto/base/log.ts';
import type { AccessLogRequest } from '#proto/gen/shoal.ts';
import type { CallInfo } from '#proto/rpc/types.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import { routesOf } from '#proto/types/ingress/labels.ts';
import type { MeasuredRequests } from '#proto/types/ingress/measured-requests.ts';
import type { IngressState } from '#proto/types/ingress/state.ts';

type Entry = Record<string, unknown>;

/** Returns a state in which each service has one route. The id of a service is its name. */
export function serving(services: readonly string[], accessLog = true): IngressState {
  const routes = services.flatMap((name) =>
    routesOf({ labels: { 'shoal.http.host': `${name}.test` } }).map((route) => ({
      serviceId: name as ServiceId,
      serviceName: name,
      route,
      tasks: [],
    })),
  );
  const settings = { httpPort: 80, httpsPort: 443, trustedProxies: [], accessLog };
  return { settings, routes, certificates: new Map() };
}

/** A `RequestLog` in a folder of its own that serves `web` and `api`, and what it has told the leader. */
export class RequestLab implements AsyncDisposable {
  readonly folder: string;
  readonly socket: string;
  readonly metrics = openMetrics();
  readonly reports: MeasuredRequests[] = [];
  readonly woken: ServiceId[] = [];
  readonly requests: RequestLog;
  open: ReadonlyMap<ServiceId, number> | undefined = new Map();

  private constructor(folder: string, clock: Clock) {
    this.folder = folder;
    this.socket = join(folder, 'log.sock');
    const session = {
      reportRequests: (report: MeasuredRequests) => void this.reports.push(report),
      wakeService: (id: ServiceId) => void this.woken.push(id),
    };
    const modules = {
      clock,
      log: nullLog,
      metrics: this.metrics,
      session,
      openRequests: async () => this.open,
    };
    this.requests = new RequestLog({ folder: join(folder, 'log') }, modules);
  }

  static async open(clock: Clock): Promise<RequestLab> {
    const lab = new RequestLab(await mkdtemp(join(tmpdir(), 'shoal-requests-')), clock);
    lab.requests.update(serving(['web', 'api']));
    await lab.requests.listen(lab.socket);
    return lab;
  }

  /** Yields the lines of the access log as a manager gets them. */
  async *lines(
    request: Partial<AccessLogRequest> = {},
    signal = new AbortController().signal,
  ): AsyncGenerator<string> {
    const all = { serviceId: '', host: '', follow: false, sinceNs: '', untilNs: '', tail: -1, ...request };
    const service = accessLogService({ folder: join(this.folder, 'log'), hostname: 'n1' });
    for await (const { records } of service.read(all, { signal } as CallInfo))
      for (const { data } of records ?? []) yield Buffer.from(data ?? []).toString();
  }

  async entries(request: Partial<AccessLogRequest> = {}): Promise<Entry[]> {
    return await Array.fromAsync(this.lines(request), (line) => JSON.parse(line) as Entry);
  }

  /** Returns the lines of the metrics that begin with `prefix`. */
  async samples(prefix = 'shoal_http_requests_total'): Promise<string[]> {
    return (await this.metrics.scrape()).split('\n').filter((line) => line.startsWith(prefix));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.requests[Symbol.asyncDispose]();
    await rm(this.folder, { recursive: true, force: true });
  }
}
