import { randomUUID } from 'node:crypto';
import {
  closeSync,
  constants,
  fchmodSync,
  fchownSync,
  ftruncateSync,
  futimesSync,
  lchownSync,
  linkSync,
  mkdirSync,
  openSync,
  renameSync,
  rmSync,
  type Stats,
  symlinkSync,
  unlinkSync,
  writeSync,
} from 'node:fs';
import { invalid, type ShoalError } from '#proto/base/errors.ts';
import {
  decodeFileName,
  type EntryType,
  nameOf,
  pathOf,
  type TarEntry,
  type TarSink,
} from '#proto/image/tar-entry.ts';
import { mkfifo, mknod } from '../../linux/sys.ts';
import { DiskReserve } from '../disk.ts';
import { invalidArchiveError } from '../tar/fields.ts';
import {
  clampedTime,
  isWhiteout,
  lstatIfExists,
  setMode,
  setOpaque,
  setTime,
  setXattrs,
} from './attributes.ts';
import { copyUp } from './copy-up.ts';
import { FolderMap } from './folder-map.ts';
import { removeTree } from './remove-tree.ts';
import { entryFailure } from './write-failure.ts';

export interface TreeWriterOpts {
  /** An existing folder. Nothing outside of it is written, whatever the archive contains or other processes do. */
  readonly root: string;
  /** Folders of the unpacked layers below, top first. A folder that the archive omits gets its attributes from them. */
  readonly lowers?: readonly string[];
  /** True for layers: `.wh.` entries delete files of the layers below. False: they are ordinary files. */
  readonly whiteouts: boolean;
  /** Refuses an entry that would replace a folder by a file, or a file by a folder. */
  readonly keepKinds?: boolean;
  /**
   * Unpacks as Docker does for build contexts and ADD: `..` in the root is the root, instead of an error, and an entry `.`
   * does not change the root.
   */
  readonly asChroot?: boolean;
  /** The tree has a user's data: its root keeps its owner and mode, and a file is replaced only by a complete one. */
  readonly isInUse?: boolean;
  /** Owner of all files, instead of the owners in the archive. */
  readonly owner?: { readonly uid: number; readonly gid: number };
  /** Owner of folders that the archive does not contain. */
  readonly folderOwner?: { readonly uid: number; readonly gid: number };
  /** Allows writes to use the disk space that is reserved for the node (`DiskReserve`). */
  readonly usesReserve?: boolean;
  /** Called for each step, with the number of bytes that it writes. */
  readonly onProgress?: (bytes: number) => void;
}

const WHITEOUT = '.wh.';
const OPAQUE = '.wh..wh..opq';
/** Prefix of the private files of AUFS, an older layered file system. */
const WHITEOUT_META = '.wh..wh.';

const DEVICE_TYPE: Partial<Record<EntryType, number>> = {
  char: constants.S_IFCHR,
  block: constants.S_IFBLK,
};

interface OpenFile {
  readonly entry: TarEntry;
  readonly fd: number;
  readonly path: string;
  /** The file that this one replaces when it is complete. */
  readonly replaces: string | undefined;
  /** Offset of the next write. */
  at: number;
  endsInHole: boolean;
}

/** Writes the entries of an archive into a folder. Synchronous: never use it on the daemon's main thread. */
export class TreeWriter implements TarSink {
  readonly #opts: TreeWriterOpts;
  readonly #folders: FolderMap;
  readonly #reserve: DiskReserve;
  /** Modification times of folders, by their names below the root. */
  readonly #folderTimes = new Map<string, number>();
  #open: OpenFile | undefined;
  /** Total size of the written files in bytes, holes included. */
  contentBytes = 0;

  constructor(opts: TreeWriterOpts) {
    this.#opts = opts;
    this.#reserve = new DiskReserve(opts.root);
    const lowers = (opts.lowers ?? []).map(nameOf);
    this.#folders = new FolderMap(nameOf(opts.root), lowers, opts.folderOwner);
  }

  entry(entry: TarEntry): void {
    this.#opts.onProgress?.(0);
    try {
      if (!this.#opts.usesReserve) this.#reserve.take(entry.storedSize ?? entry.size);
      this.#begin(entry);
    } catch (error) {
      throw entryFailure(error, entry.name);
    }
  }

  #begin(entry: TarEntry): void {
    this.#folders.trim();
    const parts = cleanParts(entry.name, this.#opts);
    const base = parts.pop();
    if (base === undefined) return this.#rootAttributes(entry);
    const parent = this.#folders.ensure(parts);
    if (this.#opts.whiteouts && base.startsWith(WHITEOUT)) return this.#whiteout(parent.path, base, entry);
    const path = `${parent.path}/${base}`;
    const { keepKinds, isInUse } = this.#opts;
    const existing = keepKinds || isInUse ? lstatIfExists(path) : undefined;
    if (keepKinds) requireSameKind(existing, entry);
    if (isInUse && entry.type === 'file' && existing?.isDirectory() === false)
      return this.#openFile(`${parent.path}/.shoal-cp-${randomUUID()}`, entry, path);
    if (entry.type !== 'directory') return this.#replacing(path, () => this.#make(path, entry));
    this.#folder(path, entry);
    this.#folderTimes.set(parent.name === '' ? base : `${parent.name}/${base}`, entry.mtime);
  }

  data(bytes: Buffer): void {
    const open = this.#open;
    if (!open) return;
    for (let at = 0; at < bytes.length;) {
      at += writeSync(open.fd, bytes, at, bytes.length - at, open.at + at);
    }
    this.#moved(open, bytes.length, false);
  }

  hole(bytes: number): void {
    if (this.#open) this.#moved(this.#open, bytes, true);
  }

  #moved(open: OpenFile, bytes: number, isHole: boolean): void {
    this.#opts.onProgress?.(isHole ? 0 : bytes);
    open.at += bytes;
    open.endsInHole = isHole;
    this.contentBytes += bytes;
  }

  endEntry(): void {
    const open = this.#open;
    if (!open) return;
    try {
      if (open.endsInHole) ftruncateSync(open.fd, open.at);
      const { uid, gid } = this.#ownerOf(open.entry);
      fchownSync(open.fd, uid, gid);
      fchmodSync(open.fd, open.entry.mode);
      if (open.entry.xattrs.size > 0) setXattrs(open.path, open.entry.xattrs);
      const time = clampedTime(open.entry.mtime);
      futimesSync(open.fd, time, time);
      if (open.replaces !== undefined) renameSync(pathOf(open.path), pathOf(open.replaces));
    } catch (error) {
      throw entryFailure(error, open.entry.name);
    }
    this.#open = undefined;
    closeSync(open.fd);
  }

  /** Sets the modification times of folders last, as writing files into them changes these times. */
  finish(): void {
    for (const [name, time] of this.#folderTimes) {
      this.#opts.onProgress?.(0);
      this.#folders.trim();
      const folder = this.#folders.find(name);
      if (folder) setTime(`${folder.path}/.`, time);
    }
  }

  /** Closes the folders, and the file that was open when an error occurred. */
  [Symbol.dispose](): void {
    if (this.#open) closeSync(this.#open.fd);
    if (this.#open?.replaces !== undefined) rmSync(pathOf(this.#open.path), { force: true });
    this.#open = undefined;
    this.#folders[Symbol.dispose]();
  }

  #ownerOf(entry: TarEntry): { readonly uid: number; readonly gid: number } {
    return this.#opts.owner ?? entry;
  }

  #rootAttributes(entry: TarEntry): void {
    if (entry.type !== 'directory') throw breakout(entry.name);
    if (this.#opts.isInUse || (this.#opts.asChroot && entry.name !== '')) return;
    this.#folderAttributes(`${this.#folders.ensure([]).path}/.`, entry);
    this.#folderTimes.set('', entry.mtime);
  }

  #folder(path: string, entry: TarEntry): void {
    try {
      mkdirSync(pathOf(path), 0o700);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
      const existing = lstatIfExists(path);
      if (!existing?.isDirectory()) {
        unlinkSync(pathOf(path));
        this.#folders.forget();
        mkdirSync(pathOf(path), 0o700);
        // This layer first deleted the name and now creates a folder there: hide the content that lower layers have in
        // it.
        if (this.#opts.whiteouts && existing && isWhiteout(existing)) setOpaque(path);
      }
    }
    this.#folderAttributes(path, entry);
  }

  #folderAttributes(path: string, entry: TarEntry): void {
    const { uid, gid } = this.#ownerOf(entry);
    lchownSync(pathOf(path), uid, gid);
    setMode(path, entry.mode);
    setXattrs(path, entry.xattrs);
  }

  #make(path: string, entry: TarEntry): void {
    switch (entry.type) {
      case 'file':
        return this.#openFile(path, entry);
      case 'link':
        return linkSync(pathOf(this.#linkTarget(entry)), pathOf(path));
      case 'symlink':
        symlinkSync(pathOf(entry.linkName), pathOf(path));
        break;
      case 'fifo':
        mkfifo(pathOf(path), 0o600);
        break;
      default:
        mknod(pathOf(path), (DEVICE_TYPE[entry.type] ?? 0) | 0o600, entry.major, entry.minor);
    }
    this.#attributes(path, entry);
  }

  #openFile(path: string, entry: TarEntry, replaces?: string): void {
    const flags = constants.O_WRONLY | constants.O_CREAT | constants.O_EXCL | constants.O_NOFOLLOW;
    const fd = openSync(pathOf(path), flags, 0o600);
    this.#open = { entry, fd, path, replaces, at: 0, endsInHole: false };
  }

  #attributes(path: string, entry: TarEntry): void {
    const { uid, gid } = this.#ownerOf(entry);
    lchownSync(pathOf(path), uid, gid);
    if (entry.type !== 'symlink') setMode(path, entry.mode);
    setXattrs(path, entry.xattrs);
    setTime(path, entry.mtime);
  }

  /** Returns the path of a hard link's target. If only a lower layer has the file, copies it into this layer first. */
  #linkTarget(entry: TarEntry): string {
    const parts = cleanParts(entry.linkName, this.#opts);
    const base = parts.pop();
    if (base === undefined) throw breakout(entry.linkName);
    const path = `${this.#folders.ensure(parts).path}/${base}`;
    const existing = lstatIfExists(path);
    if (existing === undefined) {
      const found = copyUp(this.#folders, parts, base, path);
      if (!found)
        throw invalidArchiveError(
          `hard link ${decodeFileName(entry.name)} to ${decodeFileName(entry.linkName)}, which is not there`,
        );
    } else if (existing.isDirectory()) {
      throw invalidArchiveError(
        `hard link ${decodeFileName(entry.name)} to the directory ${decodeFileName(entry.linkName)}`,
      );
    }
    return path;
  }

  #whiteout(parent: string, base: string, entry: TarEntry): void {
    if (entry.size > 0 && entry.type === 'file')
      throw invalidArchiveError(`whiteout ${decodeFileName(entry.name)} with content`);
    if (base === OPAQUE) return setOpaque(`${parent}/.`);
    if (base.startsWith(WHITEOUT_META)) return;
    const deletedName = base.slice(WHITEOUT.length);
    if (deletedName === '' || deletedName === '.' || deletedName === '..') throw breakout(entry.name);
    if (!this.#folders.hasLowers) return;
    const path = `${parent}/${deletedName}`;
    const existing = lstatIfExists(path);
    if (existing?.isDirectory()) setOpaque(path);
    else if (existing === undefined) mknod(pathOf(path), constants.S_IFCHR, 0, 0);
  }

  /** Runs `make`. If a file with the same name exists, removes it and runs `make` again. */
  #replacing(path: string, make: () => void): void {
    try {
      make();
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
      removeTree(path);
      this.#folders.forget();
      make();
    }
  }
}

function requireSameKind(existing: Stats | undefined, entry: TarEntry): void {
  if (!existing || existing.isSymbolicLink() || existing.isDirectory() === (entry.type === 'directory'))
    return;
  throw invalid(
    existing.isDirectory()
      ? `cannot overwrite directory "${decodeFileName(entry.name)}" with non-directory`
      : `cannot overwrite non-directory "${decodeFileName(entry.name)}" with directory`,
  );
}

/** Splits a name into its parts and resolves `.` and `..`. Throws if the name leads out of the tree, unless `asChroot` is set. */
function cleanParts(name: string, { asChroot }: TreeWriterOpts): string[] {
  const parts: string[] = [];
  for (const part of name.split('/')) {
    if (part === '' || part === '.') continue;
    if (part !== '..') parts.push(part);
    else if (parts.pop() === undefined && !asChroot) throw breakout(name);
  }
  return parts;
}

function breakout(name: string): ShoalError {
  return invalidArchiveError(`"${decodeFileName(name)}" is outside of the directory it is unpacked into`);
}
