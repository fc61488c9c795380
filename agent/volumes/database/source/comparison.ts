import { type Random, randomInt } from '#proto/base/random.ts';
import type { AssignedVolume } from '#proto/types/volumes/assigned.ts';
import {
  comparableSetupOf,
  isBehindLog,
  type LogSetup,
  type LogSource,
} from '#proto/types/volumes/database-log.ts';

export interface ComparisonModules {
  /** Whether the files of a database that does not run lack the end of its follower's log. */
  readonly lacksTail: (setup: LogSetup, tail: string) => Promise<boolean>;
  readonly random: Random;
}

type Row = Pick<AssignedVolume, 'data' | 'log'>;

/**
 * Compares a database with its follower's log, unless this daemon has seen its server run. The disk may have returned from a snapshot
 * that is younger than its last mark, and a server that started there would overwrite that log.
 */
export class Comparison {
  readonly #modules: ComparisonModules;
  /** An answer to an earlier daemon may describe an earlier end. */
  readonly #question: number;
  #outcome: 'current' | 'behind' | undefined;

  constructor(modules: ComparisonModules) {
    this.#modules = modules;
    this.#question = randomInt(modules.random, 2 ** 32);
  }

  /** Whether no server may start. */
  holds(volume: Row): boolean {
    return this.#outcome !== 'current' && comparableSetupOf(volume) !== undefined;
  }

  /** Data that was found behind stays so until a comparison says otherwise. */
  report(volume: Row): Pick<LogSource, 'question' | 'isBehind'> {
    if (!this.holds(volume)) return {};
    const isBehind = this.#outcome === 'behind' || isBehindLog(volume);
    return { question: this.#question, ...(isBehind && { isBehind }) };
  }

  async iterate(volume: Row, hasServer: boolean): Promise<void> {
    if (hasServer) this.#outcome ??= 'current';
    const setup = comparableSetupOf(volume);
    if (setup === undefined || this.#outcome !== undefined) return;
    const { copies = [], chain } = volume.log ?? {};
    const { answer } =
      copies.find(({ chainId, nodeId }) => chainId === chain?.id && nodeId === chain.nodeId) ?? {};
    if (answer?.question !== this.#question) return;
    const isBehind = answer.tail !== undefined && (await this.#modules.lacksTail(setup, answer.tail));
    this.#outcome = isBehind ? 'behind' : 'current';
  }
}
