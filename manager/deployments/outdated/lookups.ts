import type { Clock } from '#proto/base/clock.ts';
import { isoTime } from '#proto/base/duration.ts';
import { codeOf, messageOf } from '#proto/base/errors.ts';
import { Limiter } from '#proto/base/limiter.ts';
import { registryOf } from '#proto/types/image-name.ts';
import type { RegistryAuth } from '#proto/types/specs.ts';
import { inTime } from '../../control/image-pin.ts';

export type TagAnswer = { readonly digest: string } | { readonly failure: string };

export interface LookupModules {
  /** Sends HEAD. Throws RESOURCE_EXHAUSTED for 429, and UNAVAILABLE if the registry cannot be reached. */
  readonly currentDigest: (
    tag: string,
    auth: RegistryAuth | undefined,
    signal: AbortSignal,
  ) => Promise<string>;
  readonly clock: Pick<Clock, 'timer' | 'monotonicMs' | 'wallMs'>;
}

/** For each registry. */
const REQUESTS_MAX = 4;
const REQUEST_MS_MAX = 10_000;
/** Another login is tried only if the registry has refused the one before. */
const LOGINS_MAX = 3;
/** After 429. The pause doubles up to the period of Docker Hub's limit. */
const PAUSE = { firstMs: 5 * 60_000, maxMs: 6 * 3_600_000 };

interface Pause {
  /** Monotonic. */
  readonly untilMs: number;
  readonly lengthMs: number;
}

/** What the lookups of one check share about one registry. */
interface Round {
  readonly registry: string;
  readonly signal: AbortSignal;
  /** Set when the registry was unreachable, so that its other tags do not wait, too. */
  outage?: string;
}

/** Asks registries for the digests of tags, within their rate limits. */
export class RegistryLookups {
  readonly #modules: LookupModules;
  readonly #pauses = new Map<string, Pause>();

  constructor(modules: LookupModules) {
    this.#modules = modules;
  }

  /** `logins` has each tag with the logins to try. Never rejects: after `signal`, the remaining tags have failures. */
  async lookUp(
    logins: ReadonlyMap<string, readonly RegistryAuth[]>,
    signal: AbortSignal,
  ): Promise<Map<string, TagAnswer>> {
    const nowMs = this.#modules.clock.monotonicMs();
    for (const [registry, { untilMs }] of this.#pauses)
      if (nowMs > untilMs + PAUSE.maxMs) this.#pauses.delete(registry);
    const byRegistry = Map.groupBy(logins, ([tag]) => registryOf(tag) || 'docker.io');
    const answers = [...byRegistry].flatMap(([registry, tags]) => {
      const [round, limiter] = [{ registry, signal }, new Limiter(REQUESTS_MAX)];
      return tags.map(
        async ([tag, own]) => [tag, await limiter.run(() => this.#ask(tag, own, round))] as const,
      );
    });
    return new Map(await Promise.all(answers));
  }

  async #ask(tag: string, [auth, ...others]: readonly RegistryAuth[], round: Round): Promise<TagAnswer> {
    const { currentDigest, clock } = this.#modules;
    const { registry, signal } = round;
    const obstacle = this.#pauseText(registry) ?? round.outage;
    if (obstacle !== undefined) return { failure: obstacle };
    try {
      return {
        digest: await inTime((stop) => currentDigest(tag, auth, stop), REQUEST_MS_MAX, { clock, signal }),
      };
    } catch (error) {
      const code = codeOf(error);
      if (signal.aborted) return { failure: messageOf(signal.reason) };
      if (code === 'RESOURCE_EXHAUSTED') this.#pause(registry);
      // A timeout has no code.
      if (code === 'UNAVAILABLE' || code === 'INTERNAL')
        round.outage = `${registry} is unreachable: ${messageOf(error)}`;
      if ((code === 'UNAUTHENTICATED' || code === 'FORBIDDEN') && others.length > 0)
        return await this.#ask(tag, others.slice(0, LOGINS_MAX - 1), round);
      return { failure: this.#pauseText(registry) ?? round.outage ?? `${registry}: ${messageOf(error)}` };
    }
  }

  #pause(registry: string): void {
    const [last, nowMs] = [this.#pauses.get(registry), this.#modules.clock.monotonicMs()];
    if (last !== undefined && last.untilMs > nowMs) return;
    const lengthMs = last ? Math.min(2 * last.lengthMs, PAUSE.maxMs) : PAUSE.firstMs;
    this.#pauses.set(registry, { untilMs: nowMs + lengthMs, lengthMs });
  }

  #pauseText(registry: string): string | undefined {
    const { clock } = this.#modules;
    const leftMs = (this.#pauses.get(registry)?.untilMs ?? Number.NEGATIVE_INFINITY) - clock.monotonicMs();
    if (leftMs <= 0) return undefined;
    return `${registry} limits the rate of requests (429), and is not asked before ${isoTime(clock.wallMs() + leftMs).slice(11, 16)} UTC`;
  }
}
