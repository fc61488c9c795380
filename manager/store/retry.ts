import { codeOf } from '#proto/base/errors.ts';

/** More than the three steps of a root rotation, each of which can conflict with an update of the swarm's settings. */
const TRIES_MAX = 5;

/** Runs a read-then-write change, and retries it on OUT_OF_SEQUENCE: a row that it read was changed before the write. */
export async function retryOutOfSequence<T>(change: () => Promise<T>): Promise<T> {
  for (let tries = 1; ; tries++) {
    try {
      return await change();
    } catch (error) {
      if (codeOf(error) !== 'OUT_OF_SEQUENCE' || tries === TRIES_MAX) throw error;
    }
  }
}
