import { type Clock, sleepOn } from '#proto/base/clock.ts';
import { ShoalError } from '#proto/base/errors.ts';

/** How long one of the two requests waits for the other, as in Docker. */
const MEET_MS = 5_000;

type Body = AsyncIterable<Uint8Array>;

/** A received context. Disposal ends the request that carries it. */
interface Upload extends Disposable {
  readonly body: Body;
}

interface Meeting {
  readonly offered: PromiseWithResolvers<Upload>;
  readonly wanted: PromiseWithResolvers<void>;
}

/**
 * Joins the two requests with which docker 18.09 to 22 build an archive from their standard input with BuildKit: one starts
 * the build, the other has the archive as its body. They carry the same build id and arrive in any order.
 */
export class BuildUploads {
  readonly #meetings = new Map<string, Meeting>();
  readonly #clock: Clock;

  constructor({ clock }: { readonly clock: Clock }) {
    this.#clock = clock;
  }

  /** Gives the body to the build with this id. Resolves when the build has ended. */
  async offer(id: string, body: Body, signal: AbortSignal): Promise<void> {
    const { offered, wanted } = this.#meeting(id);
    const used = Promise.withResolvers<void>();
    offered.resolve({ body, [Symbol.dispose]: () => used.resolve() });
    await this.#meet(id, wanted.promise, signal);
    await used.promise;
  }

  /** Returns the context of the build with this id. */
  async take(id: string, signal: AbortSignal): Promise<Upload> {
    const { offered, wanted } = this.#meeting(id);
    wanted.resolve();
    return await this.#meet(id, offered.promise, signal);
  }

  #meeting(id: string): Meeting {
    const known = this.#meetings.get(id);
    const meeting = known ?? { offered: Promise.withResolvers(), wanted: Promise.withResolvers() };
    if (known) this.#meetings.delete(id);
    else this.#meetings.set(id, meeting);
    return meeting;
  }

  async #meet<T>(id: string, other: Promise<T>, signal: AbortSignal): Promise<T> {
    const met = new AbortController();
    const late = sleepOn(this.#clock, MEET_MS, AbortSignal.any([signal, met.signal])).then(() => {
      throw new ShoalError('NOT_FOUND', `build ${id}: the client sent only one of build and upload request`);
    });
    try {
      return await Promise.race([other, late]);
    } finally {
      met.abort();
      this.#meetings.delete(id);
    }
  }
}
