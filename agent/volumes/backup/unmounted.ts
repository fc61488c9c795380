import { join } from 'node:path';
import { entryNames, maybeReadText } from '../../core/linux/files/maybe-read.ts';
import { isWithin, readMounts, unescaped } from '../../core/linux/files/mounts.ts';

const MOUNT_UNITS = '/etc/systemd/system';

/** Returns a folder above `path` that this machine is configured to mount, and that is not mounted. */
export function unmountedFolderAbove(path: string): string | undefined {
  const units = entryNames(MOUNT_UNITS)
    .filter((name) => name.endsWith('.mount'))
    .map((name) => maybeReadText(join(MOUNT_UNITS, name)) ?? '');
  const configured = configuredMountPoints(maybeReadText('/etc/fstab', 'latin1') ?? '', units);
  // A folder that waits for its automatic mount has the type autofs.
  const mounted = readMounts().flatMap(({ target, type }) => (type === 'autofs' ? [] : target));
  return configured.find((folder) => isWithin(path, folder) && !mounted.includes(folder));
}

/** Returns the mount points, other than the root, in fstab(5) and in units of systemd.mount(5). */
export function configuredMountPoints(fstab: string, units: readonly string[]): string[] {
  const inFstab = fstab.split('\n').map((line) => unescaped(/^\s*[^#\s]\S*\s+(\S+)/.exec(line)?.[1] ?? ''));
  const inUnits = units.map((unit) => /^Where\s*=(.*)$/m.exec(unit)?.[1]?.trim() ?? '');
  return [...inFstab, ...inUnits]
    .map((path) => path.replace(/\/+$/, ''))
    .filter((path) => path.startsWith('/'));
}
