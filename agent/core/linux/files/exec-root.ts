import { mkdirSync, realpathSync, statfsSync } from 'node:fs';
import { MS, mount } from '../sys.ts';
import { mountOf, readMounts, unmountIfMounted } from './mounts.ts';

const TMPFS_MAGIC = 0x01021994;

/**
 * Prepares the exec root, the folder for data that lasts until reboot. It is a tmpfs, because deleting a bundle from a busy
 * disk can take longer than starting its container. The mount source is named `tmpfs`, because containers see that name as
 * the source of their secret mounts.
 */
export function openExecRoot(folder: string): void {
  mkdirSync(folder, { recursive: true, mode: 0o711 });
  if (statfsSync(folder).type !== TMPFS_MAGIC) mount('tmpfs', folder, 'tmpfs', MS.NODEV, 'mode=0711');
  unmountBelow(folder);
  if (mountOf(realpathSync(folder))?.options.includes('noexec')) allowPrograms(folder);
}

/**
 * Debian and Ubuntu mount /run with `noexec`. Executable secrets and configs would inherit that, and in a user namespace
 * the runtime cannot undo it.
 */
function allowPrograms(folder: string): void {
  mount(folder, folder, '', MS.BIND);
  mount('', folder, '', MS.BIND | MS.REMOUNT | MS.NOSUID | MS.NODEV);
}

/** Removes the mounts that a killed engine left behind. */
function unmountBelow(folder: string): void {
  const targets = readMounts()
    .map(({ target }) => target)
    .filter((target) => target.startsWith(`${folder}/`));
  for (const target of targets.reverse()) unmountIfMounted(target);
}

/** Unmounts the exec root unless containers still use it. */
export function closeExecRoot(folder: string, inUse: boolean): void {
  const own = readMounts().some(({ target, type }) => target === folder && type === 'tmpfs');
  if (own && !inUse) unmountIfMounted(folder);
}
