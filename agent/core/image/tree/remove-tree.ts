import { readdirSync, rmdirSync, unlinkSync } from 'node:fs';
import { pathOf } from '#proto/image/tar-entry.ts';
import { Handle } from '../../linux/files/handle.ts';

/** Removes a file, or a folder with its content. Follows no symbolic link, even if one replaces a folder meanwhile. */
export function removeTree(path: string): void {
  using file = Handle.openUnfollowed(pathOf(path));
  if (!file.stat().isDirectory()) return unlinkSync(pathOf(path));
  for (const name of readdirSync(file.path, 'latin1')) removeTree(`${file.path}/${name}`);
  rmdirSync(pathOf(path));
}
