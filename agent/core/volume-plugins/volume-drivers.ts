import type { Clock } from '#proto/base/clock.ts';
import { codeOf, invalid, messageOf, ShoalError } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import { KeyedMutex } from '#proto/base/mutex.ts';
import type { Random } from '#proto/base/random.ts';
import type { MountPoint } from '../containers/record.ts';
import type { EventBus } from '../events.ts';
import type { FileHelpers } from '../files/helpers/file-helpers.ts';
import { isPluginMount } from '../files/mount-config.ts';
import {
  type LocalVolumes,
  newVolumeRecord,
  restrictionsAt,
  type VolumeRecord,
  type VolumeRequest,
} from '../files/volumes.ts';
import type { JsonTable } from '../state.ts';
import { Deadline, PATIENCE } from './plugin-client.ts';
import { PluginMounts } from './plugin-mounts.ts';
import { PluginRecords } from './plugin-records.ts';
import { PluginSet } from './plugin-set.ts';
import { PluginVolumes, type VolumeInfo, type VolumeList } from './plugin-volumes.ts';

interface Modules {
  readonly local: LocalVolumes;
  /** The table for the volumes of plugins. */
  readonly table: JsonTable<unknown>;
  readonly events: Pick<EventBus, 'emit'>;
  readonly helpers: Pick<FileHelpers, 'probe'>;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
}

const NAME_CHARS_MAX = 255;

/** The volumes of all drivers: `local` and plugins. A name belongs to one driver. */
export class VolumeDrivers implements AsyncDisposable {
  readonly plugins: PluginSet;
  readonly #modules: Modules;
  readonly #records: PluginRecords;
  readonly #mounts: PluginMounts;
  readonly #ofPlugins: PluginVolumes;
  readonly #locks = new KeyedMutex();
  readonly #stopping = new AbortController();

  constructor({ pluginFolders }: { readonly pluginFolders: readonly string[] }, modules: Modules) {
    const { signal: stopping } = this.#stopping;
    const usedBy = (name: string): readonly string[] => modules.local.users(name);
    this.#modules = modules;
    this.#records = new PluginRecords(modules.table);
    this.plugins = new PluginSet({ folders: pluginFolders }, { ...modules, stopping });
    const shared = { ...modules, records: this.#records, plugins: this.plugins };
    this.#mounts = new PluginMounts({ ...shared, locks: this.#locks, stopping });
    this.#ofPlugins = new PluginVolumes({ ...shared, mounts: this.#mounts, usedBy });
  }

  /**
   * Returns the driver that has a volume; undefined if none has. For a name that is not stored, asks all plugins, and
   * throws UNAVAILABLE if one fails: a new local volume would hide its data.
   */
  async driverOf(name: string): Promise<string | undefined> {
    return this.#storedDriver(name) ?? (await this.#ofPlugins.findDriver(name));
  }

  /** Returns the volume of that name and creates it if it does not exist. Throws CONFLICT if another driver has it. */
  async create(request: VolumeRequest): Promise<VolumeInfo> {
    const { name = '' } = request;
    using deadline = new Deadline(PATIENCE.change, this.#modules.clock);
    const create = (): Promise<VolumeInfo> => this.#create(request, deadline);
    return await (name === '' ? create() : this.#locks.run(name, create));
  }

  async #create(request: VolumeRequest, deadline: Deadline): Promise<VolumeInfo> {
    const { name = '' } = request;
    const driver = request.driver || (name && (await this.driverOf(name))) || 'local';
    const stored = this.#storedDriver(name);
    if (stored !== undefined && stored !== driver) throw nameTaken(name, stored);
    if (driver === 'local') return this.localInfo(this.#modules.local.create(request));
    const record = newVolumeRecord(request, this.#modules);
    if (record.name.length > NAME_CHARS_MAX || /[/\p{Cc}]|^\.\.?$/u.test(record.name))
      throw invalid(
        `create ${JSON.stringify(name)}: expected a name of at most ${NAME_CHARS_MAX} characters that is not a path`,
      );
    // Only a request that names the driver creates a stored volume again that its plugin has lost.
    const isLookup = stored !== undefined && !request.driver;
    return await withSubject(
      `create ${record.name}`,
      isLookup ? this.#ofPlugins.inspect(driver, name) : this.#ofPlugins.create(driver, record, deadline),
    );
  }

  /** Throws NOT_FOUND `get X: no such volume`. */
  async inspect(name: string): Promise<VolumeInfo> {
    const driver = await this.#knownDriver(name);
    if (driver === 'local') return this.localInfo(this.#modules.local.find(name));
    return await withSubject(`get ${name}`, this.#ofPlugins.inspect(driver, name));
  }

  /** Leaves out the volumes of plugins whose name a local volume has. */
  async list(): Promise<VolumeList> {
    const { local } = this.#modules;
    const { volumes, warnings } = await this.#ofPlugins.list();
    const all = [
      ...local.list().map((record) => this.localInfo(record)),
      ...volumes.filter(({ name }) => !local.has(name)),
    ];
    return { volumes: all.sort((a, b) => a.name.localeCompare(b.name)), warnings };
  }

  /** Throws CONFLICT if a container uses the volume. `force`: see `PluginVolumes.remove`; a missing volume is no error. */
  async remove(name: string, force = false): Promise<void> {
    using deadline = new Deadline(PATIENCE.change, this.#modules.clock);
    const driver = await this.#knownDriver(name);
    if (driver === 'local') return await this.#modules.local.remove(name, force);
    const remove = (): Promise<void> => this.#ofPlugins.remove(driver, name, force, deadline);
    await withSubject(`remove ${name}`, this.#locks.run(name, remove));
  }

  /** Whether a volume of a plugin with this name was created or used on this node. */
  isInPlugin(name: string): boolean {
    return this.#records.get(name) !== undefined;
  }

  localInfo(record: VolumeRecord): VolumeInfo {
    return { ...record, driver: 'local', scope: 'local', mountpoint: this.#modules.local.path(record.name) };
  }

  /**
   * Mounts the volumes among these mounts, and returns all mounts with the sources that plugins gave. The caller must call
   * `release` later, also after a failure.
   */
  async use(mounts: readonly MountPoint[], holder: string): Promise<MountPoint[]> {
    const paths = new Map<string | undefined, string>();
    await this.#modules.local.use(withoutPlugins(mounts), holder);
    for (const name of namesInPlugins(mounts)) paths.set(name, await this.#mount(name, holder));
    return mounts.map((mount) => ({ ...mount, source: paths.get(mount.name) ?? mount.source }));
  }

  async #mount(name: string, holder: string): Promise<string> {
    const path = await withSubject(`error while mounting volume ${name}`, this.#mounts.use(name, holder));
    if ((await this.#modules.helpers.probe(`volume ${name}`, { path })) !== 'missing') return path;
    throw new ShoalError(
      'INTERNAL',
      `error while mounting volume ${name}: its plugin responded with ${path}, which does not exist: run the plugin so that the daemon sees its mounts`,
    );
  }

  /** Ends `holder`'s use and unmounts unused volumes. Never fails. */
  async release(mounts: readonly MountPoint[], holder: string): Promise<void> {
    await this.#modules.local.release(withoutPlugins(mounts), holder);
    await Promise.all(namesInPlugins(mounts).map((name) => this.#mounts.release(name, holder)));
  }

  /** Records the use of volumes by a container that kept running during a restart of the engine. */
  adopt(mounts: readonly MountPoint[], containerId: string): void {
    this.#modules.local.adopt(withoutPlugins(mounts), containerId);
    for (const name of namesInPlugins(mounts)) this.#mounts.adopt(name, containerId);
  }

  /** Call this once all containers are adopted. Until then, nothing waits for a plugin. */
  resume(): void {
    this.#mounts.resume();
  }

  /** Returns the restricting mount flags of a mounted volume, such as `noexec`. */
  restrictions(name: string): string[] {
    const path = this.#mounts.path(name);
    return path === undefined ? this.#modules.local.restrictions(name) : restrictionsAt(path);
  }

  /** Ends all calls to plugins. The next engine completes the unmounts. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopping.abort();
    await this.#locks.idle();
  }

  /** Clients look a volume up before they create it with a driver, so a plugin that fails counts as one without it. */
  async #knownDriver(name: string): Promise<string> {
    return (await this.driverOf(name).catch(() => undefined)) ?? 'local';
  }

  #storedDriver(name: string): string | undefined {
    return this.#records.get(name)?.driver ?? (this.#modules.local.has(name) ? 'local' : undefined);
  }
}

function withoutPlugins(mounts: readonly MountPoint[]): MountPoint[] {
  return mounts.filter((mount) => !isPluginMount(mount));
}

function namesInPlugins(mounts: readonly MountPoint[]): string[] {
  return [...new Set(mounts.filter(isPluginMount).flatMap(({ name }) => name ?? []))];
}

function nameTaken(name: string, driver: string): ShoalError {
  return new ShoalError(
    'CONFLICT',
    `create ${name}: driver '${driver}' already has volume '${name}': volume name must be unique`,
  );
}

/** Puts `subject` before the message of a failure. */
async function withSubject<T>(subject: string, work: Promise<T>): Promise<T> {
  try {
    return await work;
  } catch (cause) {
    throw new ShoalError(codeOf(cause), `${subject}: ${messageOf(cause)}`, { cause });
  }
}
