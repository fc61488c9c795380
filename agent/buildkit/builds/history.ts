import type { BuildInput, BuildMessages } from '#proto/rpc/h2/buildkit-codec.ts';
import type { BuildRecord } from './build-record.ts';
import { timestampOf } from './vertex.ts';

/** Number of ended builds kept for `docker buildx history`, as in BuildKit. */
const BUILDS_MAX = 50;
/** Limit on the total output of the kept builds. Above it, the oldest builds are dropped. */
const OUTPUT_BYTES_MAX = 16 * 1024 * 1024;

const EVENT = { started: 0, complete: 1, deleted: 2 } as const;

export interface EndedBuild {
  readonly build: BuildRecord;
  readonly request: BuildMessages['SolveRequest'];
  readonly endedAtMs: number;
  readonly response: Readonly<Record<string, string>>;
  readonly error?: BuildInput<'RpcStatus'> | undefined;
}

/** A link in a chain of events, so that a slow reader misses none. */
interface Change {
  readonly event: BuildInput<'HistoryEvent'>;
  readonly next: Promise<Change>;
}

/** The last builds of this node, in memory. */
export class BuildHistory {
  readonly #builds = new Map<string, EndedBuild>();
  #changed = Promise.withResolvers<Change>();

  add(ended: EndedBuild): void {
    this.#builds.set(ended.build.ref, ended);
    let bytes = 0;
    for (const [index, { build }] of [...this.#builds.values()].reverse().entries()) {
      bytes += build.log.bytes;
      if (index > 0 && (index >= BUILDS_MAX || bytes > OUTPUT_BYTES_MAX)) this.#builds.delete(build.ref);
    }
    this.#notify({ type: EVENT.complete, record: recordOf(ended) });
  }

  find(ref: string): BuildRecord | undefined {
    return this.#builds.get(ref)?.build;
  }

  remove(ref: string): void {
    const ended = this.#builds.get(ref);
    if (!ended) return;
    this.#builds.delete(ref);
    this.#notify({ type: EVENT.deleted, record: recordOf(ended) });
  }

  #notify(event: BuildInput<'HistoryEvent'>): void {
    const { resolve } = this.#changed;
    this.#changed = Promise.withResolvers();
    resolve({ event, next: this.#changed.promise });
  }

  /** Yields the ended builds (unless `activeOnly`), then each later change of the history (unless `earlyExit`). */
  async *listen(
    { ref, activeOnly, earlyExit }: BuildMessages['HistoryRequest'],
    signal: AbortSignal,
  ): AsyncGenerator<BuildInput<'HistoryEvent'>> {
    const left = Promise.withResolvers<undefined>();
    signal.addEventListener('abort', () => left.resolve(undefined), { once: true });
    let next = this.#changed.promise;
    const known = activeOnly ? [] : [...this.#builds.values()];
    for (const ended of known)
      if (ref === '' || ended.build.ref === ref) yield { type: EVENT.complete, record: recordOf(ended) };
    while (!earlyExit) {
      const change = await Promise.race([next, left.promise]);
      if (!change) return;
      const { event } = change;
      next = change.next;
      if (ref === '' || event.record?.ref === ref) yield event;
    }
  }
}

function recordOf(ended: EndedBuild): BuildInput<'HistoryRecord'> {
  const { build, request, endedAtMs, response, error } = ended;
  const vertexes = build.log.vertexes();
  return {
    ref: build.ref,
    frontend: request.frontend || 'dockerfile.v0',
    frontendAttrs: build.options,
    exporters: request.exporters,
    error,
    createdAt: timestampOf(build.createdAtMs),
    completedAt: timestampOf(endedAtMs),
    exporterResponse: response,
    totalSteps: vertexes.length,
    cachedSteps: vertexes.filter(({ cached }) => cached).length,
    completedSteps: vertexes.filter(({ completed }) => completed).length,
  };
}
