import type { Clock } from '#proto/base/clock.ts';
import { LIMITS } from '#proto/base/limits.ts';

export type EventType =
  | 'container'
  | 'image'
  | 'network'
  | 'volume'
  | 'daemon'
  | 'builder'
  /** Cluster events, emitted while this node is a manager. */
  | 'service'
  | 'node'
  | 'stack'
  | 'secret'
  | 'config';

/** An event of this machine (`local`) or of its cluster (`swarm`), as GET /events returns it. */
export interface EngineEvent {
  readonly type: EventType;
  readonly action: string;
  readonly id: string;
  readonly attributes: Readonly<Record<string, string>>;
  readonly scope: 'local' | 'swarm';
  readonly timeNs: bigint;
  /** Decides which callers get the event, also after its object is gone. Clients do not see it. */
  readonly owner?: EventOwner;
}

/** The project of an object of the cluster, or the service of a task's container. */
interface EventOwner {
  readonly project?: string | undefined;
  readonly serviceId?: string | undefined;
}

/**
 * Maximum number of queued events per listener. A listener that falls further behind is disconnected, because its queue
 * would grow without bound.
 */
const WAITING_MAX = 4096;

/** Delivers events to listeners and keeps the most recent ones. */
export class EventBus {
  readonly #clock: Pick<Clock, 'wallMs'>;
  readonly #kept: EngineEvent[] = [];
  readonly #listeners = new Set<(event: EngineEvent) => void>();
  #lastNs = 0n;

  constructor(modules: { clock: Pick<Clock, 'wallMs'> }) {
    this.#clock = modules.clock;
  }

  get listeners(): number {
    return this.#listeners.size;
  }

  emit(
    type: EventType,
    action: string,
    id: string,
    attributes: Readonly<Record<string, string>>,
    scope: EngineEvent['scope'] = 'local',
    owner?: EventOwner,
  ): void {
    const event = { type, action, id, attributes, scope, timeNs: this.#nextNs(), ...(owner && { owner }) };
    this.#kept.push(event);
    if (this.#kept.length > LIMITS.eventsKept) this.#kept.shift();
    for (const listener of this.#listeners) listener(event);
  }

  /** Returns a unique timestamp for each event, so that a client that resumes with `since` receives no event twice. */
  #nextNs(): bigint {
    const now = BigInt(Math.floor(this.#clock.wallMs() * 1000)) * 1000n;
    const wasSetBack = this.#lastNs - now > BigInt(LIMITS.clockStepMsMin) * 1_000_000n;
    this.#lastNs = now > this.#lastNs || wasSetBack ? now : this.#lastNs + 1n;
    return this.#lastNs;
  }

  /** Calls the listener for every new event. The returned function removes the listener. */
  on(listener: (event: EngineEvent) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Returns the kept events from `fromNs` on. */
  since(fromNs: bigint): EngineEvent[] {
    return this.#kept.filter(({ timeNs }) => timeNs >= fromNs);
  }

  /** Yields the kept events from `fromNs` on, if given, then new events until the signal aborts. */
  async *stream(fromNs: bigint | undefined, signal: AbortSignal): AsyncGenerator<EngineEvent> {
    const waiting = fromNs === undefined ? [] : this.since(fromNs);
    let wake: () => void = () => undefined;
    const stop = this.on((event) => {
      waiting.push(event);
      wake();
    });
    const onAbort = (): void => wake();
    signal.addEventListener('abort', onAbort);
    try {
      while (!signal.aborted && waiting.length <= WAITING_MAX) {
        const next = waiting.shift();
        if (next) yield next;
        else
          await new Promise<void>((resolve) => {
            wake = resolve;
          });
      }
    } finally {
      stop();
      signal.removeEventListener('abort', onAbort);
    }
  }
}
