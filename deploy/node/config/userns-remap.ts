import { chmodSync, mkdirSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { type IdMaps, toHostId } from '#agent/core/linux/security/id-map.ts';
import { remapFor, SYSTEM_ACCOUNTS } from '#agent/core/linux/security/remap-user.ts';
import type { Log } from '#proto/base/log.ts';
import type { DaemonOpts } from './flags.ts';

/** Daemon options, with id maps if containers use a user namespace. */
export type RemappedOpts = DaemonOpts & { readonly idMaps?: IdMaps };

/**
 * With `--userns-remap`, moves data root and exec root to a subfolder `UID.GID`, named after the host ids of root in the
 * containers, because the owners of files on disk fit only one mapping. Containers created without remapping are left alone.
 */
export function withRemappedRoots(opts: DaemonOpts, log: Pick<Log, 'warn' | 'info'>): RemappedOpts {
  if (opts.usernsRemap === undefined) return opts;
  const idMaps = remapFor(opts.usernsRemap, SYSTEM_ACCOUNTS);
  if (idMaps === undefined) {
    log.warn('User namespaces: root cannot be remapped with itself; user namespaces are OFF');
    return opts;
  }
  const folder = `${toHostId(idMaps.users, 0)}.${toHostId(idMaps.groups, 0)}`;
  log.info('user namespaces: containers run as other users of this machine', { root: folder });
  const own = within(opts, folder);
  for (const path of [opts.execRoot, own.execRoot]) letThrough(path);
  return { ...own, idMaps };
}

/** Returns the options of every daemon that kept state in these folders, with and without `--userns-remap`. */
export function optsOfEveryRemap(opts: DaemonOpts): DaemonOpts[] {
  const folders = readdirSync(opts.dataRoot).filter((name) => /^\d+\.\d+$/.test(name));
  return [...folders.map((folder) => within(opts, folder)), opts];
}

/** Makes a folder searchable for all users: a container's first process opens its bundle with the remapped ids. */
function letThrough(path: string): void {
  mkdirSync(path, { recursive: true, mode: 0o711 });
  chmodSync(path, statSync(path).mode | 0o111);
}

function within(opts: DaemonOpts, folder: string): DaemonOpts {
  return { ...opts, dataRoot: join(opts.dataRoot, folder), execRoot: join(opts.execRoot, folder) };
}
