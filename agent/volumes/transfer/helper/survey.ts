import { isUtf8 } from 'node:buffer';
import { constants, lstatSync, type Stats } from 'node:fs';
import { unlessMissing } from '../../../core/linux/files/handle.ts';
import { BASE, type Entry, LOCAL_SOURCE } from './protocol.ts';
import { versionOf } from './source.ts';
import { copiedEntries, isUnchanged, type Staged } from './target.ts';
import { Cursor, entryOf, type NamesIn, namesIn, walk } from './walk.ts';

/** A file with one link, of which the staging folder has this version. */
interface CopiedFile extends Pick<Stats, 'ino' | 'ctimeMs' | 'size'> {
  readonly name: string;
  /** The name for system calls. */
  readonly file: string | Buffer;
}

interface StagedFolder {
  readonly files: CopiedFile[];
  readonly otherNames: string[];
  /** A version of the source's folder that has exactly the same names. */
  version?: string;
}

const MAY_MISS = { throwIfNoEntry: false } as const;

/**
 * What the last pass on one node can learn while the tasks still run: the staging folder, which nothing else changes. In the
 * pause, an unchanged file then costs one lstat(2), and is left out of both trees. All other entries are compared as in any pass.
 */
export class Survey implements Staged {
  skippedBytes = 0;
  readonly #folders = new Map<string, StagedFolder>();
  /** By folder: the staged names that were not left out. */
  readonly #remaining = new Map<string, string[]>();
  /** By path: the copied versions of the entries that were not left out. */
  readonly #versions = new Map<string, string>();

  constructor(settleMs: number) {
    const copied = new Cursor(copiedEntries(), ({ path, version }) => this.#versions.set(path, version));
    for (const found of walk()) this.#add(entryOf(found, ''), copied.take(found.path));
    copied.skipRest();
    for (const [path, folder] of this.#folders)
      if (enterSource(path)) unlessMissing(() => noteVersion(folder, settleMs));
  }

  /** Returns the names in a folder of the source, without unchanged files. Nothing may write to the source any more. */
  readonly sourceNamesIn: NamesIn = (found, base) => {
    const folder = this.#folders.get(found.path);
    if (folder === undefined || !enterSource(found.path)) return namesIn(found, base);
    const remaining = [...folder.otherNames];
    this.#remaining.set(found.path, remaining);
    for (const { name, file, ino, ctimeMs, size } of folder.files) {
      const stats = lstatSync(file, MAY_MISS);
      if (stats?.ino === ino && stats.ctimeMs === ctimeMs) this.skippedBytes += size;
      else {
        remaining.push(name);
        this.#versions.set(`${found.path}/${name}`, versionOf({ ino, ctimeMs }, 0));
      }
    }
    if (folder.version === versionOf(found.stats, 0)) return remaining;
    const skipped = new Set(folder.files.map(({ name }) => name));
    for (const name of remaining) skipped.delete(name);
    return namesIn(found, base).filter((name) => !skipped.has(name));
  };

  /** Call it after the whole source was listed. */
  walk(): ReturnType<typeof walk> {
    return walk(BASE, (found, base) => this.#remaining.get(found.path) ?? namesIn(found, base));
  }

  copiedVersionOf(path: string): string | undefined {
    return this.#versions.get(path);
  }

  #add(staged: Entry, copied: Entry | undefined): void {
    const { path, type, size } = staged;
    const slashAt = path.lastIndexOf('/');
    const [parent, name] = [this.#folders.get(path.slice(0, slashAt)), path.slice(slashAt + 1)];
    if (type === constants.S_IFDIR) this.#folders.set(path, { files: [], otherNames: [] });
    else if (staged.links === 1 && copied?.links === 1 && isUnchanged(copied, staged, copied.version)) {
      const [ino, ctimeMs] = copied.version.split(' ').map(Number) as [number, number];
      parent?.files.push({ name, file: systemNameOf(name), ino, ctimeMs, size });
      return;
    }
    parent?.otherNames.push(name);
    if (copied) this.#versions.set(path, copied.version);
  }
}

/** Reads the working directory, which stays the same folder if a task renames it meanwhile. */
function noteVersion(folder: StagedFolder, settleMs: number): void {
  const stats = lstatSync('.');
  const version = versionOf(stats, settleMs);
  const names = new Set(namesIn({ path: '.', stats }, '.'));
  const staged = [...folder.otherNames, ...folder.files.map(({ name }) => name)];
  if (names.size === staged.length && staged.every((name) => names.has(name))) folder.version = version;
}

/** Makes a folder of the source the working directory, if possible. Looking up a name takes half the time of a whole path. */
function enterSource(path: string): boolean {
  const folder = systemNameOf(`${LOCAL_SOURCE}/${path}`);
  if (typeof folder !== 'string') return false;
  const enter = (): boolean => {
    process.chdir(folder);
    return true;
  };
  return unlessMissing(enter) ?? false;
}

/** Returns a string if the bytes are UTF-8: it needs less memory, and `chdir` takes nothing else. */
function systemNameOf(latin1: string): string | Buffer {
  if (!/[\x80-\xff]/.test(latin1)) return latin1;
  const bytes = Buffer.from(latin1, 'latin1');
  return isUtf8(bytes) ? bytes.toString() : bytes;
}
