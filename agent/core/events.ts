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
  | 'task'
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
  /** Decides which callers get the event, also after its object is gone, and how it is kept. Clients do not see it. */
  readonly owner?: EventOwner;
}

/** The project of an object of the cluster, or the service of a task's container. Projects are given by their ids. */
interface EventOwner {
  readonly project?: string | undefined;
  readonly serviceId?: string | undefined;
  /** The project in which a task's container was created. Its service may have moved since. */
  readonly firstProject?: string | undefined;
  /** Set for the commands of health checks. */
  readonly isRoutine?: boolean;
  /** Together with its content, identifies an event of the cluster on every manager. */
  readonly key?: string | undefined;
}

interface Kept {
  add(event: EngineEvent): void;
  since(fromNs: bigint): AsyncIterable<EngineEvent>;
}

/**
 * Maximum number of queued events per listener. A listener that falls further behind is disconnected, because its queue
 * would grow without bound.
 */
const WAITING_MAX = 4096;

/** Delivers events to listeners and has them kept. */
export class EventBus {
  readonly #clock: Pick<Clock, 'wallMs'>;
  readonly #kept: Kept | undefined;
  readonly #listeners = new Set<(event: EngineEvent) => void>();
  #lastNs = 0n;

  constructor(modules: { clock: Pick<Clock, 'wallMs'>; kept?: Kept }) {
    this.#clock = modules.clock;
    this.#kept = modules.kept;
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
    this.#kept?.add(event);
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

  /** Yields the events from `fromNs` on that were emitted before the call. */
  since(fromNs: bigint): AsyncIterable<EngineEvent> | Iterable<EngineEvent> {
    return this.#kept?.since(fromNs) ?? [];
  }

  /** Yields the kept events from `fromNs` on, if given, then those that are emitted until the signal aborts. */
  async *stream(fromNs: bigint | undefined, signal: AbortSignal): AsyncGenerator<EngineEvent> {
    const waiting: EngineEvent[] = [];
    let wake: () => void = () => undefined;
    // Nothing is awaited between these two calls, so each event is in exactly one of their results.
    const past = fromNs === undefined ? [] : this.since(fromNs);
    const stop = this.on((event) => {
      if (!signal.aborted && waiting.length <= WAITING_MAX) waiting.push(event);
      wake();
    });
    const onAbort = (): void => wake();
    signal.addEventListener('abort', onAbort);
    try {
      yield* past;
      while (waiting.length <= WAITING_MAX) {
        const next = waiting.shift();
        if (next) yield next;
        else if (signal.aborted) return;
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
