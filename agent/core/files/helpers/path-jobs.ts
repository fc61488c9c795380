import { mkdirSync, statfsSync, statSync, writeFileSync } from 'node:fs';
import { invalid } from '#proto/base/errors.ts';
import { folderBytesSync } from '../../linux/files/folder.ts';
import { Handle, unlessMissing } from '../../linux/files/handle.ts';
import { makeSlave } from '../../linux/files/mounts.ts';
import { MS, mount } from '../../linux/sys.ts';

export type PathKind = 'folder' | 'file' | 'missing';

/** Returns whether a host path is a folder, a file or missing. With `create`, a missing path is created as a folder. */
export function probePath({ path, create = false }: { path: string; create?: boolean }): PathKind {
  const stats = unlessMissing(() => statSync(path));
  if (stats === undefined && !create) return 'missing';
  if (stats === undefined) mkdirSync(path, { recursive: true });
  askServer(path);
  return stats === undefined || stats.isDirectory() ? 'folder' : 'file';
}

/** Blocks while the file system's server is unresponsive. Uses statfs(2), because stat(2) may be served from cache. */
function askServer(path: string): void {
  try {
    statfsSync(path);
  } catch {
    // An error also shows that the server responds.
  }
}

/** Returns the size of the files below a folder. */
export function measureFolder(path: string, { progress }: { progress(bytes: number): void }): number {
  return folderBytesSync(path, { check: () => progress(0), filesOnly: true });
}

/**
 * Opens a volume or image, or a subpath of it. Throws INVALID_ARGUMENT if a symbolic link, which containers can create,
 * leads out of `source`.
 */
export function openPart(source: string, subpath = '.'): Handle | undefined {
  try {
    using root = unlessMissing(() => Handle.open(source));
    return root && unlessMissing(() => root.beneath(subpath));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EXDEV') throw error;
    throw invalid(
      `path concatenation escapes the base directory: subpath ${subpath} has a symbolic link that is absolute or leads out of the volume or image`,
    );
  }
}

/**
 * Bind-mounts a subpath of a volume or image at `target`. The runtime gets `target` instead of the path in the volume,
 * because a container could replace that path with a symbolic link before the runtime resolves it.
 */
export function mountPart({
  path,
  subpath,
  target,
}: {
  path: string;
  subpath: string;
  target: string;
}): PathKind {
  using part = openPart(path, subpath);
  if (part === undefined) return 'missing';
  askServer(part.path);
  const isFolder = part.stat().isDirectory();
  if (isFolder) mkdirSync(target);
  else writeFileSync(target, '', { flag: 'wx' });
  mount(part.path, target, '', MS.BIND | MS.REC);
  makeSlave(target);
  return isFolder ? 'folder' : 'file';
}
