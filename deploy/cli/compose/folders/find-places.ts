import { relative, resolve } from 'node:path';
import type { MountJson } from '#proto/api/docker.ts';
import { humanSize } from '#proto/base/bytes.ts';
import { messageOf, ShoalError } from '#proto/base/errors.ts';
import { decodeFileName, nameOf } from '#proto/image/tar-entry.ts';
import { FOLDER_SETTINGS } from '#proto/types/settings/folder-table.ts';
import { FILES, filesTag, parseFilesTag } from '#proto/types/volumes/folders.ts';
import { isWithin } from '#proto/types/volumes/host-folders.ts';
import { counted } from '../../stack/terminal.ts';
import type { ComposeMount } from '../model.ts';
import type { Project } from '../project.ts';
import { derivedName, INIT_SCRIPTS } from '../relative-binds.ts';
import { shownPath } from '../secrets-and-configs.ts';
import {
  type BindFacts,
  pathKindOf,
  rootOf,
  rootsBelow,
  runsAsConfig,
  volumeLabelsOf,
  volumeRootsOf,
} from './binds.ts';
import {
  type Entry,
  fileCountOf,
  fingerprintOf,
  isOfDatabase,
  type Listing,
  list,
  topOf,
  totalSizeOf,
} from './entries.ts';
import type { FolderVolume, InVolume, Place, Upload } from './places.ts';
import { splitData } from './split-data.ts';

/** A mount of a path of the project. */
export interface Bind {
  readonly service: string;
  readonly mount: ComposeMount;
  readonly path: string;
}

type Facts = BindFacts & Pick<Project, 'paths'>;

/** Reads the folders that are not sent as configs, and decides where each is in the cluster. */
export async function findPlaces(
  project: Facts,
  binds: readonly Bind[],
): Promise<{ places: Map<string, Place>; uploads: Upload[] }> {
  const finder = new PlaceFinder(project, binds);
  const places = new Map<string, Place>();
  for (const path of new Set(binds.map((bind) => bind.path))) {
    const place = await finder
      .placeOf(path)
      .catch((error: unknown): Place => ({ kind: 'unusable', reason: reasonOf(error) }));
    if (place !== undefined) places.set(path, place);
  }
  return { places, uploads: [...finder.uploads.values()] };
}

function reasonOf(error: unknown): string {
  return error instanceof ShoalError ? error.message : `cannot be read (${messageOf(error)})`;
}

/** Whether tasks may keep data at the path of a bind. */
function needsVolume(project: Facts, { service, mount, path }: Bind, existing: readonly string[]): boolean {
  const local = project.paths.get(path);
  const isEmpty = local?.kind === 'missing' || (local?.kind === 'folder' && local.files.size === 0);
  const kind = pathKindOf(mount);
  if (kind === 'data' || kind === 'empty') return true;
  if (mount.read_only) return isEmpty && rootOf(path, existing) !== undefined;
  if (kind === 'files' || rootOf(path, existing) !== undefined) return true;
  if (isWithin(mount.target ?? '', INIT_SCRIPTS)) return false;
  if (local?.kind !== 'file') return true;
  // Most small files without `:ro` are settings, and a volume would tie their service to one node.
  const top = topOf(path);
  const isData = local.data.length === 0 || (top !== undefined && isOfDatabase(top, []));
  return isData && !runsAsConfig(project, service, mount);
}

class PlaceFinder {
  readonly uploads = new Map<string, Upload>();
  readonly #project: Facts;
  readonly #binds: readonly Bind[];
  readonly #roots: readonly string[];
  readonly #volumes = new Map<string, Promise<Root>>();

  constructor(project: Facts, binds: readonly Bind[]) {
    this.#project = project;
    this.#binds = binds;
    const existing = [...project.running.volumes].flatMap(([name, { folder }]) => {
      const path = folder && resolve(project.directory, folder);
      return path && name === this.#nameOf(path) ? [path] : [];
    });
    const kept = binds.filter((bind) => needsVolume(project, bind, existing)).map(({ path }) => path);
    this.#roots = volumeRootsOf(kept, existing);
  }

  /** Returns undefined for what travels as configs. */
  async placeOf(path: string): Promise<Place | undefined> {
    const root = rootOf(path, this.#roots);
    if (root !== undefined) return await this.#inVolume(path, root, await this.#innerOf(path));
    const inner = await this.#innerOf(path);
    if (inner.size === 0 && this.#project.paths.get(path)?.kind !== 'unusable') return undefined;
    const top = topOf(path);
    if (top === undefined) return undefined;
    const hollow = this.#hollowOf(path);
    const entries = withMountPoints(list([checkedKind(top)], { hollow }).entries, hollow);
    return { kind: 'image', image: this.#sendFiles(path, entries), inner, notes: [] };
  }

  async #innerOf(path: string): Promise<Map<string, InVolume>> {
    const inner = new Map<string, InVolume>();
    for (const root of rootsBelow(path, this.#roots))
      inner.set(relative(path, root), await this.#inVolume(root, root, new Map()));
    return inner;
  }

  async #inVolume(path: string, root: string, inner: InVolume['inner']): Promise<InVolume> {
    if (!this.#volumes.has(root)) this.#volumes.set(root, this.#readRoot(root));
    const { volume, files, notes } = await (this.#volumes.get(root) as Promise<Root>);
    const name = nameIn(root, path);
    const own = files
      .filter((entry) => isWithin(entry.name, name))
      .map((entry) => ({ ...entry, name: entry.name.slice(name.length) }));
    const subpath = FILES + decodeFileName(name);
    const last = this.#runningLabel(volume.name, FOLDER_SETTINGS.filesImage.label, subpath);
    // A checkout that lacks the folder, such as that of CI, must not delete the files.
    const image = fileCountOf(own) > 0 ? this.#sendFiles(path, own) : last;
    const stats = topOf(path)?.stats;
    const owner = stats?.isDirectory()
      ? `${stats.uid}:${stats.gid}:${(stats.mode & 0o7777).toString(8)}`
      : undefined;
    const fewer = fewerFilesNotes(this.#shown(path), last, fileCountOf(own));
    return { kind: 'volume', volume, subpath, image, owner, inner, notes: [...notes, ...fewer] };
  }

  async #readRoot(root: string): Promise<Root> {
    const { running, directory } = this.#project;
    const [name, shown] = [this.#nameOf(root), this.#shown(root)];
    const binds = this.#binds.filter(({ path }) => rootOf(path, this.#roots) === root);
    const { entries: files, data } = await this.#split(root, binds);
    const hasFiles = (running.volumes.get(name)?.sizeBytes ?? 0) > 0;
    const isUsed = hasFiles || this.#runningMounts(name).length > 0;
    const upload = isUsed ? undefined : this.#sendData(root, files, data);
    // The node may not have measured the volume yet, or the first deployment has not filled it yet.
    const dataImage = hasFiles
      ? undefined
      : (upload?.image ?? this.#runningLabel(name, FOLDER_SETTINGS.dataImage.label));
    const labels = Object.fromEntries(
      binds.flatMap(({ mount }) => Object.entries(volumeLabelsOf(mount) ?? {})),
    );
    const notes = isUsed ? unsentDataNotes(shown, name, data) : [newVolumeNote(shown, name, data, upload)];
    return { volume: { name, folder: relativeName(directory, root), labels, dataImage }, files, notes };
  }

  async #split(root: string, binds: readonly Bind[]): Promise<Listing> {
    const top = topOf(root);
    if (top === undefined) return { entries: [], data: [] };
    const kinds = binds.flatMap(({ path, mount }) => {
      const kind = pathKindOf(mount);
      return kind === undefined ? [] : [[nameIn(root, path), kind] as const];
    });
    const { directory } = this.#project;
    return await splitData(checkedKind(top), {
      directory,
      root,
      hollow: this.#hollowOf(root),
      kinds: new Map(kinds),
    });
  }

  #sendFiles(path: string, entries: readonly Entry[]): string {
    const image = `${this.#imageNameOf(path)}:${filesTag(fileCountOf(entries), fingerprintOf(entries))}`;
    this.uploads.set(image, { shown: this.#shown(path), image, entries });
    return image;
  }

  /** The image also has all folders, because the project's files are sent only where there are some. */
  #sendData(root: string, files: readonly Entry[], data: readonly Entry[]): Upload | undefined {
    const folders = files.filter(({ stats }) => stats.isDirectory());
    const hasEmptyFolders = folders.length > 1 && fileCountOf(files) === 0;
    if (data.length === 0 && !hasEmptyFolders) return undefined;
    const entries = [...folders, ...list(data, { hollow: this.#hollowOf(root) }).entries];
    const upload = { shown: this.#shown(root), image: `${this.#imageNameOf(root)}-data:first`, entries };
    this.uploads.set(upload.image, upload);
    return upload;
  }

  #hollowOf(path: string): Set<string> {
    return new Set(rootsBelow(path, this.#roots).map((root) => nameIn(path, root)));
  }

  #runningMounts(volume: string): MountJson[] {
    const all = [...this.#project.running.services.values()].flatMap(({ mounts }) => mounts);
    return all.filter(({ Type, Source }) => Type === 'volume' && Source === volume);
  }

  #runningLabel(volume: string, label: string, subpath?: string): string | undefined {
    const options = this.#runningMounts(volume).map(({ VolumeOptions }) => VolumeOptions);
    return options
      .filter((each) => each?.Subpath === (subpath ?? each?.Subpath))
      .flatMap((each) => each?.Labels?.[label] ?? [])[0];
  }

  #nameOf(path: string): string {
    const folder = relative(this.#project.directory, path);
    return derivedName(
      this.#project,
      folder.match(/[a-zA-Z0-9]+/g)?.join('-') ?? 'project',
      `folder:${folder}`,
    );
  }

  #imageNameOf(path: string): string {
    const name = this.#nameOf(path).toLowerCase();
    return name.replace(/[^a-z0-9]+/g, '-');
  }

  #shown(path: string): string {
    return shownPath(this.#project, path);
  }
}

/** A path that has a volume of its own. */
interface Root {
  readonly volume: FolderVolume;
  /** The project's files and folders in it, without data. */
  readonly files: readonly Entry[];
  readonly notes: readonly string[];
}

function checkedKind(top: Entry): Entry {
  if (top.stats.isFile() || top.stats.isDirectory()) return top;
  throw new ShoalError('INVALID_ARGUMENT', 'is neither a file nor a folder');
}

/** Adds the folders that other volumes are mounted on, which cannot be created in a read-only mount. */
function withMountPoints(entries: readonly Entry[], hollow: ReadonlySet<string>): Entry[] {
  const [top] = entries;
  const missing = [...hollow].filter((name) => !entries.some((entry) => entry.name === name));
  return [...entries, ...(top ? missing.map((name) => ({ ...top, name, isHollow: true })) : [])];
}

function nameIn(root: string, path: string): string {
  return root === path ? '' : nameOf(`/${relative(root, path)}`);
}

function relativeName(directory: string, path: string): string {
  const inside = relative(directory, path);
  if (inside === '') return '.';
  return isWithin(path, directory) ? `./${inside}` : inside;
}

/* What the plan says about a folder that is kept in a volume. `shown` is its path, such as `./data`. */

const NAMES_MAX = 3;

function newVolumeNote(
  shown: string,
  volume: string,
  data: readonly Entry[],
  upload: Upload | undefined,
): string {
  const kept = `${shown} is kept in the new volume ${volume}`;
  if (upload === undefined || data.length === 0) return kept;
  return `${kept}. Copied now, and never again: ${namesOf(shown, data)} (${humanSize(totalSizeOf(upload.entries))})`;
}

function unsentDataNotes(shown: string, volume: string, data: readonly Entry[]): string[] {
  if (data.length === 0) return [];
  return [
    `${namesOf(shown, data)}: this data is not sent, because volume ${volume} has its own. For files that each deployment should update, see x-shoal-path in docs/reference/compose.md`,
  ];
}

function fewerFilesNotes(shown: string, lastImage: string | undefined, count: number): string[] {
  const before = parseFilesTag(lastImage ?? '')?.count ?? 0;
  if (count >= before) return [];
  if (count === 0) return [`${shown} has no files here, so those of the last deployment stay in its volume`];
  return [
    `${shown} has ${counted(before - count, 'file')} fewer than before. Its volume loses them, too, unless a task has changed them`,
  ];
}

function namesOf(shown: string, data: readonly Entry[]): string {
  const names = data.slice(0, NAMES_MAX).map(({ name }) => shown + decodeFileName(name));
  return names.join(', ') + (data.length > NAMES_MAX ? ` and ${data.length - NAMES_MAX} more` : '');
}
