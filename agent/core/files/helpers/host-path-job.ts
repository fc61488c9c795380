import { opendirSync, realpathSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import type { HostPathContent } from '#proto/types/volumes/host-folders.ts';
import { type MountEntry, readMounts } from '../../linux/files/mounts.ts';

/** File systems whose files are the same on every machine that mounts them. Of those in user space, only known ones count. */
const SHARED =
  /^(nfs4?|cifs|smb3|ceph|lustre|gfs2|ocfs2|gpfs|beegfs|afs|fuse\.(glusterfs|ceph(-fuse)?|sshfs|rclone|s3fs|gcsfuse|juicefs|seaweedfs|mfs|moosefs|lizardfs))$/;

/** Returns what this machine has at a path. A missing path has the file system of the nearest folder above it. */
export function hostPathContent(path: string): HostPathContent {
  const { real, exists } = nearestOf(path);
  if (isOnNetwork(readMounts(), real)) return 'network';
  if (!exists) return 'missing';
  const stats = statSync(real);
  if (!stats.isDirectory()) return stats.isFile() ? 'files' : 'special';
  const folder = opendirSync(real);
  try {
    return folder.readSync() === null ? 'empty' : 'files';
  } finally {
    folder.closeSync();
  }
}

function nearestOf(path: string): { readonly real: string; readonly exists: boolean } {
  try {
    // The slash makes the kernel mount a folder of autofs.
    statSync(`${path}/.`, { throwIfNoEntry: false });
  } catch {
    // The path is no folder.
  }
  try {
    return { real: realpathSync(path), exists: true };
  } catch {
    return { real: nearestOf(dirname(path)).real, exists: false };
  }
}

/** `mounts` are in the order of their creation, so the last one at or above a path has its files. */
export function isOnNetwork(mounts: readonly Pick<MountEntry, 'target' | 'type'>[], path: string): boolean {
  const above = mounts.filter(({ target }) => `${path}/`.startsWith(target === '/' ? target : `${target}/`));
  const longest = Math.max(...above.map(({ target }) => target.length));
  return SHARED.test(above.findLast(({ target }) => target.length === longest)?.type ?? '');
}
