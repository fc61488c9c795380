import { watch } from 'node:fs';
import { stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import type { Clock } from '#proto/base/clock.ts';

/** How long after a start to wait for the container's first output; `start` returns before the program runs. */
const FIRST_OUTPUT_MS = 400;
/** File times come from a kernel clock that may be one tick behind. */
const TICK_MS = 10;

/**
 * Resolves when a newly started container has written to its log, has ended, or `FIRST_OUTPUT_MS` has passed. Without this,
 * `docker logs` directly after `docker start` would print nothing. Docker needs no such wait, because its start is slow
 * enough for the first line to be written.
 */
export async function firstOutput(
  path: string,
  startedAtMs: number,
  ended: AbortSignal,
  clock: Clock,
): Promise<void> {
  const leftMs = startedAtMs + FIRST_OUTPUT_MS - clock.wallMs();
  if (leftMs <= 0 || leftMs > FIRST_OUTPUT_MS) return;
  const wrote = new AbortController();
  const look = async (): Promise<void> => {
    const log = await stat(path).catch(() => undefined);
    if (log && log.size > 0 && log.mtimeMs >= startedAtMs - TICK_MS) wrote.abort();
  };
  const watcher = watch(dirname(path), () => void look());
  watcher.on('error', () => wrote.abort());
  try {
    await look();
    await clock.sleep(leftMs, AbortSignal.any([ended, wrote.signal])).catch(() => undefined);
  } finally {
    watcher.close();
  }
}
