import type { Clock } from '#proto/base/clock.ts';
import { refused } from '#proto/base/errors.ts';
import { LIMITS } from '#proto/base/limits.ts';
import type { RoutePort } from '#proto/types/assignments.ts';
import { portOfTask, whyNoPort } from '#proto/types/ingress/task-target.ts';
import type { ContainerSummary, Containers } from '../../core/engine.ts';
import type { NodeNetwork } from '../../core/networks/node-network.ts';
import type { RunInfo, TaskContext, TaskRoutes } from '../executor.ts';
import { DrainWait } from './drain-wait.ts';
import { EXPLAIN_MS } from './port-waits.ts';

/** A request may be waiting for the task's start, so the first checks come quickly. Later ones slow down. */
const POLL_MS_MIN = 10;
const POLL_MS_MAX = 500;

const WITHOUT_NETWORK =
  "HTTP routes cannot reach a task on the network 'none': give the service another network";

export interface ContainerRoutesModules {
  readonly clock: Pick<Clock, 'monotonicMs' | 'sleep'>;
  readonly containers: Pick<Containers, 'imagePorts' | 'admitRoutes'>;
  readonly network: Pick<NodeNetwork, 'reachListeners' | 'whyUnreachable' | 'routeConnections'>;
  /** Returns the task's container, if it exists. */
  readonly container: () => ContainerSummary | undefined;
}

/** Prepares a task's container for the requests of HTTP routes, and waits for its ports and for its last requests. */
export class ContainerRoutes implements TaskRoutes {
  readonly #context: TaskContext;
  readonly #modules: ContainerRoutesModules;
  #routes: readonly RoutePort[] = [];
  /** The last routes that the task had. Their requests may still run after the routes or the service were removed. */
  #lastRoutes: readonly RoutePort[] = [];
  /** Set when the container is ready for requests. */
  #imagePorts: readonly number[] | undefined;

  constructor(context: TaskContext, modules: ContainerRoutesModules) {
    this.#context = context;
    this.#modules = modules;
  }

  get hasRoutes(): boolean {
    return this.#routes.length > 0;
  }

  set(routes: readonly RoutePort[] = []): void {
    this.#routes = routes;
    if (routes.length > 0) this.#lastRoutes = routes;
  }

  async admit(): Promise<void> {
    if (!this.hasRoutes) return;
    const { containers, container, network } = this.#modules;
    const found = container();
    if (found?.state.Running !== true) return;
    if (this.#imagePorts === undefined) {
      await containers.admitRoutes(found.id, this.#context.task.serviceId);
      this.#imagePorts = await containers.imagePorts(found.id);
    }
    const ports = portsOf(this.#routes, this.#imagePorts).map(
      (targetPort) => ({ protocol: 'tcp', targetPort }) as const,
    );
    await network.reachListeners(found.id, found.state.Pid, ports);
  }

  /** Throws FAILED_PRECONDITION if a route could never reach the new container. Its task must not replace one that serves. */
  async check(containerId: string): Promise<void> {
    if (!this.hasRoutes) return;
    const problem = this.#problem(await this.#modules.containers.imagePorts(containerId));
    if (problem !== undefined) throw refused(problem);
  }

  /**
   * Resolves when the container accepts connections on the ports of its current routes, or has exited. At the end of the
   * waiting time, resolves with the reason.
   */
  async listening(explain: (reason: string) => void, signal: AbortSignal): Promise<string | undefined> {
    if (!this.hasRoutes) return undefined;
    const { clock } = this.#modules;
    const startMs = clock.monotonicMs();
    for (;;) {
      await this.admit();
      const reason = this.#whyNotReady();
      const waitedMs = clock.monotonicMs() - startMs;
      if (reason === undefined || waitedMs >= LIMITS.routeListenWaitMsMax) return reason;
      if (waitedMs >= EXPLAIN_MS) explain(reason);
      await clock.sleep(Math.min(Math.max(waitedMs / 50, POLL_MS_MIN), POLL_MS_MAX), signal);
    }
  }

  /** Resolves when HAProxy's connections have ended, or at the end of the drain time. HAProxy closes the idle ones. */
  async drained(
    { id, state }: ContainerSummary,
    drainMs: () => number | undefined,
    signal: AbortSignal,
  ): Promise<void> {
    if (this.#lastRoutes.length === 0) return;
    const { clock, containers, network } = this.#modules;
    const ports = portsOf(this.#lastRoutes, this.#imagePorts ?? (await containers.imagePorts(id)));
    const wait = new DrainWait(clock.monotonicMs());
    const connections = () => network.routeConnections(id, state.Pid, ports);
    while (wait.goesOn(connections(), clock.monotonicMs(), drainMs() ?? LIMITS.routeDrainMs))
      await clock.sleep(wait.pauseMs(clock.monotonicMs()), signal);
  }

  /** Returns the image's ports, and why a route cannot reach the task, if so. */
  info(): Pick<RunInfo, 'imagePorts' | 'error'> {
    const imagePorts = this.#imagePorts;
    if (imagePorts === undefined) return {};
    const error = this.#problem(imagePorts);
    return { imagePorts, ...(error === undefined ? {} : { error }) };
  }

  #whyNotReady(): string | undefined {
    if (!this.hasRoutes) return undefined;
    const found = this.#modules.container();
    if (found?.state.Running !== true) return undefined;
    const ports = portsOf(this.#routes, this.#imagePorts);
    return this.info().error ?? this.#modules.network.whyUnreachable(found.id, found.state.Pid, ports);
  }

  #problem(imagePorts: readonly number[]): string | undefined {
    if (this.hasRoutes && this.#context.networks.some(({ driver }) => driver === 'null'))
      return WITHOUT_NETWORK;
    const unknown = this.#routes.find((route) => portsOf([route], imagePorts).length === 0);
    return unknown && whyNoPort(imagePorts, unknown.route);
  }
}

function portsOf(routes: readonly RoutePort[], imagePorts: readonly number[] | undefined): number[] {
  return [...new Set(routes.flatMap(({ port }) => portOfTask(port === 0 ? {} : { port }, imagePorts) ?? []))];
}
