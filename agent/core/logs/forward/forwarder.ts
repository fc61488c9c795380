import { ShoalError } from '#proto/base/errors.ts';
import { unlessLate } from '#proto/base/wake.ts';
import type { LoggedContainer } from '../attributes.ts';
import { connectFailureText } from './connection.ts';
import { connectInTime, Forwarding, type ForwardingModules, isUnfinished } from './forwarding.ts';
import { type LogTarget, logTargetOf, type Sender } from './messages.ts';

/** How long the end of a container waits for its last lines, because its removal deletes them. */
const LAST_LINES_MS_MAX = 2_000;

interface Modules extends ForwardingModules {
  readonly pathOf: (id: string) => string;
}

/** Sends the logs of the containers with the driver `journald` or `syslog`. */
export class LogForwarder implements AsyncDisposable {
  readonly #sender: Sender;
  readonly #modules: Modules;
  readonly #running = new Map<string, Forwarding>();
  #isStopped = false;

  constructor(sender: Sender, modules: Modules) {
    this.#sender = sender;
    this.#modules = modules;
  }

  /** Throws UNAVAILABLE if the container's lines could not be sent now. As with Docker, it then does not start. */
  async requireTarget(container: LoggedContainer): Promise<void> {
    const target = logTargetOf(container, this.#sender);
    if (target === undefined) return;
    try {
      (await connectInTime(target, this.#modules.clock))[Symbol.dispose]();
    } catch (cause) {
      const reason = connectFailureText(target.address, container.hostConfig.LogConfig?.Type ?? '', cause);
      throw new ShoalError('UNAVAILABLE', `failed to initialize logging driver: ${reason}`, { cause });
    }
  }

  /** Begins to send the lines of a container that was started or adopted. */
  watch(container: LoggedContainer): void {
    try {
      const target = logTargetOf(container, this.#sender);
      if (target !== undefined && !this.#isStopped) this.#begin(container.id, target);
    } catch (err) {
      this.#reportFailure(container.id, err);
    }
  }

  /** Sends the lines of an ended container that an earlier daemon could not send. */
  resume(container: LoggedContainer): void {
    if (!this.#running.has(container.id) && isUnfinished(this.#modules.pathOf(container.id)))
      void this.finish(container);
  }

  /** Sends the last lines of a container that has ended. If that takes long, it continues in the background. */
  async finish(container: LoggedContainer): Promise<void> {
    // The container may have ended while no daemon ran.
    if (!this.#running.has(container.id)) this.watch(container);
    const forwarding = this.#running.get(container.id);
    forwarding?.finish();
    if (forwarding === undefined || forwarding.isFailing) return;
    await unlessLate(forwarding.done, LAST_LINES_MS_MAX, this.#modules.clock);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#running.values().map((forwarding) => forwarding.stop()));
  }

  #begin(id: string, target: LogTarget): void {
    const forwarding = new Forwarding(this.#modules.pathOf(id), target, this.#modules, this.#running.get(id));
    this.#running.set(id, forwarding);
    void forwarding.done
      .catch((err: unknown) => this.#reportFailure(id, err))
      .finally(() => this.#running.get(id) === forwarding && this.#running.delete(id));
  }

  #reportFailure(id: string, err: unknown): void {
    this.#modules.log.error('cannot send the log of a container', { id, err });
  }
}
