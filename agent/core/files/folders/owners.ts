import { lchownSync, type Stats } from 'node:fs';
import { pathOf } from '#proto/image/tar-entry.ts';
import type { FolderOwner } from '#proto/types/settings/folder-table.ts';
import { UNCLAIMED_ID } from '#proto/types/volumes/folders.ts';
import { filesOf } from '../../image/tree/tree-reader.ts';
import { Handle } from '../../linux/files/handle.ts';
import type { OciUser } from '../../oci/types.ts';
import type { FolderTree } from './folder-tree.ts';

/** Gives the unclaimed files at a mounted path to a user. The top comes last, so that an interrupted claim is repeated. */
export function maybeClaim(
  tree: FolderTree,
  subpath: string,
  { uid, gid }: OciUser,
  progress: (bytes: number) => void,
): void {
  tree.at(subpath, (top, found) => {
    if (found?.uid !== UNCLAIMED_ID || uid === UNCLAIMED_ID) return;
    using handle = Handle.openUnfollowed(pathOf(top));
    for (const { path, stats } of handle.stat().isDirectory() ? filesOf(handle.path) : []) {
      if (stats.uid === UNCLAIMED_ID) lchownSync(pathOf(path), uid, gid);
      progress(0);
    }
    lchownSync(pathOf(top), uid, gid);
  });
}

interface Tops {
  /** The mounted path in the volume, and in the project. */
  readonly mounted: Stats | undefined;
  readonly sent: Stats | undefined;
  readonly writer: OciUser | undefined;
}

/** Returns the owner of what a deployment adds. In a folder of the task's user, it does not depend on who deploys. */
export function ownerOfNew({ uid, gid, mode }: Stats, { mounted, sent, writer }: Tops): FolderOwner {
  const follows = uid === UNCLAIMED_ID || (uid === sent?.uid && mounted?.uid === writer?.uid);
  if (!follows || mounted === undefined || mounted.uid === 0 || mounted.uid === uid)
    return { uid, gid, mode };
  // A setuid program must not run as its new owner.
  return { uid: mounted.uid, gid: mounted.gid, mode: mode & 0o1777 };
}

export function canWrite({ uid, gid, mode }: Stats, user: OciUser): boolean {
  const isInGroup = [user.gid, ...(user.additionalGids ?? [])].includes(gid);
  return uid === user.uid || (mode & (isInGroup ? 0o020 : 0o002)) !== 0;
}
