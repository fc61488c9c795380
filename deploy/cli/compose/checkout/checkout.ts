import { existsSync, realpathSync, type Stats, statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { nameOf, pathOf } from '#proto/image/tar-entry.ts';
import { comparableName, withParents } from '#proto/types/volumes/folders.ts';
import { defaultFilesOf } from '../project-files.ts';
import { hasPrivateKey, mayHaveCrlf, piecesOf } from './content.ts';
import { Repository, type Tracked } from './repository.ts';

/* Undoes what a machine adds to the files of a project: its umask, its line ends, and its spelling of accents. */

/** What the cluster gets of a file or folder. */
export interface Form {
  /** Without the bits of the type. */
  readonly mode: number;
  readonly size: number;
  readonly dropsCr: boolean;
}

/** Decides about the file or folder with these stats. The path is in latin1 form. */
export type FileFilter = (path: string, stats: Stats) => boolean;

export interface CheckoutOpts {
  /** The project's folder. */
  readonly directory: string;
  /** The paths that the Compose file names, whose spelling counts. */
  readonly named?: readonly string[];
  /** Treats all files as tracked. Some may be private, so this only serves to recognise what the cluster already has. */
  readonly isLenient?: boolean;
  /** Limits the files in a preview's folders; absent for other stacks. */
  readonly filter?: FileFilter | undefined;
}

interface Location {
  readonly repository: Repository;
  readonly name: string;
}

const ACCENTS = /[\x80-\xff]/;
const SHARED_WRITE = 0o022;

export function formOnDisk({ mode, size }: Stats): Form {
  return { mode: mode & 0o7777, size, dropsCr: false };
}

/** Shows tracked files as Git checks them out on Linux with umask 022, and asks Git only if they look otherwise. Paths are in latin1 form. */
export class Checkout {
  readonly #opts: CheckoutOpts;
  readonly #named: readonly string[];
  readonly #composeFile: Stats | undefined;
  #folders = new Map<string, Location | undefined>();

  constructor(opts: CheckoutOpts) {
    this.#opts = opts;
    this.#named = (opts.named ?? []).map(nameOf).flatMap(withParents);
    const [file] = defaultFilesOf(opts.directory);
    this.#composeFile = file === undefined ? undefined : statSync(file);
  }

  lenient(): Checkout {
    const other = new Checkout({ ...this.#opts, isLenient: true });
    other.#folders = this.#folders;
    return other;
  }

  get isOfPreview(): boolean {
    return this.#opts.filter !== undefined;
  }

  /** Whether the cluster may get a file or folder. */
  includes(path: string, stats: Stats): boolean {
    return this.#opts.filter?.(path, stats) ?? true;
  }

  /** Returns the names in a folder with their spelling in the cluster, sorted by that. */
  spell(folder: string, names: readonly string[]): [spelled: string, onDisk: string][] {
    const taken = new Set(names);
    const pairs = names.map((name): [string, string] => {
      const spelled = ACCENTS.test(name) ? this.#spellingOf(`${folder}/${name}`) : name;
      // Linux can have both spellings as different files.
      if (taken.has(spelled)) return [name, name];
      taken.add(spelled);
      return [spelled, name];
    });
    return pairs.sort(([a], [b]) => (a < b ? -1 : 1));
  }

  formOf(path: string, stats: Stats): Form {
    // On a Mac, the umask also applies to links.
    if (stats.isSymbolicLink()) return { ...formOnDisk(stats), mode: 0o777 };
    const dropsCr = stats.isFile() && mayHaveCrlf(path) && this.#isConverted(path);
    const size = dropsCr ? piecesOf(path, true).reduce((sum, { length }) => sum + length, 0) : stats.size;
    return { mode: (stats.mode & 0o7000) | this.#modeOf(path, stats), size, dropsCr };
  }

  tracked(path: string): Tracked | undefined {
    const found = this.#locate(path);
    return found?.repository.tracked(found.name);
  }

  /** Returns the commit and last tag of the repository around a folder; empty if there is none. */
  versionAt(folder: string): string {
    return this.#locate(folder)?.repository.version ?? '';
  }

  #spellingOf(path: string): string {
    if (this.#named.includes(path)) return basename(path);
    const key = comparableName(path);
    const known = this.#named.find((each) => comparableName(each) === key) ?? this.tracked(path)?.name;
    if (known) return basename(known);
    // A Mac finds a file by both spellings, and programs ask for the composed one.
    const composes = (process.platform === 'darwin' || this.#opts.isLenient) && !basename(key).includes('\0');
    return composes ? nameOf(basename(key)) : basename(path);
  }

  #isConverted(path: string): boolean {
    const tracked = this.tracked(path);
    return tracked !== undefined && this.#locate(path)?.repository.isConverted(tracked) === true;
  }

  /** A mode that the umask does not explain was chosen, and stays. */
  #modeOf(path: string, stats: Stats): number {
    const mode = stats.mode & 0o777;
    const usual = mode & 0o100 ? 0o755 : 0o644;
    if (mode === (stats.isDirectory() ? 0o755 : 0o644)) return mode;
    const sample = this.#locate(path)?.repository.sample ?? this.#composeFile;
    if (sample?.uid !== stats.uid || (sample.mode & 0o666) !== (mode & 0o666)) return mode;
    // A drive of Windows shows every file as executable.
    const hasModes = (sample.mode & 0o100) === 0;
    if (hasModes && mode & 0o004) return mode & ~SHARED_WRITE;
    if (this.#opts.isLenient && hasModes) return usual;
    const tracked = this.tracked(path);
    if (tracked === undefined || (!(mode & 0o004) && stats.isFile() && hasPrivateKey(path))) return mode;
    return hasModes ? usual : tracked.mode;
  }

  /** Finds the innermost repository around a path, or at it. */
  #locate(path: string): Location | undefined {
    if (existsSync(pathOf(`${path}/.git`))) return this.#locateFolder(path);
    return below(this.#locateFolder(dirname(path)), path);
  }

  #locateFolder(folder: string): Location | undefined {
    if (!this.#folders.has(folder)) this.#folders.set(folder, this.#search(folder));
    return this.#folders.get(folder);
  }

  #search(folder: string): Location | undefined {
    const real = realpathSync.native(pathOf(folder), 'latin1');
    if (existsSync(pathOf(join(real, '.git')))) return { repository: new Repository(real), name: '' };
    return real === dirname(real) ? undefined : below(this.#locateFolder(dirname(real)), real);
  }
}

function below(parent: Location | undefined, path: string): Location | undefined {
  return parent && { ...parent, name: `${parent.name}/${basename(path)}` };
}
