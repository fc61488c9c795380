import { chmodSync, lchownSync, lstatSync, lutimesSync, type Stats } from 'node:fs';
import { pathOf } from '#proto/image/tar-entry.ts';
import { Handle } from '../../linux/files/handle.ts';
import { getXattr, listXattrs, SyscallError, setXattr } from '../../linux/sys.ts';

/** Overlayfs keeps its own state in these attributes. They are not part of a file, and an archive must not set them. */
const OVERLAY_PRIVATE = /^(trusted|user)\.overlay\./;
const OPAQUE = 'trusted.overlay.opaque';
/** SELinux labels follow the policy of one machine, and the marks of volumes are the daemon's. Neither is part of a file. */
const MACHINE_PRIVATE = /^(security\.selinux$|trusted\.shoal\.)/;

/** Returns the extended attributes that belong to a file itself and are copied with it. */
export function xattrsOf(path: string): Map<string, Buffer> {
  const bytes = pathOf(path);
  const found = new Map<string, Buffer>();
  for (const name of listXattrs(bytes)) {
    if (!isPortable(name)) continue;
    const value = getXattr(bytes, name);
    if (value !== undefined) found.set(name, value);
  }
  return found;
}

function isPortable(name: string): boolean {
  return !OVERLAY_PRIVATE.test(name) && !MACHINE_PRIVATE.test(name);
}

/**
 * Sets extended attributes from an archive. Attributes that the file system does not support are skipped, as in Docker.
 */
export function setXattrs(path: string, xattrs: ReadonlyMap<string, Buffer>): void {
  for (const [name, value] of xattrs) {
    if (!isPortable(name)) continue;
    try {
      setXattr(pathOf(path), name, value);
    } catch (error) {
      if (!(error instanceof SyscallError && ['EOPNOTSUPP', 'EPERM'].includes(error.code))) throw error;
    }
  }
}

/** Marks a folder as opaque: overlayfs then hides its content in the layers below. */
export function setOpaque(path: string): void {
  setXattr(pathOf(path), OPAQUE, Buffer.from('y'));
}

export function isOpaque(path: string): boolean {
  return getXattr(pathOf(path), OPAQUE)?.toString() === 'y';
}

/** True for an overlayfs whiteout, a character device 0:0, which hides a file of the layers below. */
export function isWhiteout(stats: Stats): boolean {
  return stats.isCharacterDevice() && stats.rdev === 0;
}

/** Returns the file's status; undefined if the path does not exist or contains a non-folder. */
export function lstatIfExists(path: string): Stats | undefined {
  try {
    // Creating an error takes much longer than the system call.
    return lstatSync(pathOf(path), { throwIfNoEntry: false });
  } catch (error) {
    if (['ENOENT', 'ENOTDIR'].includes((error as NodeJS.ErrnoException).code ?? '')) return undefined;
    throw error;
  }
}

/** Copies owner, mode and extended attributes, but not the times. */
export function copyAttributes(from: string, to: string): void {
  const stats = lstatSync(pathOf(from));
  lchownSync(pathOf(to), stats.uid, stats.gid);
  if (!stats.isSymbolicLink()) setMode(to, stats.mode & 0o7777);
  setXattrs(to, xattrsOf(from));
}

/** Sets the permissions of a file. Unlike chmod(2), does not follow a symbolic link that has taken the file's place. */
export function setMode(path: string, mode: number): void {
  using file = Handle.openUnfollowed(pathOf(path));
  chmodSync(file.path, mode);
}

const SECONDS_MAX = 2 ** 34 - 1;

/** Sets the modification time, limited to the range that file systems support. */
export function setTime(path: string, seconds: number): void {
  const storedSeconds = clampedTime(seconds);
  lutimesSync(pathOf(path), storedSeconds, storedSeconds);
}

export function clampedTime(seconds: number): number {
  return Math.min(Math.max(seconds, 0), SECONDS_MAX);
}
