import { chmodSync, rmdirSync, unlinkSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import { nameOf } from '#proto/image/tar-entry.ts';
import type { MountPoint } from '../../containers/record.ts';
import { lstatIfExists } from '../../image/tree/attributes.ts';
import { isEmptyFolder } from '../../linux/files/folder.ts';
import { Handle } from '../../linux/files/handle.ts';
import { pathInRoot } from '../../linux/files/root-path.ts';
import type { BuildFolders, WritableOverlay } from '../folders.ts';

/** crun creates the parents of mount points with the sticky bit, which they do not have in Docker's images. */
const CRUN_FOLDER_MODE = 0o1755;

/**
 * Returns the paths that the container runtime will create as mount points, because the image lacks them. They are
 * relative to the root; folders come after their content.
 */
export function missingMountPoints(
  folders: BuildFolders,
  { lowers }: Pick<WritableOverlay, 'lowers'>,
  mounts: readonly { readonly destination: string }[],
): string[] {
  if (mounts.length === 0) return [];
  const root = folders.mount(lowers);
  try {
    const missing = new Set<string>();
    for (const { destination } of mounts)
      for (let path = pathInRoot(root, destination); isMissing(path); path = dirname(path))
        missing.add(relative(root, path));
    return [...missing].sort().reverse();
  } finally {
    folders.unmount(root);
  }
}

/** Gives each tmpfs the mode of the image's folder that it hides, as Docker's runtime does. */
export function withTmpfsModes(
  folders: BuildFolders,
  { lowers }: Pick<WritableOverlay, 'lowers'>,
  mounts: readonly MountPoint[],
): readonly MountPoint[] {
  if (!mounts.some(({ type }) => type === 'tmpfs')) return mounts;
  using stack = new DisposableStack();
  const root = stack.adopt(folders.mount(lowers), (path) => folders.unmount(path));
  return mounts.map((mount) => {
    const hidden = mount.type === 'tmpfs' && lstatIfExists(nameOf(pathInRoot(root, mount.destination)));
    if (!hidden) return mount;
    return { ...mount, options: [...(mount.options ?? []), `mode=${(hidden.mode & 0o7777).toString(8)}`] };
  });
}

function isMissing(path: string): boolean {
  return lstatIfExists(nameOf(path)) === undefined;
}

/** Removes mount points from the changed files of a step, unless the step has put content there. */
export function removeMountPoints(upper: string, paths: readonly string[]): void {
  using root = Handle.open(upper);
  for (const name of paths) {
    // The step may have replaced a parent folder by a symbolic link, which must not be followed onto the host.
    using parent = root.folderBelow(dirname(name));
    if (parent === undefined) continue;
    const path = join(parent.path, basename(name));
    const stats = lstatIfExists(nameOf(path));
    if (stats?.isDirectory() && isEmptyFolder(path)) rmdirSync(path);
    else if (stats?.isDirectory() && (stats.mode & 0o7777) === CRUN_FOLDER_MODE) chmodSync(path, 0o755);
    else if (stats?.isFile() && stats.size === 0) unlinkSync(path);
  }
}
