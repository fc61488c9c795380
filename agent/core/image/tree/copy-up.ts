import { copyFileSync, linkSync, lstatSync, readlinkSync, symlinkSync } from 'node:fs';
import { pathOf } from '#proto/image/tar-entry.ts';
import { copyAttributes, isWhiteout, setTime } from './attributes.ts';
import type { FolderMap } from './folder-map.ts';

/**
 * Copies a file from the layers below into this layer, as overlayfs does before a write. Returns false if no lower
 * layer has the file.
 */
export function copyUp(folders: FolderMap, parts: readonly string[], base: string, path: string): boolean {
  const below = folders.inLowers([...parts, base].join('/'));
  if (below === undefined) return false;
  const stats = lstatSync(pathOf(below));
  if (isWhiteout(stats) || stats.isDirectory()) return false;
  if (stats.isSymbolicLink()) symlinkSync(readlinkSync(pathOf(below), 'buffer'), pathOf(path));
  else if (stats.isFile()) copyFileSync(pathOf(below), pathOf(path));
  else return linkAcross(below, path);
  copyAttributes(below, path);
  setTime(path, stats.mtimeMs / 1000);
  return true;
}

/** Creates a hard link to a device or pipe, which has no content to copy. */
function linkAcross(below: string, path: string): boolean {
  linkSync(pathOf(below), pathOf(path));
  return true;
}
