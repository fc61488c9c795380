import type { Clock } from '#proto/base/clock.ts';
import { MINUTE_MS } from '#proto/base/duration.ts';
import type { RepositoryAccess } from '#proto/types/volumes/assigned.ts';
import type { StoreView } from '../../store/view.ts';
import { hasParts, type PartsModules } from './parts.ts';

type Modules = PartsModules & { readonly clock: Pick<Clock, 'monotonicMs'> };

interface Lookup {
  readonly untilMs: number;
  readonly result: Promise<boolean>;
}

/** A node repeats its call for this long. */
const KEPT_MS = MINUTE_MS;

/** Runs `hasParts` for nodes. A slow storage takes longer than one call may, so the node's next call gets the result. */
export class PartLookups {
  readonly #modules: Modules;
  /** By location and password. */
  readonly #lookups = new Map<string, Lookup>();

  constructor(modules: Modules) {
    this.#modules = modules;
  }

  async hasParts(view: StoreView, access: RepositoryAccess, call: AbortSignal): Promise<boolean> {
    const nowMs = this.#modules.clock.monotonicMs();
    for (const [key, { untilMs }] of this.#lookups) if (untilMs <= nowMs) this.#lookups.delete(key);
    const key = `${access.repository}\n${access.password}`;
    const { result } = this.#lookups.getOrInsertComputed(key, () => ({
      untilMs: nowMs + KEPT_MS,
      result: hasParts(view, access, this.#modules, AbortSignal.timeout(KEPT_MS)),
    }));
    try {
      return await result;
    } finally {
      if (!call.aborted) this.#lookups.delete(key);
    }
  }
}
