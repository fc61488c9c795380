import type { Clock } from '#proto/base/clock.ts';
import type { Containers } from '../../core/engine.ts';

/** Reading a namespace's sockets takes milliseconds, so the checks slow down: 32 of them precede the longest pause. */
const PAUSE_MS_MIN = 500;
const PAUSE_MS_MAX = 300_000;
const PAUSE_SHARE = 1 / 5;

interface ListenWatchModules {
  readonly clock: Pick<Clock, 'monotonicMs' | 'sleep'>;
  readonly containers: Pick<Containers, 'hasListener'>;
}

/** Finds out whether the container of a task listens on any port, which makes its service a server. */
export class ListenWatch {
  readonly #modules: ListenWatchModules;
  readonly #isWanted: () => boolean;
  #hasListened = false;

  constructor(modules: ListenWatchModules, isWanted: () => boolean) {
    this.#modules = modules;
    this.#isWanted = isWanted;
  }

  get hasListened(): boolean {
    return this.#hasListened;
  }

  /** Checks until the result is disposed of. */
  during(id: string): Disposable {
    const ended = new AbortController();
    // The watch rejects only when it or the container has ended.
    this.watch(id, () => undefined, ended.signal).catch(() => undefined);
    return { [Symbol.dispose]: () => ended.abort() };
  }

  /** Checks until the container listens, or the signal aborts. */
  async watch(id: string, changed: () => void, signal: AbortSignal): Promise<void> {
    const { clock, containers } = this.#modules;
    const startMs = clock.monotonicMs();
    while (!this.#hasListened) {
      if (this.#isWanted() && (await containers.hasListener(id))) this.#hasListened = true;
      if (this.#hasListened) return changed();
      await clock.sleep(
        Math.min(PAUSE_MS_MIN + (clock.monotonicMs() - startMs) * PAUSE_SHARE, PAUSE_MS_MAX),
        signal,
      );
    }
  }
}
