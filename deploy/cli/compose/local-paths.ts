import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { messageOf } from '#proto/base/errors.ts';
import { LIMITS } from '#proto/base/limits.ts';
import { isDesktopFile } from '#proto/types/volumes/folders.ts';
import type { LocalFile, LocalPath } from './project.ts';
import { compareText } from './values.ts';

/** Each file of a folder becomes a config, and a mount of each task. Folders count, too. */
export const CONFIG_ENTRIES_MAX = 100;

/** Says why a path cannot be sent; the message continues a sentence that begins with the path. */
class Unusable extends Error {}

/** Reads a small file, or a small folder with all files below it. */
export function readLocalPath(path: string): LocalPath {
  try {
    const stats = statSync(path, { throwIfNoEntry: false });
    if (stats === undefined) return { kind: 'missing', reason: 'does not exist' };
    if (stats.isDirectory()) return { kind: 'folder', files: readSmallFolder(path) };
    if (!stats.isFile()) throw new Unusable('is neither a file nor a folder');
    const file = readSmallFile(path, LIMITS.configBytesEnd);
    if (file === undefined) throw new Unusable(`has ${LIMITS.configBytesEnd} bytes or more`);
    return file;
  } catch (error) {
    return {
      kind: 'unusable',
      reason: error instanceof Unusable ? error.message : `cannot be read (${messageOf(error)})`,
    };
  }
}

/** The files of desktops are read for services that have them from 0.5.0, but they make no folder too large. */
function readSmallFolder(root: string): Map<string, LocalFile> {
  try {
    return readFolder(root, () => true);
  } catch {
    return readFolder(root, (name) => !isDesktopFile(name));
  }
}

function readFolder(root: string, isRead: (name: string) => boolean): Map<string, LocalFile> {
  const files = new Map<string, LocalFile>();
  const entries = [''];
  let bytesLeft: number = LIMITS.configBytesEnd;
  for (const entry of entries) {
    const path = join(root, entry);
    const stats = statSync(path);
    if (stats.isDirectory()) {
      const names = readdirSync(path).filter(isRead).sort(compareText);
      if (entries.length + names.length > CONFIG_ENTRIES_MAX + 1)
        throw new Unusable(`is a folder with more than ${CONFIG_ENTRIES_MAX} entries`);
      entries.push(...names.map((name) => join(entry, name)));
      continue;
    }
    if (!stats.isFile()) throw new Unusable(`is a folder in which ${entry} is not a file`);
    const file = readSmallFile(path, bytesLeft);
    if (file === undefined) throw new Unusable(`is a folder with ${LIMITS.configBytesEnd} bytes or more`);
    bytesLeft -= file.data.length;
    files.set(entry, file);
  }
  return files;
}

/** Returns undefined if the file has `bytesEnd` bytes or more. */
function readSmallFile(path: string, bytesEnd: number): LocalFile | undefined {
  const { size, mode, uid, gid } = statSync(path);
  return size < bytesEnd ? { kind: 'file', data: readFileSync(path), mode, uid, gid } : undefined;
}
