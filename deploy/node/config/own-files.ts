import { readdirSync, rmdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { entryNames } from '#agent/core/linux/files/maybe-read.ts';
import { readMounts, unmountIfMounted } from '#agent/core/linux/files/mounts.ts';
import type { DaemonOpts } from './flags.ts';

const IN_DATA_ROOT = [
  ...['containers', 'daemon.lock', 'damaged.txt', 'engine', 'image', 'mesh-slots.json', 'mount-points'],
  ...['audit', 'events', 'logs', 'reserve', 'seccomp', 'swarm', 'tmp', 'volumes'],
  ...['backup-cache', 'sandbox-mount-points'],
];
const IN_EXEC_ROOT = ['exec.lock', 'docker.sock', 'engine', 'ingress', 'net', 'netns'];
/** Name of the folder of a daemon with `--userns-remap`. */
const REMAPPED = /^\d+\.\d+$/;

/**
 * Returns the entries of the data root and exec root that belong to this daemon. Other daemons may have files there, too:
 * `shoal up` keeps its clusters in /var/lib/shoal/local.
 */
export function ownFiles({
  dataRoot,
  execRoot,
  hosts,
}: Pick<DaemonOpts, 'dataRoot' | 'execRoot' | 'hosts'>): string[] {
  const own = (folder: string, names: readonly string[]): string[] =>
    entryNames(folder)
      .filter(
        (name) =>
          names.includes(name) || REMAPPED.test(name) || hosts.includes(`unix://${join(folder, name)}`),
      )
      .map((name) => join(folder, name));
  return [...own(execRoot, IN_EXEC_ROOT), ...own(dataRoot, IN_DATA_ROOT)];
}

/** Removes a file or folder. File systems mounted within it are detached and keep their content. */
export function removeTree(path: string): void {
  const targets = readMounts().map(({ target }) => target);
  for (const target of targets.toReversed()) if (target.startsWith(`${path}/`)) unmountIfMounted(target);
  if (!targets.includes(path)) return rmSync(path, { recursive: true, force: true });
  // The folder is a mount point: remove its content and leave it mounted.
  for (const name of readdirSync(path)) rmSync(join(path, name), { recursive: true, force: true });
}

/** Removes a folder unless it has content or is a mount point. */
export function removeIfEmpty(folder: string): void {
  try {
    rmdirSync(folder);
  } catch (error) {
    if (!['ENOENT', 'ENOTEMPTY', 'EBUSY'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error;
  }
}
