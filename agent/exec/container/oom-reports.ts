import type { Clock } from '#proto/base/clock.ts';
import type { Containers } from '../../core/engine.ts';

/** Each report costs the managers a write, and a program may replace its killed workers without end. */
const PAUSE_MS = 30_000;

interface Modules {
  readonly clock: Pick<Clock, 'sleep'>;
  readonly containers: Pick<Containers, 'summary' | 'waitForOomKill'>;
}

/** Calls `changed` after the kernel has killed a process of a container. Rejects when the signal aborts. */
export async function reportOomKills(
  id: string,
  { clock, containers }: Modules,
  changed: () => void,
  signal: AbortSignal,
): Promise<never> {
  for (let known = 0; ; await clock.sleep(PAUSE_MS, signal)) {
    await containers.waitForOomKill(id, known, signal);
    known = containers.summary(id).oomKill?.count ?? 0;
    changed();
  }
}
