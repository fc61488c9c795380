import { relative, resolve } from 'node:path';
import type { MountJson } from '#proto/api/docker.ts';
import { messageOf, ShoalError } from '#proto/base/errors.ts';
import { decodeFileName, nameOf } from '#proto/image/tar-entry.ts';
import type { StackWarning } from '#proto/text/deployment-problems.ts';
import { FOLDER_SETTINGS } from '#proto/types/settings/folder-table.ts';
import { FILES, filesTag, NO_MANIFEST, parseFilesTag } from '#proto/types/volumes/folders.ts';
import { isWithin } from '#proto/types/volumes/host-folders.ts';
import type { Checkout } from '../checkout/checkout.ts';
import { isPersonal } from '../file-origins.ts';
import { type Project, serviceNameOf } from '../project.ts';
import { derivedName, INIT_SCRIPTS } from '../relative-binds.ts';
import { shownPath } from '../secrets-and-configs.ts';
import {
  type BindFacts,
  pathKindOf,
  rootOf,
  rootsBelow,
  runsAsConfig,
  spellingIn,
  volumeLabelsOf,
  volumeRootsOf,
} from './binds.ts';
import { type Entry, fileCountOf, fingerprintOf, isOfDatabase, list, outlineOf, topOf } from './entries.ts';
import {
  emptyFolderNote,
  type MountedPath,
  missingPathNote,
  newVolumeNote,
  removalsOf,
  unsentDataNotes,
} from './notes.ts';
import { type FolderUse, inImage, inVolume, type OwnerRule, ownerRuleOf } from './owners.ts';
import type { FolderVolume, InVolume, Place, Upload } from './places.ts';
import { manifestBelow, type Split, splitData } from './split-data.ts';

/** A mount of a path of the project. */
export interface Bind extends FolderUse {
  readonly service: string;
  readonly path: string;
}

type Facts = BindFacts & Pick<Project, 'paths' | 'ownerUid'> & { readonly checkout: Checkout };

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

function isEmpty({ paths }: Facts, path: string): boolean {
  const local = paths.get(path);
  return local?.kind === 'missing' || (local?.kind === 'folder' && local.files.size === 0);
}

/** Whether tasks may keep data at the path of a bind. */
function needsVolume(project: Facts, { service, mount, path }: Bind, existing: readonly string[]): boolean {
  const local = project.paths.get(path);
  const kind = pathKindOf(mount);
  if (kind === 'data' || kind === 'empty') return true;
  if (mount.read_only) return isEmpty(project, path) && rootOf(path, existing) !== undefined;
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
  /** By path: the spelling from which an existing volume has its name. */
  readonly #spellings = new Map<string, string>();
  readonly #isPersonal = (uid: number): boolean => isPersonal(uid, this.#project);

  constructor(project: Facts, binds: readonly Bind[]) {
    this.#project = project;
    this.#binds = binds;
    const stored = [...project.running.volumes].flatMap(([name, { folder }]) => {
      const path = folder && resolve(project.directory, folder);
      return path && name === this.#nameOf(path) ? [path] : [];
    });
    for (const path of stored) this.#spellings.set(spellingIn(binds, path, stored), path);
    const existing = [...this.#spellings.keys()];
    const kept = binds.filter((bind) => needsVolume(project, bind, existing)).map(({ path }) => path);
    const read = binds.flatMap(({ path }) => (isEmpty(project, path) ? rootsBelow(path, existing) : []));
    this.#roots = volumeRootsOf([...kept, ...read], existing);
  }

  /** Returns undefined for what travels as configs. */
  async placeOf(path: string): Promise<Place | undefined> {
    const root = rootOf(path, this.#roots);
    if (root !== undefined) return await this.#inVolume(path, root, await this.#innerOf(path));
    const inner = await this.#innerOf(path);
    const isSmall = inner.size === 0 && this.#project.paths.get(path)?.kind !== 'unusable';
    const last = this.#runningImageOf(path);
    const top = isSmall && last === undefined ? undefined : topOf(path);
    if (top === undefined) return inner.size === 0 ? undefined : { kind: 'missing', inner };
    const hollow = this.#hollowOf(path);
    const listed = (checkout: Checkout): Entry[] => {
      const { entries } = list([checkedKind(top)], { hollow, checkout });
      const orEmpty = entries.length > 0 ? entries : [{ ...top, isHollow: true }];
      return withMountPoints(orEmpty, hollow).map((entry) => inImage(entry, this.#isPersonal));
    };
    const { checkout } = this.#project;
    const lenient = (): Entry[] => listed(checkout.lenient());
    const upload = this.#formerUploadOf(path, lenient, last, this.#uploadOf(path, listed(checkout)));
    if (isSmall && !hasSameFiles(last, upload.image)) return undefined;
    return { kind: 'image', image: this.#send(upload), inner };
  }

  async #innerOf(path: string): Promise<Map<string, InVolume>> {
    const inner = new Map<string, InVolume>();
    for (const root of rootsBelow(path, this.#roots))
      inner.set(relative(path, root), await this.#inVolume(root, root, new Map()));
    return inner;
  }

  async #inVolume(path: string, root: string, inner: InVolume['inner']): Promise<InVolume> {
    if (!this.#volumes.has(root)) this.#volumes.set(root, this.#readRoot(root));
    const read = await (this.#volumes.get(root) as Promise<Root>);
    const subpath = FILES + decodeFileName(nameIn(root, path));
    const { image, notes } = await this.#sendFiles(path, subpath, read);
    const owner = this.#ownerOf(path, read.rule);
    return {
      kind: 'volume',
      volume: read.volume,
      subpath,
      image,
      owner,
      inner,
      notes: [...read.notes, ...notes],
    };
  }

  #ownerOf(path: string, rule: OwnerRule): string | undefined {
    const top = topOf(path);
    if (top ? !top.stats.isDirectory() : process.platform === 'linux') return undefined;
    const own = top && inVolume({ ...top, form: this.#project.checkout.formOf(top.path, top.stats) }, rule);
    const { uid, gid, mode } = own
      ? { ...own.owner, ...own.form }
      : rule({ uid: 0, gid: 0, mode: 0o755 }, true);
    return `${uid}:${gid}:${mode.toString(8)}`;
  }

  async #sendFiles(
    path: string,
    subpath: string,
    { root, volume, split, rule }: Root,
  ): Promise<Pick<InVolume, 'image' | 'notes'>> {
    const name = nameIn(root, path);
    const last =
      this.#project.running.volumes.get(volume.name)?.files?.[subpath] ??
      this.#runningLabel(volume.name, FOLDER_SETTINGS.filesImage.label, subpath);
    const mounted = { shown: this.#shown(path), subpath, writer: this.#writerOf(path) };
    const own = this.#uploadOf(path, entriesBelow(split.entries, name));
    // A checkout that lacks the folder, such as that of CI, must not delete the files.
    if (fileCountOf(own.entries) === 0) return { image: last, notes: last ? [emptyFolderNote(mounted)] : [] };
    const lenient = (): Entry[] => entriesBelow(split.lenientEntries(), name);
    const former = this.#formerUploadOf(path, lenient, last, own);
    const entries = former.entries.map((entry) => inVolume(entry, rule, entry.name === ''));
    const upload = { ...former, entries, manifest: manifestBelow(split.manifest, name) };
    const { volumes, sentFilesOf } = this.#project.running;
    const isChanged = !hasSameFiles(last, upload.image);
    const mayRemove = volumes.has(volume.name) && (isChanged || upload.manifest.owned.length > 0);
    const answer = mayRemove ? await sentFilesOf?.(volume.name) : undefined;
    const fewer = countOf(last) - countOf(upload.image);
    const { notes = [], deletes = false } = answer ? removalsOf(mounted, { ...upload, fewer }, answer) : {};
    return { image: this.#send({ ...upload, isForced: deletes }), notes };
  }

  #writerOf(path: string): MountedPath['writer'] {
    const bind = this.#binds.find((each) => isWithin(path, each.path) && !each.mount.read_only);
    if (bind === undefined) return undefined;
    const target = `${bind.mount.target}/${relative(bind.path, path)}`;
    return { service: serviceNameOf(this.#project, bind.service), target };
  }

  async #readRoot(root: string): Promise<Root> {
    const { running, directory, checkout } = this.#project;
    const isPreview = checkout.isOfPreview;
    const [name, shown] = [this.#nameOf(root), this.#shown(root)];
    const binds = this.#binds.filter(({ path }) => rootOf(path, this.#roots) === root);
    const split = await this.#split(root, binds);
    const rule = ownerRuleOf(binds, this.#isPersonal);
    const hasFiles = (running.volumes.get(name)?.sizeBytes ?? 0) > 0;
    const isUsed = hasFiles || this.#runningMounts(name).length > 0;
    const upload = isUsed ? undefined : this.#sendData(root, split, rule);
    // The node may not have measured the volume yet, or the first deployment has not filled it yet.
    const dataImage = hasFiles
      ? undefined
      : (upload?.image ?? this.#runningLabel(name, FOLDER_SETTINGS.dataImage.label));
    const labels = Object.fromEntries(
      binds.flatMap(({ mount }) => Object.entries(volumeLabelsOf(mount) ?? {})),
    );
    const data = split.data.map((entry) => entry.name);
    const [copied, unsent] = isUsed || isPreview ? [[], data] : [data, []];
    const notes = [
      ...(isUsed
        ? []
        : [topOf(root) ? newVolumeNote(shown, name, copied, upload) : missingPathNote(shown, name)]),
      ...unsentDataNotes(
        shown,
        unsent,
        isPreview
          ? 'a preview starts without data, and gets only files that Git tracks'
          : `volume ${name} has its own`,
      ),
    ];
    const folder = relativeName(directory, this.#spellings.get(root) ?? root);
    return { root, volume: { name, folder, labels, dataImage }, split, rule, notes };
  }

  async #split(root: string, binds: readonly Bind[]): Promise<Split> {
    const top = topOf(root);
    if (top === undefined)
      return {
        entries: [],
        data: [],
        manifest: NO_MANIFEST,
        lenientEntries: () => [],
      };
    const kinds = binds.flatMap(({ path, mount }) => {
      const kind = pathKindOf(mount);
      return kind === undefined ? [] : [[nameIn(root, path), kind] as const];
    });
    const { directory, checkout } = this.#project;
    const split = await splitData(checkedKind(top), {
      directory,
      checkout,
      root,
      hollow: this.#hollowOf(root),
      kinds: new Map(kinds),
    });
    // A mounted folder that the checkout lacks keeps its files, also if another mount contains it.
    const lacking = binds
      .map(({ path }) => nameIn(root, path))
      .filter((name) => name !== '' && fileCountOf(entriesBelow(split.entries, name)) === 0);
    return {
      ...split,
      manifest: { ...split.manifest, spared: [...new Set([...split.manifest.spared, ...lacking])] },
    };
  }

  #uploadOf(path: string, entries: readonly Entry[]): Upload {
    const image = `${this.#imageNameOf(path)}:${filesTag(fileCountOf(entries), fingerprintOf(entries))}`;
    return { shown: this.#shown(path), image, entries };
  }

  /** Returns the files as a checkout with another umask has sent them if they are unchanged since, so that no task is replaced; else `current`. */
  #formerUploadOf(path: string, lenient: () => Entry[], last: string | undefined, current: Upload): Upload {
    // The former files may be some that a preview must not get.
    if (this.#project.checkout.isOfPreview) return current;
    if (countOf(last) < countOf(current.image) || hasSameFiles(last, current.image)) return current;
    const entries = lenient();
    if (fileCountOf(entries) !== countOf(last) || outlineOf(entries) === outlineOf(current.entries))
      return current;
    const former = this.#uploadOf(path, entries);
    return hasSameFiles(last, former.image) ? former : current;
  }

  #send(upload: Upload): string {
    this.uploads.set(upload.image, upload);
    return upload.image;
  }

  /** The image also has all folders, because the project's files are sent only where there are some. */
  #sendData(root: string, { entries: files, data }: Split, rule: OwnerRule): Upload | undefined {
    const folders = files.filter(({ stats }) => stats.isDirectory());
    const hasEmptyFolders = folders.length > 1 && fileCountOf(files) === 0;
    if (data.length === 0 && !hasEmptyFolders) return undefined;
    const sent = this.#project.checkout.isOfPreview
      ? this.#placesFor(root, data)
      : list(data, { hollow: this.#hollowOf(root), hasDesktopFiles: true }).entries;
    const entries = [...folders, ...sent].map((entry) => inVolume(entry, rule, true));
    const upload = { shown: this.#shown(root), image: `${this.#imageNameOf(root)}-data:first`, entries };
    this.#send(upload);
    return upload;
  }

  /** Returns the folders of data and its mounted files, all empty. A node would create a folder for a missing file. */
  #placesFor(root: string, data: readonly Entry[]): Entry[] {
    const mounted = this.#binds.flatMap(({ path }) => {
      const [top, name] = [rootOf(path, this.#roots) === root ? topOf(path) : undefined, nameIn(root, path)];
      return top?.stats.isFile() && data.some((entry) => isWithin(name, entry.name)) ? { ...top, name } : [];
    });
    const places = [...data.filter(({ stats }) => stats.isDirectory()), ...mounted];
    return [...new Map(places.map((entry) => [entry.name, { ...entry, isHollow: true }])).values()];
  }

  #hollowOf(path: string): Set<string> {
    return new Set(rootsBelow(path, this.#roots).map((root) => nameIn(path, root)));
  }

  #allRunningMounts(): MountJson[] {
    return [...this.#project.running.services.values()].flatMap(({ mounts }) => mounts);
  }

  #runningImageOf(path: string): string | undefined {
    const images = this.#allRunningMounts().flatMap(({ Type, Source = '' }) =>
      Type === 'image' ? Source : [],
    );
    return images.find((image) => image.includes(`/${this.#imageNameOf(path)}:`));
  }

  #runningMounts(volume: string): MountJson[] {
    return this.#allRunningMounts().filter(({ Type, Source }) => Type === 'volume' && Source === volume);
  }

  #runningLabel(volume: string, label: string, subpath?: string): string | undefined {
    const options = this.#runningMounts(volume).map(({ VolumeOptions }) => VolumeOptions);
    return options
      .filter((each) => each?.Subpath === (subpath ?? each?.Subpath))
      .flatMap((each) => each?.Labels?.[label] ?? [])[0];
  }

  #nameOf(path: string): string {
    const folder = relative(this.#project.directory, this.#spellings.get(path) ?? path);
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
  readonly root: string;
  readonly split: Split;
  readonly rule: OwnerRule;
  readonly notes: readonly StackWarning[];
}

function entriesBelow(entries: readonly Entry[], name: string): Entry[] {
  return entries
    .filter((entry) => isWithin(entry.name, name))
    .map((entry) => ({ ...entry, name: entry.name.slice(name.length) }));
}

function countOf(image = ''): number {
  return parseFilesTag(image)?.count ?? 0;
}

function hasSameFiles(last: string | undefined, image: string): boolean {
  return parseFilesTag(last ?? '')?.fingerprint === parseFilesTag(image)?.fingerprint;
}

function checkedKind(top: Entry): Entry {
  if (top.stats.isFile() || top.stats.isDirectory()) return top;
  throw new ShoalError('INVALID_ARGUMENT', 'is neither a file nor a directory');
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
