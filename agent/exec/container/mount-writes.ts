import { lstat, opendir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { Clock } from '#proto/base/clock.ts';
import type { MountWrite } from '#proto/types/volumes/first-start.ts';
import type { ContainerSummary } from '../../core/engine.ts';

/* Finds whether a first start has left files in its mounts. It reads only their times, so it needs no state from before the start. */

/** Limit for each mount. The files of a database are near the top. */
const ENTRIES_MAX = 2_000;
/** A network file system may not respond. */
const WAIT_MS_MAX = 5_000;
/** The kernel dates files by a clock that is up to one tick behind. */
const TICK_MS = 15;

/** Returns the writable volumes and bind mounts in which a regular file was written since the container's start. */
export async function mountWritesOf(
  { mounts = [], state }: Pick<ContainerSummary, 'mounts' | 'state'>,
  clock: Pick<Clock, 'timer'>,
): Promise<MountWrite[]> {
  const startMs = Date.parse(state.StartedAt);
  if (!(startMs > 0)) return [];
  const late = Promise.withResolvers<Found>();
  const cancel = clock.timer(WAIT_MS_MAX, () => late.resolve({ hasNew: true, hasOld: true }));
  const writes = await Promise.all(
    mounts
      .filter(
        ({ type, rw, source }) => rw && (type === 'volume' || type === 'bind') && source.startsWith('/'),
      )
      .map(async ({ source, subpath = '', destination }) => {
        const { hasNew, hasOld } = await Promise.race([search(join(source, subpath), startMs), late.promise]);
        return hasNew ? [{ target: destination, wasEmpty: !hasOld }] : [];
      }),
  );
  cancel();
  return writes.flat();
}

interface Found {
  hasNew: boolean;
  /** Empty files such as `.gitkeep` do not count. */
  hasOld: boolean;
}

/** Directories and links do not count: entrypoints create them before they check their settings. */
async function search(top: string, startMs: number): Promise<Found> {
  const found = { hasNew: false, hasOld: false };
  const paths = [top];
  for (const path of paths) {
    // The top may be a link of the host. The container may delete any file meanwhile.
    const stats = await (path === top ? stat : lstat)(path).catch(() => undefined);
    if (stats?.isDirectory()) await addEntries(path, paths).catch(() => undefined);
    if (!stats?.isFile()) continue;
    // Some file systems have no time of birth. The runtime creates empty files as mount points just before the start.
    const bornMs = stats.birthtimeMs || stats.mtimeMs;
    found.hasNew ||= Math.max(bornMs, stats.mtimeMs) >= startMs - (stats.size > 0 ? TICK_MS : 0);
    found.hasOld ||= stats.size > 0 && bornMs < startMs - TICK_MS;
    if (found.hasNew && found.hasOld) break;
  }
  return found;
}

async function addEntries(directory: string, paths: string[]): Promise<void> {
  if (paths.length >= ENTRIES_MAX) return;
  for await (const { name } of await opendir(directory))
    if (paths.push(join(directory, name)) >= ENTRIES_MAX) return;
}
