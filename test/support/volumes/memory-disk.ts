import type { VolumeClaim } from '#agent/core/files/volume-claims.ts';
import type {
  LocalFolder,
  LocalVolume,
  Staging,
  StagingPaths,
  VolumeContainer,
  VolumeDisk,
} from '#agent/volumes/disk.ts';
import { isScratch } from '#agent/volumes/disk.ts';
import { assert } from '#proto/base/assert.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import type { AsideFolder, VolumeStamp, WriteMark } from '#proto/types/volumes/volume.ts';

/** The contents of files by name. */
export type Files = Map<string, string>;

interface Folder extends Omit<LocalFolder, 'content'> {
  readonly isLost?: boolean;
}

interface Entry {
  folder?: Folder | undefined;
  staging?: Staging | undefined;
  standby?: Staging | undefined;
  removed?: VolumeStamp | undefined;
  hasDriver?: boolean;
  asides: AsideFolder[];
  containers: VolumeContainer[];
}

/** A node's volumes in memory. It outlives the daemons of a simulated node. */
export class MemoryDisk implements VolumeDisk {
  claims: ReadonlyMap<string, VolumeClaim> = new Map();
  #entries = new Map<string, Entry>();
  #files = new Map<string, Files>();
  readonly #listeners = new Set<(name: string) => void>();
  #asideCount = 0;

  /** Returns the files of a data, staging or aside folder, to read or change them; undefined if there is no such folder. */
  files(path: string): Files | undefined {
    return this.#files.get(path);
  }

  /** Returns a volume's files as a container gets them: the engine creates a missing volume. */
  use(name: string): Files {
    const entry = this.#entry(name);
    assert(!entry.folder?.isLost, `the data of volume ${name} is missing`);
    if (entry.folder === undefined) this.#changed(name, () => (entry.folder = {}));
    return this.#filesAt(this.dataPath(name));
  }

  /** Returns a function that takes the disk back to this moment. No container survives that. */
  snapshot(): () => void {
    const [entries, files] = structuredClone([this.#entries, this.#files] as const);
    for (const entry of entries.values()) entry.containers = [];
    return () => {
      [this.#entries, this.#files] = structuredClone([entries, files] as const);
    };
  }

  /** Does what `docker volume rm` does. */
  removeAsUser(name: string): void {
    const entry = this.#entry(name);
    entry.removed = this.claims.get(name)?.stamp ?? entry.removed;
    this.#changed(name, () => this.#removeFolder(name));
  }

  /** Deletes `_data` and leaves the stamp. */
  loseData(name: string): void {
    const entry = this.#entry(name);
    entry.folder = { ...entry.folder, isLost: true };
    this.#files.delete(this.dataPath(name));
  }

  mountAt(name: string, subfolder = ''): void {
    const entry = this.#entry(name);
    entry.folder = { ...entry.folder, mountPoint: this.dataPath(name) + subfolder };
  }

  /** Creates a volume with mount options. */
  createWithDriver(name: string): void {
    this.#changed(name, () => (this.#entry(name).hasDriver = true));
  }

  setContainers(name: string, containers: readonly VolumeContainer[]): void {
    this.#changed(name, () => (this.#entry(name).containers = [...containers]));
  }

  names(): string[] {
    return [...this.#entries.keys()];
  }

  async read(name: string): Promise<LocalVolume> {
    const { folder, staging, standby, removed, hasDriver, asides = [] } = this.#entries.get(name) ?? {};
    return {
      ...(folder && { folder: this.#stateOf(name, folder) }),
      ...(hasDriver && { hasDriver }),
      ...(staging && { staging }),
      ...(standby && { standby }),
      ...(removed && { removed }),
      asides,
    };
  }

  dataPath(name: string): string {
    return `/volumes/${name}/_data`;
  }

  containers(name: string): VolumeContainer[] {
    return this.#entries.get(name)?.containers ?? [];
  }

  async measure(name: string): Promise<number> {
    return [...(this.files(this.dataPath(name))?.values() ?? [])].join('').length;
  }

  watch(listener: (name: string) => void): Disposable {
    this.#listeners.add(listener);
    return { [Symbol.dispose]: () => void this.#listeners.delete(listener) };
  }

  claim(claims: ReadonlyMap<string, VolumeClaim>): void {
    this.claims = claims;
  }

  forgetRemoval(name: string): void {
    this.#entry(name).removed = undefined;
  }

  async stamp(name: string, stamp: VolumeStamp, labels: LabelMap | undefined): Promise<void> {
    const entry = this.#entry(name);
    const { mark: _, ...folder }: Folder = entry.folder ?? { ...(labels && { labels }) };
    entry.folder = { ...folder, stamp, isLost: false };
    this.#filesAt(this.dataPath(name));
  }

  async mark(name: string, mark: WriteMark): Promise<void> {
    const entry = this.#entry(name);
    assert(entry.folder !== undefined, `${name} has a folder to mark`);
    entry.folder = { ...entry.folder, mark };
  }

  async setAside(name: string, aside: Omit<AsideFolder, 'path'>): Promise<void> {
    this.#moveAside(name, this.dataPath(name), aside);
    this.#entry(name).folder = undefined;
  }

  async remove(name: string): Promise<void> {
    this.#removeFolder(name);
  }

  async removeAside(name: string, { path }: AsideFolder): Promise<void> {
    const entry = this.#entry(name);
    entry.asides = entry.asides.filter((aside) => aside.path !== path);
    this.#files.delete(path);
  }

  stagingPaths(name: string): StagingPaths {
    return {
      stagingPath: stagingPathOf(name),
      workPath: `/staging/${name}/work`,
      standbyPath: standbyPathOf(name),
    };
  }

  async openStaging(name: string, staging: Omit<Staging, 'isComplete'>): Promise<StagingPaths> {
    const entry = this.#entry(name);
    if (entry.staging === undefined || isScratch(entry.staging))
      entry.staging = { ...staging, isComplete: false };
    this.#filesAt(stagingPathOf(name));
    return this.stagingPaths(name);
  }

  async completeStaging(name: string, staging: Omit<Staging, 'isComplete'>): Promise<void> {
    this.#entry(name).staging = { ...staging, isComplete: true };
  }

  async promoteStaging(name: string, labels: LabelMap | undefined): Promise<void> {
    const entry = this.#entry(name);
    assert(entry.staging?.isComplete === true && entry.folder === undefined, `${name} cannot be promoted`);
    this.#rename(stagingPathOf(name), this.dataPath(name));
    entry.folder = { stamp: entry.staging.stamp, ...(labels && { labels }) };
    entry.staging = undefined;
  }

  async setStagingAside(name: string, aside: Omit<AsideFolder, 'path'>): Promise<void> {
    this.#moveAside(name, stagingPathOf(name), aside);
    this.#entry(name).staging = undefined;
  }

  async removeStaging(name: string): Promise<void> {
    this.#files.delete(stagingPathOf(name));
    this.#entry(name).staging = undefined;
  }

  async keepAsStandby(name: string): Promise<void> {
    const [entry, before] = [this.#entry(name), this.#files.get(standbyPathOf(name))];
    this.#rename(stagingPathOf(name), standbyPathOf(name));
    if (before) this.#files.set(stagingPathOf(name), before);
    [entry.standby, entry.staging] = [entry.staging, entry.standby];
  }

  async promoteStandby(name: string, stamp: VolumeStamp, labels: LabelMap | undefined): Promise<void> {
    const entry = this.#entry(name);
    assert(entry.standby !== undefined && entry.folder === undefined, `${name} cannot be promoted`);
    this.#rename(standbyPathOf(name), this.dataPath(name));
    entry.folder = { stamp, ...(labels && { labels }) };
    entry.standby = undefined;
  }

  async setStandbyAside(name: string, aside: Omit<AsideFolder, 'path'>): Promise<void> {
    this.#moveAside(name, standbyPathOf(name), aside);
    this.#entry(name).standby = undefined;
  }

  async removeStandby(name: string): Promise<void> {
    this.#files.delete(standbyPathOf(name));
    this.#entry(name).standby = undefined;
  }

  #stateOf(name: string, { isLost, ...folder }: Folder): LocalFolder {
    if (isLost) return { ...folder, content: 'missing' };
    return { ...folder, content: this.files(this.dataPath(name))?.size ? 'files' : 'empty' };
  }

  #entry(name: string): Entry {
    const entry = this.#entries.get(name) ?? { asides: [], containers: [] };
    this.#entries.set(name, entry);
    return entry;
  }

  #filesAt(path: string): Files {
    const files = this.#files.get(path) ?? new Map<string, string>();
    this.#files.set(path, files);
    return files;
  }

  #removeFolder(name: string): void {
    this.#entry(name).folder = undefined;
    this.#files.delete(this.dataPath(name));
  }

  #moveAside(name: string, from: string, aside: Omit<AsideFolder, 'path'>): void {
    const path = this.dataPath(`${name}.aside-${++this.#asideCount}`);
    this.#rename(from, path);
    const entry = this.#entry(name);
    entry.asides = [...entry.asides, { ...aside, path }];
  }

  #rename(from: string, to: string): void {
    this.#files.set(to, this.#filesAt(from));
    this.#files.delete(from);
  }

  #changed(name: string, change: () => unknown): void {
    change();
    for (const listener of this.#listeners) listener(name);
  }
}

function stagingPathOf(name: string): string {
  return `/staging/${name}/_data`;
}

function standbyPathOf(name: string): string {
  return `/standby/${name}/_data`;
}
