import {
  closeSync,
  constants,
  copyFileSync,
  fchmodSync,
  fsyncSync,
  ftruncateSync,
  futimesSync,
  lstatSync,
  mkdirSync,
  openSync,
  readFileSync,
  readSync,
  renameSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { nameOf } from '#proto/image/tar-entry.ts';
import { EMPTY_FILE_ENTRY } from '#proto/image/tar-writer.ts';
import { contentOf } from '../../image/tree/tree-reader.ts';
import { syncToDiskNow } from '../../linux/files/durable.ts';
import { unlessMissing } from '../../linux/files/handle.ts';
import type { FolderTree } from './folder-tree.ts';

/*
 * Replaces the content of a file that a task has mounted, and that therefore has to keep its inode. A journal holds both contents
 * meanwhile, so that a full disk or a crash is followed by the old content, and not by half of each.
 */

/** Beside `files` in the volume. It counts once it has `NAME`, which names the file. */
const JOURNAL = 'overwriting';
const [OLD, NEW, NAME] = ['old', 'new', 'name'];
const PIECE_BYTES = 1 << 20;

/** Copies `file` over the one with the name. Returns false unless both are plain files, or if the old one is a program that runs. */
export function overwrite(tree: FolderTree, volume: string, name: string, file: string): boolean {
  const journal = join(volume, JOURNAL);
  const replace = (path: string): boolean => {
    const fd = openUnlessBusy(path);
    if (fd === undefined) return false;
    try {
      writeJournal(journal, { name, path, file });
      copyInto(fd, join(journal, NEW));
    } catch (error) {
      undoOverwrite(tree, volume);
      throw error;
    } finally {
      closeSync(fd);
    }
    rmSync(journal, { recursive: true });
    return true;
  };
  return lstatSync(file).isFile() && (tree.withFile(name, replace) ?? false);
}

function writeJournal(journal: string, { name, path, file }: Record<'name' | 'path' | 'file', string>): void {
  const { mtime } = statSync(path);
  mkdirSync(journal, 0o700);
  copyFileSync(path, join(journal, OLD));
  utimesSync(join(journal, OLD), mtime, mtime);
  renameSync(file, join(journal, NEW));
  syncToDiskNow(join(journal, OLD));
  writeFileSync(join(journal, NAME), name, { encoding: 'latin1', flush: true });
  for (const folder of [journal, join(journal, '..')]) syncToDiskNow(folder);
}

/** Gives a file its old content again if an overwrite was cut short, unless a task has written to it since. */
export function undoOverwrite(tree: FolderTree, volume: string): void {
  const journal = join(volume, JOURNAL);
  const name = unlessMissing(() => readFileSync(join(journal, NAME), 'latin1'));
  const restore = (path: string): void => {
    const fd = isMixOf(path, join(journal, OLD), join(journal, NEW)) ? openUnlessBusy(path) : undefined;
    if (fd === undefined) return;
    try {
      copyInto(fd, join(journal, OLD));
    } finally {
      closeSync(fd);
    }
  };
  if (name) tree.withFile(name, restore);
  rmSync(join(journal, NAME), { force: true });
  rmSync(journal, { recursive: true, force: true });
}

/** Whether each byte of a file is that of one of two others. A loss of power may also leave zeros. */
function isMixOf(...paths: readonly [string, string, string]): boolean {
  const [size = 0, ...sizes] = paths.map((path) => statSync(path).size);
  if (size < Math.min(...sizes) || size > Math.max(...sizes)) return false;
  const fds = paths.map((path) => openSync(path, 'r'));
  try {
    for (let at = 0; at < size; at += PIECE_BYTES) {
      const [found, one, other] = fds.map((fd) => {
        const piece = Buffer.alloc(PIECE_BYTES);
        return piece.subarray(0, readSync(fd, piece, 0, PIECE_BYTES, at));
      });
      if (found?.some((byte, index) => byte !== 0 && byte !== one?.[index] && byte !== other?.[index]))
        return false;
    }
    return true;
  } finally {
    for (const fd of fds) closeSync(fd);
  }
}

function openUnlessBusy(path: string): number | undefined {
  try {
    return openSync(path, constants.O_WRONLY);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ETXTBSY') return undefined;
    throw error;
  }
}

/** Cuts the file last, so that its blocks stay allocated for the old content. */
function copyInto(fd: number, file: string): void {
  const { size, mode, mtime } = lstatSync(file);
  for (const piece of contentOf({ entry: { ...EMPTY_FILE_ENTRY, size }, path: nameOf(file) }))
    writeFileSync(fd, piece);
  ftruncateSync(fd, size);
  fchmodSync(fd, mode & 0o777);
  futimesSync(fd, mtime, mtime);
  fsyncSync(fd);
}
