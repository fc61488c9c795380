import { codeOf } from '#proto/base/errors.ts';

/** Above the three steps of a root rotation, each of which can interrupt a change of the swarm's settings. */
const TRIES_MAX = 5;

/** Repeats a change, which reads the store and then writes it, while a row that it has read changes in between. */
export async function retryOutOfSequence<T>(change: () => Promise<T>): Promise<T> {
  for (let tries = 1; ; tries++) {
    try {
      return await change();
    } catch (error) {
      if (codeOf(error) !== 'OUT_OF_SEQUENCE' || tries === TRIES_MAX) throw error;
    }
  }
}
