import { fileURLToPath } from 'node:url';
import type { Clock } from '#proto/base/clock.ts';
import type { Log } from '#proto/base/log.ts';
import { ConfinedProcess } from '../../core/linux/processes/confined/confined-process.ts';
import type { Room } from './helper/protocol.ts';

export interface TransferOpts {
  /** This node's name, for errors. */
  readonly hostname: string;
  /**
   * A file that has changed within this time before a pass is sent again in the next one. It must exceed the resolution of
   * file times, which is up to a second, and the time that a running write(2) needs after it has set them.
   */
  readonly settleMs?: number;
}

export interface TransferModules {
  /** Returns the path of rsync; undefined while it is not installed. */
  readonly findRsync: () => string | undefined;
  /** Returns the space that a copy may use on the disk of a folder. */
  readonly roomAt: (path: string) => Promise<Room>;
  readonly helpers: Pick<TransferHelpers, 'take' | 'startSpare'>;
  readonly clock: Clock;
  readonly log: Log;
}

const PROGRAM = fileURLToPath(new URL('helper/main.ts', import.meta.url));
/** Longer than the stop of a task usually takes. */
const SPARE_MS = 60_000;

/** Starts the helper processes of passes. That of a last pass starts ahead, so that the stopped tasks do not wait for it. */
export class TransferHelpers implements Disposable {
  readonly #clock: Pick<Clock, 'timer'>;
  /** Waiting helpers, with the functions that cancel their timers. */
  readonly #spares = new Map<ConfinedProcess, () => void>();
  #isDisposed = false;

  constructor({ clock }: { readonly clock: Pick<Clock, 'timer'> }) {
    this.#clock = clock;
  }

  take(): ConfinedProcess {
    const [spare] = this.#spares.keys();
    if (spare === undefined) return new ConfinedProcess(PROGRAM);
    this.#forget(spare);
    return spare;
  }

  /** Starts a helper for the next pass. It ends unless it is taken within SPARE_MS. */
  startSpare(): void {
    if (this.#isDisposed) return;
    const spare = new ConfinedProcess(PROGRAM);
    const expire = (): void => {
      this.#forget(spare);
      spare.kill();
    };
    this.#spares.set(spare, this.#clock.timer(SPARE_MS, expire));
    void spare.ended.then(() => this.#forget(spare));
  }

  [Symbol.dispose](): void {
    this.#isDisposed = true;
    for (const spare of this.#spares.keys()) {
      this.#forget(spare);
      spare.kill();
    }
  }

  #forget(spare: ConfinedProcess): void {
    this.#spares.get(spare)?.();
    this.#spares.delete(spare);
  }
}
