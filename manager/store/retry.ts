import { retry } from '#proto/base/backoff.ts';
import { codeOf } from '#proto/base/errors.ts';

/** More than the three transitions of a root rotation, each of which can conflict with an update of the swarm's settings. */
const TRIES_MAX = 5;

/** Runs a read-then-write change, and retries it on OUT_OF_SEQUENCE: a row that it read was changed before the write. */
export function retryOutOfSequence<T>(change: () => Promise<T>): Promise<T> {
  return retry(
    () => change(),
    (error, attempt) => codeOf(error) === 'OUT_OF_SEQUENCE' && attempt + 1 < TRIES_MAX,
  );
}
