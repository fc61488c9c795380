import { mkdirSync, statfsSync, statSync, writeFileSync } from 'node:fs';
import { Handle, unlessMissing } from '../../linux/files/handle.ts';
import { makeSlave } from '../../linux/files/mounts.ts';
import { MS, mount } from '../../linux/sys.ts';

export type PathKind = 'folder' | 'file' | 'missing';

/** Returns what a path of the machine is. With `create`, a missing path becomes a folder. */
export function probePath({ path, create = false }: { path: string; create?: boolean }): PathKind {
  const stats = unlessMissing(() => statSync(path));
  if (stats === undefined && !create) return 'missing';
  if (stats === undefined) mkdirSync(path, { recursive: true });
  askServer(path);
  return stats === undefined || stats.isDirectory() ? 'folder' : 'file';
}

/** Blocks while the server of a file system is silent. The kernel answers stat(2) from its cache, but not this call. */
function askServer(path: string): void {
  try {
    statfsSync(path);
  } catch {
    // An error is an answer too.
  }
}

/** Opens a volume or image, or a part of it. Symbolic links, which containers can create, never lead outside. */
export function openPart(source: string, subpath = '.'): Handle | undefined {
  return unlessMissing(() => {
    using root = Handle.open(source);
    return root.inRoot(subpath);
  });
}

/**
 * Mounts a part of a volume or image at a new path. The runtime gets this mount instead of a path in the volume, which a
 * container could replace by a symbolic link before the runtime follows it.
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
