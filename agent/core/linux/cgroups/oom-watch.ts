import { type FSWatcher, watch } from 'node:fs';
import type { Cgroup } from './cgroup.ts';

/**
 * Calls `onOom` when the kernel has OOM-killed processes of the group; kills that are seen together cause one call.
 * `reportedKills` is the number of kills already reported. Needs cgroup v2, which reports changes of `memory.events`.
 * (conmon watches the same file, but stops watching after a change that is not a kill.)
 */
export function watchOomKills(group: Cgroup, reportedKills: number, onOom: () => void): Disposable {
  let known = reportedKills;
  const look = (): void => {
    const kills = group.oomKills();
    if (kills > known) onOom();
    known = Math.max(known, kills);
  };
  const watcher = watched(group.file('memory', 'memory.events'), look);
  look();
  return { [Symbol.dispose]: () => watcher?.close() };
}

/**
 * Returns undefined if the file no longer exists or the machine has no free inotify watches. Kills are then found
 * when the container ends.
 */
function watched(file: string, onChange: () => void): FSWatcher | undefined {
  try {
    const watcher = watch(file, { persistent: false }, onChange);
    watcher.on('error', () => watcher.close());
    return watcher;
  } catch {
    return undefined;
  }
}
