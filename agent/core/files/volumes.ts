import { inBatches } from '#proto/base/batches.ts';
import type { Clock } from '#proto/base/clock.ts';
import { invalid, refused, ShoalError } from '#proto/base/errors.ts';
import { mapLimited } from '#proto/base/limiter.ts';
import type { Log } from '#proto/base/log.ts';
import { KeyedMutex } from '#proto/base/mutex.ts';
import type { Random } from '#proto/base/random.ts';
import { yieldToEventLoop } from '#proto/base/yield-to-event-loop.ts';
import { mountsNothing } from '#proto/types/volumes/driver-options.ts';
import type { AsideFolder } from '#proto/types/volumes/volume.ts';
import { type MountPoint, timestamp } from '../containers/record.ts';
import type { EventBus } from '../events.ts';
import { FILE_CALLS_MAX, folderBytes } from '../linux/files/folder.ts';
import { localPathTest } from '../linux/files/local-paths.ts';
import { type MountEntry, mountOf, readMounts } from '../linux/files/mounts.ts';
import { randomId } from '../names.ts';
import type { JsonTable } from '../state.ts';
import type { FileHelpers } from './helpers/file-helpers.ts';
import type { VolumeClaims } from './volume-claims.ts';
import { VolumeFolders } from './volume-folders.ts';
import type { FolderState } from './volume-state.ts';

/** A volume of the `local` driver. */
export interface VolumeRecord {
  readonly name: string;
  readonly createdAt: string;
  readonly labels: Readonly<Record<string, string>> | null;
  /** The mount(8) settings `type`, `device` and `o`; null for a plain folder. */
  readonly options: Readonly<Record<string, string>> | null;
  /** Present if the volume is a former folder of the volume `of`. */
  readonly aside?: Omit<AsideFolder, 'path'> & { readonly of: string };
}

export interface VolumeRequest {
  /** Absent: the volume is anonymous and gets a random name. */
  readonly name?: string;
  readonly driver?: string;
  readonly labels?: Readonly<Record<string, string>> | null;
  readonly options?: Readonly<Record<string, string>> | null;
}

/** Options that the driver `local` accepts. */
const OPTIONS = ['type', 'device', 'o', 'size'];
const RESTRICTIONS = ['ro', 'nosuid', 'nodev', 'noexec'];
const ANONYMOUS = 'com.docker.volume.anonymous';
/** The container of a removed service ends a moment before this node learns that its volume is free. */
const RELEASE_WAIT = { tries: 30, everyMs: 100 };
/** Volumes that are removed after one reading of the mounts. Each holds the event loop for one disk sync. */
const PRUNED_AT_ONCE = 8;

interface Modules {
  readonly table: JsonTable<unknown>;
  readonly events: EventBus;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly helpers: Pick<FileHelpers, 'probe' | 'inspectVolume' | 'run'>;
  readonly claims: VolumeClaims;
  /** Returns the ids of the containers that use the volume. */
  readonly usedBy: (name: string) => readonly string[];
  /** Whether the name is that of a plugin's volume, which a local volume must not hide. */
  readonly isInPlugin?: (name: string) => boolean;
}

/** The current use of a volume. */
interface Use {
  /** The running containers and file operations that use the volume. It is unmounted when the last one releases it. */
  readonly holders: Set<string>;
  mounted?: Promise<void> | undefined;
  /** A holder has got the files, so it may have deleted them. */
  isOpen?: boolean;
  isStamped?: boolean;
}

/** Manages the volumes of the `local` driver. */
export class LocalVolumes {
  readonly folders: VolumeFolders;
  readonly #modules: Modules;
  readonly #turns = new KeyedMutex();
  readonly #byName = new Map<string, VolumeRecord>();
  readonly #uses = new Map<string, Use>();

  constructor(opts: { folder: string }, modules: Modules) {
    this.folders = new VolumeFolders(opts.folder, modules.random);
    this.#modules = modules;
    // Release 0.5.0 has stored empty options, which cannot be mounted.
    for (const record of modules.table.all() as VolumeRecord[])
      this.#byName.set(record.name, withoutEmptyOptions(record));
    this.folders.finishRemovals((name) => this.has(name));
    this.#undoFills();
  }

  list(chosen: (record: VolumeRecord) => boolean = () => true): VolumeRecord[] {
    return [...this.#byName.values()].filter(chosen).sort((a, b) => a.name.localeCompare(b.name));
  }

  get claims(): VolumeClaims {
    return this.#modules.claims;
  }

  get(name: string): VolumeRecord | undefined {
    return this.#byName.get(name);
  }

  has(name: string): boolean {
    return this.#byName.has(name);
  }

  /** Throws NOT_FOUND `get X: no such volume`. */
  find(name: string): VolumeRecord {
    const record = this.#byName.get(name);
    if (record === undefined) throw new ShoalError('NOT_FOUND', `get ${name}: no such volume`);
    return record;
  }

  /** Returns the folder with the volume's data. */
  path(name: string): string {
    return this.folders.dataOf(name);
  }

  /** Returns the state of a volume's folder, also without a record; null if there is no folder. */
  inspect(name: string): Promise<FolderState | null> {
    const args = { folder: this.folders.of(name), isInUse: this.#uses.get(name)?.isOpen === true };
    return this.#modules.helpers.inspectVolume(`volume ${name}`, args);
  }

  isHeldBy(name: string, holder: string): boolean {
    return this.#uses.get(name)?.holders.has(holder) === true;
  }

  /** Adds or replaces a record. The caller provides the folder. */
  putRecord(record: VolumeRecord): void {
    const isNew = !this.has(record.name);
    this.#modules.table.put(record.name, record);
    this.#byName.set(record.name, record);
    if (isNew) this.#emit('create', record.name);
  }

  /** Deletes a record, if there is one. Listeners of the event can still read it. */
  deleteRecord(name: string): void {
    if (!this.has(name)) return;
    this.#modules.table.delete(name);
    this.#emit('destroy', name);
    this.#byName.delete(name);
  }

  isAnonymous({ labels }: VolumeRecord): boolean {
    return labels !== null && ANONYMOUS in labels;
  }

  users(name: string): readonly string[] {
    return this.#modules.usedBy(name);
  }

  /** Returns how many have the volume open, such as running containers. */
  holderCount(name: string): number {
    return this.#uses.get(name)?.holders.size ?? 0;
  }

  /** Returns the volume of that name and creates it if it does not exist. */
  create(request: Omit<VolumeRequest, 'driver'>): VolumeRecord {
    if (request.name && this.#modules.isInPlugin?.(request.name))
      throw new ShoalError('CONFLICT', `create ${request.name}: a plugin has a volume of this name`);
    const odd = Object.keys(request.options ?? {}).find((option) => !OPTIONS.includes(option));
    if (request.options?.['size'])
      throw invalid(`create ${request.name}: quota size requested but no quota support`);
    if (odd !== undefined) throw invalid(`create ${request.name}: invalid option: "${odd}"`);
    const existing = request.name ? this.#byName.get(request.name) : undefined;
    if (existing) return existing;
    const record = withoutEmptyOptions(newVolumeRecord(request, this.#modules));
    checkName(record.name);
    this.#make(record);
    this.#byName.set(record.name, record);
    this.#emit('create', record.name);
    return record;
  }

  /**
   * Writes the record before it creates the folder. A crash in between then leaves no orphaned folder, only a record whose
   * folder `use` creates later.
   */
  #make(record: VolumeRecord): void {
    this.#modules.table.put(record.name, record);
    try {
      this.folders.create(record.name);
    } catch (error) {
      this.#modules.table.delete(record.name);
      throw error;
    }
  }

  /** Removes a volume for a user. Throws CONFLICT if a container, a service or an operation of the swarm uses it. */
  async remove(name: string, force = false): Promise<void> {
    if (force && !this.#byName.has(name)) return;
    const record = this.find(name);
    this.#requireUnused(name);
    for (
      let tries = 0;
      tries < RELEASE_WAIT.tries && this.claims.areCurrent && this.claims.isNeeded(name);
      tries++
    )
      await this.#modules.clock.sleep(RELEASE_WAIT.everyMs);
    await this.#remove(name);
    await this.#announceRemoval(record);
  }

  async #remove(name: string, mounts?: MountEntry[]): Promise<void> {
    this.#requireUnused(name);
    this.claims.requireRemovable(name, this.#byName.get(name)?.aside);
    const wasMounted = this.#isMounted(name);
    if (wasMounted) {
      await this.#unmount(name);
      this.#requireUnused(name);
    }
    const commit = (): void => {
      this.claims.noteRemoval(name);
      this.deleteRecord(name);
    };
    await this.folders.remove(name, commit, wasMounted ? readMounts() : mounts);
  }

  /** Waits for the managers, so that a service that is created next does not expect the data. */
  async #announceRemoval(record: VolumeRecord): Promise<void> {
    if (!this.isAnonymous(record)) await this.claims.announceRemoval(record.aside?.of ?? record.name);
  }

  /** Removes a volume for the swarm, even if containers that have ended mount it. */
  async erase(name: string): Promise<void> {
    if (this.#uses.has(name)) this.#requireUnused(name);
    await this.folders.remove(name, () => this.deleteRecord(name));
  }

  #requireUnused(name: string): void {
    this.find(name);
    const users = this.users(name);
    if (users.length === 0 && !this.#uses.has(name)) return;
    const by = users.length > 0 ? `[${users.join(', ')}]` : 'a container with it is being created or removed';
    throw new ShoalError('CONFLICT', `remove ${name}: volume is in use - ${by}`);
  }

  /** Returns true if the volume has mount options (`type`, `device`, `o`) and is currently mounted. */
  #isMounted(name: string): boolean {
    return Boolean(this.#byName.get(name)?.options) && this.folders.mountIn(name) !== undefined;
  }

  /** Removes the chosen volumes that no container uses, and returns their names and total size. */
  async prune(chosen: (record: VolumeRecord) => boolean): Promise<{ names: string[]; bytes: number }> {
    const removed: VolumeRecord[] = [];
    let bytes = 0;
    const unused = this.list((record) => chosen(record) && this.users(record.name).length === 0);
    for (const listed of inBatches(unused, PRUNED_AT_ONCE, () => 1)) {
      const before = readMounts();
      const batch = listed.filter((record) => this.#isPrunable(record, before));
      const sizes = await this.sizes(batch, before);
      const mounts = readMounts();
      await mapLimited([...batch.entries()], batch.length, async ([at, record]) => {
        if (!this.#isPrunable(record, mounts)) return;
        removed.push(record);
        bytes += Math.max(sizes[at] as number, 0);
        await this.#remove(record.name, mounts);
      });
      await yieldToEventLoop();
    }
    await Promise.all(removed.map((record) => this.#announceRemoval(record)));
    this.#modules.events.emit('volume', 'prune', '', { reclaimed: String(bytes) });
    return { names: removed.map(({ name }) => name), bytes };
  }

  #isPrunable({ name, options, aside }: VolumeRecord, mounts: MountEntry[]): boolean {
    if (aside !== undefined || this.claims.keeps(name)) return false;
    const isUnused = this.#byName.has(name) && this.users(name).length === 0 && !this.#uses.has(name);
    return isUnused && (options !== null || this.folders.mountIn(name, mounts) === undefined);
  }

  /** Returns the size of each volume's files; -1, as in Docker, if they may be on a network file system. */
  sizes(records: readonly VolumeRecord[], mounts = readMounts()): Promise<number[]> {
    const isLocal = localPathTest(mounts);
    return mapLimited(records, FILE_CALLS_MAX, async ({ name, options }) =>
      options || !isLocal(this.path(name)) ? -1 : await folderBytes(this.path(name)),
    );
  }

  /** Mounts the volumes among these mounts if necessary. The caller must call `release` later, also after a failure. */
  async use(mounts: readonly MountPoint[], holder: string): Promise<void> {
    for (const name of namesOf(mounts)) {
      const record = this.find(name);
      if (mounts.some((mount) => mount.name === name && mount.rw)) this.claims.requireWritable(name);
      const use = this.#hold(name, holder);
      if (record.options === null) await this.#openFolder(use, record);
      else await this.#mountOnce(use, name, record.options);
    }
  }

  /** Creates a missing data folder, unless tasks follow the volume's data: they would start empty. */
  async #openFolder(use: Use, record: VolumeRecord): Promise<void> {
    const { name } = record;
    const state = this.isAnonymous(record) ? null : await this.inspect(name);
    use.isStamped = state?.stamp !== undefined || this.claims.hasData(name);
    if (use.isStamped && (state?.content ?? 'missing') === 'missing')
      throw missingData(name, this.path(name));
    use.isOpen = true;
    await this.#modules.helpers.probe(`volume ${name}`, { path: this.path(name), create: true });
  }

  /** Runs `work` exclusively for this volume, so that two container creations do not fill it at the same time. */
  async inTurn<T>(name: string, work: () => Promise<T>): Promise<T> {
    return await this.#turns.run(name, () => {
      this.folders.undoFill(name);
      return work();
    });
  }

  /** See `VolumeFolders.fill`. A failed copy stays if a container or another machine could have written to the volume. */
  fill(name: string, copy: () => Promise<void>): Promise<void> {
    return this.folders.fill(name, copy, this.find(name).options === null && this.users(name).length === 0);
  }

  #undoFills(): void {
    const mounts = readMounts();
    for (const name of this.#byName.keys())
      try {
        this.folders.undoFill(name, mounts);
      } catch (err) {
        this.#modules.log.warn('cannot empty a half-filled volume, its next use tries again', {
          volume: name,
          err,
        });
      }
  }

  /** Returns the restricting mount flags of a mounted volume, such as `noexec`. */
  restrictions(name: string): string[] {
    return this.find(name).options ? restrictionsAt(this.folders.mountPoint(name)) : [];
  }

  /** Ends `holder`'s use and unmounts unused volumes. Never fails: a leftover mount is replaced at the next use. */
  async release(mounts: readonly MountPoint[], holder: string): Promise<void> {
    for (const name of namesOf(mounts)) {
      await this.#maybeNoteContent(name, holder);
      const use = this.#uses.get(name);
      if (!use?.holders.delete(holder) || use.holders.size > 0) continue;
      this.#uses.delete(name);
      if (!this.#isMounted(name)) continue;
      await this.#unmount(name).catch((err: unknown) =>
        this.#modules.log.warn('cannot unmount a volume', { volume: name, err }),
      );
    }
  }

  /** Inspects a stamped volume while it is still in use, so that it may be empty if the holder has emptied it. */
  async #maybeNoteContent(name: string, holder: string): Promise<void> {
    const use = this.#uses.get(name);
    if (!use?.isOpen || !use.holders.has(holder) || !(use.isStamped || this.claims.hasData(name))) return;
    await this.inspect(name).catch((err: unknown) =>
      this.#modules.log.warn('cannot inspect a volume', { volume: name, err }),
    );
  }

  /** Records the use of volumes by a container that kept running during a restart of the engine. */
  adopt(mounts: readonly MountPoint[], containerId: string): void {
    for (const name of namesOf(mounts)) {
      const use = this.#hold(name, containerId);
      use.isOpen = !this.get(name)?.options;
      // Check the mount: after a reboot it is gone, and another container may start before this one's exit is noticed.
      if (this.#isMounted(name)) use.mounted = Promise.resolve();
    }
  }

  #hold(name: string, holder: string): Use {
    const use = this.#uses.get(name) ?? { holders: new Set() };
    use.holders.add(holder);
    this.#uses.set(name, use);
    return use;
  }

  async #mountOnce(use: Use, name: string, options: Readonly<Record<string, string>>): Promise<void> {
    const { helpers } = this.#modules;
    use.mounted ??= helpers.run(`mount of volume ${name}`, 'mountVolume', {
      name,
      options,
      target: this.folders.mountPoint(name),
    });
    try {
      await use.mounted;
    } catch (error) {
      use.mounted = undefined;
      throw error;
    }
  }

  /** Uses the same job subject as `#mountOnce`, so that mounts and unmounts of a volume run in order. */
  #unmount(name: string): Promise<void> {
    return this.#modules.helpers.run(
      `mount of volume ${name}`,
      'unmountVolume',
      this.folders.mountPoint(name),
    );
  }

  #emit(action: string, name: string): void {
    this.#modules.events.emit('volume', action, name, { driver: 'local' });
  }
}

/** Returns the record of a new volume, with a random name if the request has none. */
export function newVolumeRecord(
  { name, labels, options }: VolumeRequest,
  { clock, random }: Pick<Modules, 'clock' | 'random'>,
): VolumeRecord {
  return {
    name: name || randomId(random),
    createdAt: timestamp(clock.wallMs()),
    labels: name ? (labels ?? null) : { ...labels, [ANONYMOUS]: '' },
    options: options && Object.keys(options).length > 0 ? options : null,
  };
}

function withoutEmptyOptions(record: VolumeRecord): VolumeRecord {
  return mountsNothing('local', record.options ?? {}) ? { ...record, options: null } : record;
}

/** Returns the restricting flags, such as `noexec`, of the mount that a path is on. */
export function restrictionsAt(path: string): string[] {
  return (mountOf(path)?.options ?? []).filter((word) => RESTRICTIONS.includes(word));
}

function missingData(name: string, path: string): ShoalError {
  const waysOut = `put the files back or mount their disk, or start empty after "shoal volume reset ${name}" or, if no service names it, "docker volume rm ${name}"`;
  return refused(`volume ${name}: its data is missing from ${path}: ${waysOut}`);
}

function namesOf(mounts: readonly MountPoint[]): string[] {
  return mounts.flatMap(({ name }) => name ?? []);
}

function checkName(name: string): void {
  if (/^[a-zA-Z0-9][a-zA-Z0-9_.-]+$/.test(name)) return;
  throw invalid(
    `create ${name}: "${name}" includes invalid characters for a local volume name, only "[a-zA-Z0-9][a-zA-Z0-9_.-]" are allowed. If you intended to pass a host directory, use absolute path`,
  );
}
