import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import type { EngineClient } from '#deploy/cli/engine-client.ts';

/** A daemon may be silent for this much longer than is reported. More pings would slow the timed command. */
const PAUSE_MS = 25;

/** Runs `work`, and returns its result with the longest time that a ping of one of the daemons has waited meanwhile. */
export async function whilePinging<T>(
  daemons: readonly EngineClient[],
  work: () => Promise<T>,
  signal: AbortSignal,
): Promise<{ readonly result: T; readonly silenceMs: number }> {
  let isWorking = true;
  let silenceMs = 0;
  const ping = async (daemon: EngineClient): Promise<void> => {
    while (isWorking) {
      const startMs = performance.now();
      await text(await daemon.open('GET', '/_ping', { signal }));
      silenceMs = Math.max(silenceMs, performance.now() - startMs);
      await sleep(PAUSE_MS);
    }
  };
  const working = work().finally(() => (isWorking = false));
  const [result] = await Promise.all([working, ...daemons.map(ping)]);
  return { result, silenceMs };
}
