import { setTimeout as sleep } from 'node:timers/promises';

/** Resolves when `isReached` does with true. Throws when the signal aborts. */
export async function until(
  isReached: () => Promise<boolean>,
  signal: AbortSignal,
  everyMs = 50,
): Promise<void> {
  while (!(await isReached())) await sleep(everyMs, undefined, { signal });
}

/** Calls `run` for each index below `count`, with at most `max` calls in progress. */
export async function someAtATime(
  count: number,
  max: number,
  run: (index: number) => Promise<unknown>,
): Promise<void> {
  let next = 0;
  const runSome = async (): Promise<void> => {
    while (next < count) await run(next++);
  };
  await Promise.all(Array.from({ length: max }, runSome));
}

/** Returns the result of `work`. Throws when the signal aborts, also if `work` ignores it. */
export async function unlessAborted<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  const aborted = Promise.withResolvers<never>();
  const abort = (): void => aborted.reject(signal.reason);
  if (signal.aborted) abort();
  signal.addEventListener('abort', abort);
  return await Promise.race([work, aborted.promise]).finally(() =>
    signal.removeEventListener('abort', abort),
  );
}
