import { once } from 'node:events';
import { chmod, rm } from 'node:fs/promises';
import type { Server, Socket } from 'node:net';
import { createServer } from 'node:net';
import type { Clock } from '#proto/base/clock.ts';
import type { Log } from '#proto/base/log.ts';
import type { Metrics } from '#proto/base/metrics.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import { type MeasuredRequests, REQUESTS_EVERY_MS } from '#proto/types/ingress/measured-requests.ts';
import type { IngressState } from '#proto/types/ingress/state.ts';
import { LOG_LINE_BYTES_MAX, PASSED_THROUGH, routeKey } from '../plan/log-format.ts';
import { AccessLogWriter } from './access-log.ts';
import { parseLogLine, type RequestLine } from './log-line.ts';
import { RequestMeter } from './request-meter.ts';
import { type RouteLabels, RouteMetrics } from './route-metrics.ts';

export interface RequestLogOpts {
  /** The folder of the access log, on disk. */
  readonly folder: string;
}

export interface RequestLogModules {
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Metrics;
  readonly session: {
    reportRequests(requests: MeasuredRequests): void;
    wakeService(serviceId: ServiceId): void;
  };
  /** Returns the requests of each service that have not ended, which no line tells of; undefined if they are unknown. */
  readonly openRequests: () => Promise<ReadonlyMap<ServiceId, number> | undefined>;
}

interface KnownRoute {
  readonly serviceId: ServiceId;
  readonly labels: RouteLabels;
}

const NO_ROUTE: RouteLabels = { service: '', route: '' };
/** HAProxy keeps lines while the daemon is busy. Older ones would count as a burst of load. */
const MEASURED_AGE_MS_MAX = 2 * REQUESTS_EVERY_MS;

/** Receives HAProxy's log lines, and makes the access log, the metrics and the measurements for the leader of them. */
export class RequestLog implements AsyncDisposable {
  readonly #modules: RequestLogModules;
  readonly #stack = new AsyncDisposableStack();
  readonly #metrics: RouteMetrics;
  readonly #accessLog: AccessLogWriter;
  readonly #meter = new RequestMeter();
  #socket: LineSocket | undefined;
  #state: IngressState | undefined;
  #routes = new Map<string, KnownRoute>();
  #serial = 0;
  #hasMissedRequests = false;
  #measuredAtMs: number;
  #cancelMeasure: () => void;

  constructor({ folder }: RequestLogOpts, modules: RequestLogModules) {
    this.#modules = modules;
    this.#metrics = this.#stack.use(new RouteMetrics(modules.metrics));
    const onLost = (records: number): void => this.#metrics.countLostLines(records);
    this.#accessLog = this.#stack.use(new AccessLogWriter(folder, { ...modules, onLost }));
    this.#measuredAtMs = modules.clock.monotonicMs();
    this.#cancelMeasure = this.#scheduleMeasure();
  }

  /** Begins to receive lines on a Unix socket, whose folder must keep other users than HAProxy's out. */
  async listen(path: string): Promise<void> {
    await this.#socket?.[Symbol.asyncDispose]();
    this.#socket = await LineSocket.listen(path, (lines) => this.#receive(lines));
  }

  /** Sets the routes that the node serves. The metrics of other routes are removed. */
  update(state: IngressState | undefined): void {
    const hasSameRoutes = state?.routes === this.#state?.routes;
    this.#state = state;
    if (hasSameRoutes) return;
    const before = this.#routes;
    this.#routes = new Map();
    for (const { serviceId, serviceName: service, route } of state?.routes ?? []) {
      const key = routeKey(serviceId, route.name);
      const known = before.get(key);
      const isKept = known?.labels.service === service;
      this.#routes.set(key, isKept ? known : { serviceId, labels: { service, route: route.name } });
      if (isKept) before.delete(key);
    }
    for (const { labels } of before.values()) this.#metrics.forget(labels);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#cancelMeasure();
    await this.#socket?.[Symbol.asyncDispose]();
    await this.#stack.disposeAsync();
  }

  #receive(lines: readonly string[]): void {
    const measuredSinceMs = this.#modules.clock.wallMs() - MEASURED_AGE_MS_MAX;
    for (const text of lines) {
      const line = parseLogLine(text);
      if (line?.kind === 'request') this.#record(line, text, line.atMs >= measuredSinceMs);
      else if (line?.kind === 'held') this.#wake(line.routeKey);
      else if (line?.kind === 'dropped') this.#lose(line.lines);
    }
  }

  #lose(lines: number): void {
    this.#metrics.countLostLines(lines);
    this.#hasMissedRequests = true;
  }

  #record(request: RequestLine, text: string, isRecent: boolean): void {
    if (request.protocol === PASSED_THROUGH && request.routeKey === '') return;
    const route = this.#routes.get(request.routeKey);
    const labels = route?.labels ?? NO_ROUTE;
    this.#metrics.count(labels, request);
    if (!isRecent) this.#hasMissedRequests = true;
    else if (route !== undefined) this.#meter.count(route.serviceId, request);
    if (this.#state?.settings.accessLog) this.#accessLog.add(request.atMs, labels.service, text);
  }

  #wake(key: string): void {
    const route = this.#routes.get(key);
    if (route === undefined) return;
    this.#meter.countHeld(route.serviceId);
    this.#modules.session.wakeService(route.serviceId);
  }

  #scheduleMeasure(): () => void {
    return this.#modules.clock.timer(REQUESTS_EVERY_MS, () => {
      this.#cancelMeasure = this.#scheduleMeasure();
      if (this.#state !== undefined) void this.#measure();
    });
  }

  /** If requests are unknown, a serial number is left out, so that the leader does not take a service for idle. */
  async #measure(): Promise<void> {
    const { clock, session, openRequests } = this.#modules;
    const open = await openRequests().catch(() => undefined);
    const periodMs = Math.round(clock.monotonicMs() - this.#measuredAtMs);
    this.#measuredAtMs += periodMs;
    if (this.#hasMissedRequests) this.#serial++;
    this.#hasMissedRequests = false;
    const measured = { serial: ++this.#serial, periodMs, services: this.#meter.take(open ?? new Map()) };
    if (open !== undefined && this.#socket?.isConnected) session.reportRequests(measured);
  }
}

/** Each worker of HAProxy has one connection, also an old one that still serves a WebSocket. */
const CONNECTIONS_MAX = 1_024;

/** The Unix socket to which HAProxy sends its log lines. */
export class LineSocket implements AsyncDisposable {
  readonly #server: Server;
  readonly #connections = new Set<Socket>();

  private constructor(onLines: (lines: readonly string[]) => void) {
    this.#server = createServer((connection) => this.#read(connection, onLines));
    this.#server.maxConnections = CONNECTIONS_MAX;
  }

  /**
   * Replaces the socket of an earlier daemon. HAProxy runs as another user, so the socket is open to all, and its folder must
   * keep others out. `onLines` gets whole lines, with one character for each byte.
   */
  static async listen(path: string, onLines: (lines: readonly string[]) => void): Promise<LineSocket> {
    await using stack = new AsyncDisposableStack();
    await rm(path, { force: true });
    const socket = stack.use(new LineSocket(onLines));
    await once(socket.#server.listen(path), 'listening');
    // A connection that cannot be accepted is tried again by HAProxy.
    socket.#server.on('error', () => undefined);
    await chmod(path, 0o666);
    stack.move();
    return socket;
  }

  get isConnected(): boolean {
    return this.#connections.size > 0;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const connection of this.#connections) connection.destroy();
    await new Promise((resolve) => this.#server.close(resolve));
  }

  #read(connection: Socket, onLines: (lines: readonly string[]) => void): void {
    let rest = '';
    this.#connections.add(connection);
    connection.on('close', () => this.#connections.delete(connection));
    connection.on('error', () => connection.destroy());
    connection.on('data', (data: Buffer) => {
      const lines = (rest + data.toString('latin1')).split('\n');
      rest = (lines.pop() ?? '').slice(0, LOG_LINE_BYTES_MAX);
      onLines(lines);
    });
  }
}
