import type { Clock } from '#proto/base/clock.ts';
import type { Containers } from '../../core/engine.ts';
import type { ContainerPort, NodeNetwork } from '../../core/networks/node-network.ts';

/** Reading a namespace's sockets takes milliseconds, so the checks slow down. */
const POLL_MS_MIN = 500;
const POLL_MS_MAX = 10_000;

interface Modules {
  readonly clock: Pick<Clock, 'monotonicMs' | 'sleep'>;
  readonly containers: Pick<Containers, 'summary'>;
  readonly network: Pick<NodeNetwork, 'reachListeners'>;
}

/** Leads the published ports of a task to a program that listens only at the address of its host name. */
export class PortDelivery {
  readonly #modules: Modules;
  #ports: readonly ContainerPort[];
  #reachedCount = 0;
  #added = Promise.withResolvers<void>();

  constructor(ports: readonly ContainerPort[], modules: Modules) {
    this.#ports = ports.filter(({ protocol }) => protocol !== 'sctp');
    this.#modules = modules;
  }

  /** Adds ports that the service has got without a new task. */
  add(ports: readonly ContainerPort[] = []): void {
    const isNew = ({ protocol, targetPort }: ContainerPort): boolean =>
      !this.#ports.some((known) => known.protocol === protocol && known.targetPort === targetPort);
    this.#ports = [...this.#ports, ...ports.filter(isNew)];
    this.#added.resolve();
  }

  /** Delivers the ports on which the program listens now. Returns whether these are all. */
  async deliver(id: string): Promise<boolean> {
    const { containers, network } = this.#modules;
    const ports = this.#ports;
    if (this.#reachedCount === ports.length) return true;
    const { Running, Pid } = containers.summary(id).state;
    if (Running && (await network.reachListeners(id, Pid, ports))) this.#reachedCount = ports.length;
    return this.#reachedCount === this.#ports.length;
  }

  /** Delivers the ports that are opened or added later, until the signal aborts. The network reports its failures itself. */
  async watch(id: string, signal: AbortSignal): Promise<void> {
    const { clock } = this.#modules;
    signal.addEventListener('abort', () => this.#added.resolve(), { once: true });
    for (const startMs = clock.monotonicMs(); !signal.aborted;) {
      this.#added = Promise.withResolvers();
      if (await this.deliver(id).catch(() => false)) await this.#added.promise;
      else
        await clock.sleep(Math.min(POLL_MS_MIN + (clock.monotonicMs() - startMs) / 50, POLL_MS_MAX), signal);
    }
  }
}
