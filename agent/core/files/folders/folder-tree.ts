import { createHash } from 'node:crypto';
import { lchownSync, mkdirSync, readlinkSync, renameSync, rmdirSync, type Stats, unlinkSync } from 'node:fs';
import { posix } from 'node:path';
import { pathOf } from '#proto/image/tar-entry.ts';
import { EMPTY_FILE_ENTRY } from '#proto/image/tar-writer.ts';
import type { FolderOwner } from '#proto/types/settings/folder-table.ts';
import { lstatIfExists, setMode } from '../../image/tree/attributes.ts';
import { contentOf } from '../../image/tree/tree-reader.ts';
import { Handle } from '../../linux/files/handle.ts';
import { type Content, FOLDER } from './merge.ts';

/** What Docker gives to the missing source of a bind. */
const NEW_FOLDER: FolderOwner = { uid: 0, gid: 0, mode: 0o755 };

/** The files of a volume or image. Tasks may change a volume meanwhile, so no symbolic link is followed. Names are in latin1 form. */
export class FolderTree implements Disposable {
  readonly #top: Handle;
  readonly #progress: (bytes: number) => void;

  constructor(folder: string, progress: (bytes: number) => void) {
    this.#top = Handle.open(folder);
    this.#progress = progress;
  }

  /** Calls `use` with a safe path for the name; undefined if its parent is no folder. */
  at<T>(name: string, use: (path: string, stats: Stats | undefined) => T): T | undefined {
    this.#progress(0);
    using parent = this.#top.folderBelow(pathOf(posix.dirname(name)));
    if (parent === undefined) return undefined;
    const path = `${parent.path}/${posix.basename(name)}`;
    return use(path, lstatIfExists(path));
  }

  content(name: string): Content | undefined {
    return this.at(name, (path, stats) => stats && this.contentAt(path, stats));
  }

  contentAt(path: string, stats: Stats): Content {
    if (stats.isDirectory()) return FOLDER;
    if (stats.isSymbolicLink()) return `link ${readlinkSync(pathOf(path), 'latin1')}`;
    if (!stats.isFile()) return 'other';
    const hash = createHash('sha256');
    for (const piece of contentOf({ entry: { ...EMPTY_FILE_ENTRY, size: stats.size }, path })) {
      hash.update(piece);
      this.#progress(0);
    }
    return `file ${hash.digest('base64url')}`;
  }

  /** Creates a folder and its parents where nothing is. Returns false if something else than a folder is in the way. */
  makeFolder(name: string, owner: FolderOwner = NEW_FOLDER): boolean {
    using existing = this.#top.folderBelow(pathOf(name));
    if (existing !== undefined) return true;
    if (!this.makeFolder(posix.dirname(name))) return false;
    const make = (path: string, stats: Stats | undefined): boolean => {
      if (stats !== undefined) return false;
      mkdirSync(pathOf(path), 0o700);
      setOwner(path, owner);
      return true;
    };
    return this.at(name, make) ?? false;
  }

  /** Gives a folder the owner and mode, unless a task or an earlier call has chosen others. */
  maybeSetOwner(name: string, owner: FolderOwner): void {
    this.at(name, (path, stats) => {
      if (stats?.isDirectory() && isSameOwner(stats, NEW_FOLDER)) setOwner(path, owner);
    });
  }

  /** Moves a file to the name. A file that it replaces hands on its owner, which an entrypoint may have chosen. */
  put(name: string, file: string): boolean {
    const move = (path: string, stats: Stats | undefined): boolean => {
      if (stats?.isDirectory()) return false;
      if (stats !== undefined) lchownSync(file, stats.uid, stats.gid);
      renameSync(file, pathOf(path));
      return true;
    };
    return this.makeFolder(posix.dirname(name)) && (this.at(name, move) ?? false);
  }

  /** Calls `use` with a path that keeps referring to the plain file with the name; undefined if there is none. */
  withFile<T>(name: string, use: (path: string) => T): T | undefined {
    return this.at(name, (path, stats) => {
      if (!stats?.isFile()) return undefined;
      using file = Handle.openUnfollowed(pathOf(path));
      return file.stat().isFile() ? use(file.path) : undefined;
    });
  }

  /** Removes a file, or a folder that is empty. */
  remove(name: string): void {
    this.at(name, (path, stats) => {
      try {
        if (stats?.isDirectory()) rmdirSync(pathOf(path));
        else if (stats !== undefined) unlinkSync(pathOf(path));
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'ENOTEMPTY') throw error;
      }
    });
  }

  [Symbol.dispose](): void {
    this.#top[Symbol.dispose]();
  }
}

export function setOwner(path: string, { uid, gid, mode }: FolderOwner): void {
  lchownSync(pathOf(path), uid, gid);
  setMode(path, mode & 0o7777);
}

function isSameOwner(stats: Stats, { uid, gid, mode }: FolderOwner): boolean {
  return stats.uid === uid && stats.gid === gid && (stats.mode & 0o7777) === mode;
}
