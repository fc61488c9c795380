import type { Clock } from '#proto/base/clock.ts';
import type { TaskTraffic } from '../exec/executor.ts';

/** An answer decides at once. A busy task may miss a check, and its clients' connections would be reset for that. */
const SILENCES_MAX = 3;

/** Checks a task until the signal aborts. Calls `onResult` with the reason of a failure, or with undefined. */
export async function watchTraffic(
  traffic: TaskTraffic,
  clock: Pick<Clock, 'sleep'>,
  signal: AbortSignal,
  onResult: (failure: string | undefined) => void,
): Promise<void> {
  let silences = 0;
  while (!signal.aborted) {
    await clock.sleep(traffic.everyMs, signal).catch(() => undefined);
    const result = signal.aborted ? undefined : await traffic.check(signal);
    if (result === undefined || signal.aborted) continue;
    silences = result.kind === 'silent' ? silences + 1 : 0;
    if (silences === 0 || silences >= SILENCES_MAX)
      onResult(result.kind === 'passes' ? undefined : result.reason);
  }
}
