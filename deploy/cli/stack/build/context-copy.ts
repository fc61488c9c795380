import {
  appendFileSync,
  chmodSync,
  constants,
  copyFileSync,
  lutimesSync,
  mkdirSync,
  readlinkSync,
  symlinkSync,
} from 'node:fs';
import { join } from 'node:path';
import { nameOf } from '#proto/image/tar-entry.ts';
import type { Checkout } from '../../compose/checkout/checkout.ts';
import { piecesOf } from '../../compose/checkout/content.ts';
import { type ContextEntry, type ContextFiles, contextEntries } from './context-hash.ts';

/**
 * Returns the folder that buildx should send, which sends files as they are: the context itself, or a copy at `target` if the
 * build is a preview's, or this machine has changed names, line ends, or who may read and execute.
 * With `readsAll`, the copy also has the files that no instruction names.
 */
export function portableContext(
  files: ContextFiles,
  checkout: Checkout,
  target: string,
  readsAll: boolean,
): string {
  const differs = ({ parts, path, stats, form }: ContextEntry): boolean =>
    form.dropsCr ||
    path !== join(files.folder, ...parts) ||
    (!stats.isSymbolicLink() && ((form.mode ^ stats.mode) & 0o555) !== 0);
  const read = readsAll ? { ...files, paths: undefined } : files;
  if (checkout.isOfPreview) return copyTo(target, contextEntries(read, checkout));
  const named = maybeEntries(files, checkout);
  if (!named?.some(differs)) return files.folder;
  const entries = readsAll ? maybeEntries(read, checkout) : named;
  return entries === undefined ? files.folder : copyTo(target, entries);
}

function copyTo(target: string, entries: readonly ContextEntry[]): string {
  mkdirSync(target);
  for (const entry of entries) copy(entry, join(target, ...entry.parts));
  return target;
}

function maybeEntries(files: ContextFiles, checkout: Checkout): ContextEntry[] | undefined {
  try {
    return contextEntries(files, checkout);
  } catch {
    // Only the build can tell whether it needs a file that cannot be read, such as one of a local database.
    return undefined;
  }
}

function copy({ path, stats, form }: ContextEntry, target: string): void {
  if (stats.isDirectory()) mkdirSync(target);
  else if (stats.isSymbolicLink()) symlinkSync(readlinkSync(path, 'buffer'), target);
  else if (form.dropsCr) for (const piece of piecesOf(nameOf(path), true)) appendFileSync(target, piece);
  else if (stats.isFile()) copyFileSync(path, target, constants.COPYFILE_FICLONE);
  else return;
  // The copy of a read-only folder must be filled, and removed.
  if (!stats.isSymbolicLink()) chmodSync(target, form.mode | (stats.isDirectory() ? 0o700 : 0));
  lutimesSync(target, stats.atimeMs / 1000, stats.mtimeMs / 1000);
}
