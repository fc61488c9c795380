import { isWithin, type MountEntry, readMounts } from './mounts.ts';
import { linkTarget, resolveLinks } from './root-path.ts';

/** File system types that depend on no server or user-space program. Calls on any other type may hang forever. */
const LOCAL_TYPES: ReadonlySet<string> = new Set([
  ...['ext2', 'ext3', 'ext4', 'xfs', 'btrfs', 'zfs', 'f2fs', 'bcachefs', 'vfat', 'squashfs', 'erofs'],
  ...['overlay', 'tmpfs', 'ramfs', 'devtmpfs', 'devpts', 'proc', 'sysfs', 'cgroup', 'cgroup2', 'nsfs'],
]);

/**
 * Returns true if a path, the symbolic links in it and all mounts below it are on local file systems, so that system calls
 * on the path cannot hang. The check itself accesses only local file systems.
 */
export function isLocalPath(path: string, mounts: readonly MountEntry[] = readMounts()): boolean {
  return localPathTest(mounts)(path);
}

/** Returns `isLocalPath` for many paths. It reads the mounts once, and each folder that the paths share. */
export function localPathTest(mounts: readonly MountEntry[] = readMounts()): (path: string) => boolean {
  const others = mounts.filter(({ type }) => !LOCAL_TYPES.has(type)).map(({ target }) => target);
  const links = new Map<string, string | undefined>();
  return (path) => {
    let isLocal = true;
    const targetOf = (part: string): string | undefined => {
      isLocal &&= !others.some((target) => isWithin(`/${part}`, target));
      return isLocal ? links.getOrInsertComputed(`/${part}`, linkTarget) : undefined;
    };
    try {
      const real = `/${resolveLinks(path, targetOf)}`;
      return isLocal && !others.some((target) => isWithin(target, real));
    } catch {
      // The links form a loop. System calls on the path then fail at once, too.
      return isLocal;
    }
  };
}
