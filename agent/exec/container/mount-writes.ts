import { lstat, opendir, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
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
  const cancel = clock.timer(WAIT_MS_MAX, () =>
    late.resolve({ hasNew: true, hasOld: true, hasNewDirectory: false }),
  );
  const writes = await Promise.all(
    mounts
      .filter(
        ({ type, rw, source }) => rw && (type === 'volume' || type === 'bind') && source.startsWith('/'),
      )
      .map(async ({ source, subpath = '', destination }) => {
        const found = search(join(source, subpath), startMs);
        const { hasNew, hasOld, hasNewDirectory } = await Promise.race([found, late.promise]);
        return hasNew
          ? [{ target: destination, wasEmpty: !hasOld, ...(hasNewDirectory && { hasNewDirectory }) }]
          : [];
      }),
  );
  cancel();
  return writes.flat();
}

interface Found {
  hasNew: boolean;
  /** Empty files such as `.gitkeep` do not count. */
  hasOld: boolean;
  /** A new directory has a file with content. */
  hasNewDirectory: boolean;
}

/** Directories and links do not count: entrypoints create them before they check their settings. */
async function search(top: string, startMs: number): Promise<Found> {
  const found = { hasNew: false, hasOld: false, hasNewDirectory: false };
  const paths = [top];
  const newDirectories = new Set<string>();
  for (const path of paths) {
    // The top may be a link of the host. The container may delete any file meanwhile.
    const stats = await (path === top ? stat : lstat)(path).catch(() => undefined);
    if (stats?.isDirectory()) {
      if (stats.birthtimeMs >= startMs - TICK_MS && path !== top) newDirectories.add(path);
      // Old files must not crowd out those of a new directory.
      await addEntries(path, paths, newDirectories.has(path) ? 2 * ENTRIES_MAX : ENTRIES_MAX).catch(
        () => undefined,
      );
    }
    if (!stats?.isFile()) continue;
    // Some file systems have no time of birth. The runtime creates empty files as mount points just before the start.
    const bornMs = stats.birthtimeMs || stats.mtimeMs;
    found.hasNew ||= Math.max(bornMs, stats.mtimeMs) >= startMs - (stats.size > 0 ? TICK_MS : 0);
    found.hasOld ||= stats.size > 0 && bornMs < startMs - TICK_MS;
    found.hasNewDirectory ||= stats.size > 0 && newDirectories.has(dirname(path));
    if (found.hasNew && found.hasOld && found.hasNewDirectory) break;
  }
  return found;
}

async function addEntries(directory: string, paths: string[], pathsMax: number): Promise<void> {
  if (paths.length >= pathsMax) return;
  for await (const { name } of await opendir(directory))
    if (paths.push(join(directory, name)) >= pathsMax) return;
}
