import { lstatSync, readdirSync, readFileSync, realpathSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { messageOf } from '#proto/base/errors.ts';
import { LIMITS } from '#proto/base/limits.ts';
import { decodeFileName, nameOf, pathOf } from '#proto/image/tar-entry.ts';
import { isDesktopFile } from '#proto/types/volumes/folders.ts';
import type { Checkout } from './checkout/checkout.ts';
import { withoutCr } from './checkout/content.ts';
import type { LocalFile, LocalPath } from './project.ts';

/** Each file of a folder becomes a config, and a mount of each task. Folders count, too. */
export const CONFIG_ENTRIES_MAX = 100;

/** Says why a path cannot be sent; the message continues a sentence that begins with the path. */
class Unusable extends Error {}

/** Reads a small file, or a small folder with all files below it. */
export function readLocalPath(path: string, checkout: Checkout): LocalPath {
  try {
    const stats = statSync(path, { throwIfNoEntry: false });
    if (stats === undefined) return { kind: 'missing', reason: 'does not exist' };
    if (stats.isDirectory()) return { kind: 'folder', files: readSmallFolder(path, checkout) };
    if (!stats.isFile()) throw new Unusable('is neither a file nor a directory');
    const file = readSmallFile(path, LIMITS.configBytesEnd, checkout);
    if (file === undefined) throw new Unusable(`has ${LIMITS.configBytesEnd} bytes or more`);
    return file;
  } catch (error) {
    return {
      kind: 'unusable',
      reason: error instanceof Unusable ? error.message : `cannot be read (${messageOf(error)})`,
    };
  }
}

function readSmallFolder(root: string, checkout: Checkout): Map<string, LocalFile> {
  const files = new Map<string, LocalFile>();
  const entries = [{ entry: '', onDisk: '' }];
  let bytesLeft: number = LIMITS.configBytesEnd;
  for (const { entry, onDisk } of entries) {
    const path = join(root, onDisk);
    const stats = statSync(path);
    // The target of a link may be left out, although the link is not.
    if (!checkout.includes(nameOf(path), stats)) continue;
    if (stats.isDirectory()) {
      const isIncluded = (child: string): boolean => checkout.includes(child, lstatSync(pathOf(child)));
      const names = readdirSync(path, 'latin1').filter(
        (name) => !isDesktopFile(name) && isIncluded(`${nameOf(path)}/${name}`),
      );
      if (entries.length + names.length > CONFIG_ENTRIES_MAX + 1)
        throw new Unusable(`is a directory with more than ${CONFIG_ENTRIES_MAX} entries`);
      for (const [spelled, name] of checkout.spell(nameOf(path), names))
        entries.push({
          entry: join(entry, decodeFileName(spelled)),
          onDisk: join(onDisk, decodeFileName(name)),
        });
      continue;
    }
    if (!stats.isFile()) throw new Unusable(`is a directory in which ${entry} is not a file`);
    const file = readSmallFile(path, bytesLeft, checkout, onDisk);
    if (file === undefined) throw new Unusable(`is a directory with ${LIMITS.configBytesEnd} bytes or more`);
    bytesLeft -= file.data.length;
    files.set(entry, file);
  }
  return files;
}

/** Returns undefined if the file has `bytesEnd` bytes or more. */
function readSmallFile(path: string, bytesEnd: number, checkout: Checkout, name = ''): LocalFile | undefined {
  const [real, stats] = [nameOf(realpathSync(path)), statSync(path)];
  const { mode, size, dropsCr } = checkout.formOf(real, stats);
  if (size >= bytesEnd) return undefined;
  const onDisk = { data: readFileSync(path), mode: stats.mode, name };
  const data = dropsCr ? withoutCr(onDisk.data) : onDisk.data;
  const lenientMode = checkout.lenient().formOf(real, stats).mode;
  return { kind: 'file', data, mode, uid: stats.uid, gid: stats.gid, onDisk, lenientMode };
}

/** Returns the content on the disk by the content that is sent, both in base64, for the files in which they differ. */
export function dataOnDiskOf(paths: Iterable<LocalPath>): Map<string, string> {
  const encoded = (data: Uint8Array): string => Buffer.from(data).toString('base64');
  const files = [...paths].flatMap(
    (path) => (path.kind === 'folder' ? [...path.files.values()] : [path]) as LocalPath[],
  );
  return new Map(
    files.flatMap((file) =>
      file.kind === 'file' && file.onDisk && file.onDisk.data !== file.data
        ? [[encoded(file.data), encoded(file.onDisk.data)]]
        : [],
    ),
  );
}
