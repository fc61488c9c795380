import type { Clock } from '#proto/base/clock.ts';
import { messageOf, ShoalError } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import { ZERO_TIME } from '../containers/record.ts';
import type { EventBus } from '../events.ts';
import type { VolumeRecord } from '../files/volumes.ts';
import { Deadline, PATIENCE, PluginRefusal } from './plugin-client.ts';
import type { PluginMounts } from './plugin-mounts.ts';
import type { PluginRecords, PluginVolumeRecord } from './plugin-records.ts';
import type { PluginSet } from './plugin-set.ts';
import type { VolumeDetails, VolumePlugin, VolumeScope } from './volume-plugin.ts';

/** A volume of any driver, as the API shows it. */
export interface VolumeInfo extends VolumeRecord {
  readonly driver: string;
  readonly scope: VolumeScope;
  /** Empty if a plugin does not tell it, as is usual for a volume that is not mounted. */
  readonly mountpoint: string;
  readonly status?: VolumeDetails['status'];
}

export interface VolumeList {
  readonly volumes: VolumeInfo[];
  /** The failures of plugins. */
  readonly warnings: string[];
}

interface Modules {
  readonly records: PluginRecords;
  readonly plugins: PluginSet;
  readonly mounts: Pick<PluginMounts, 'path' | 'unmountUnused'>;
  readonly events: Pick<EventBus, 'emit'>;
  readonly clock: Clock;
  readonly log: Log;
  /** Returns the ids of the containers that use the volume. */
  readonly usedBy: (name: string) => readonly string[];
}

/** Creates, finds and removes the volumes of plugins. Callers of methods that change a volume hold its lock. */
export class PluginVolumes {
  readonly #modules: Modules;

  constructor(modules: Modules) {
    this.#modules = modules;
  }

  /** Creates a volume, unless the plugin has it already, for example from another node. */
  async create(driver: string, wanted: VolumeRecord, deadline: Deadline): Promise<VolumeInfo> {
    const { records, plugins, events } = this.#modules;
    const { name } = wanted;
    const stored = records.get(name);
    const plugin = stored ? plugins.get(driver) : plugins.find(driver);
    const found = await plugin.get(name, deadline);
    const isNew = found instanceof PluginRefusal;
    if (isNew) await plugin.create(name, wanted.options ?? stored?.options ?? null, deadline);
    if (!stored) records.put({ ...wanted, driver, scope: plugin.scope, mounts: [] });
    if (isNew) events.emit('volume', 'create', name, { driver });
    return this.#infoOf(plugin, isNew ? { name } : found);
  }

  /** Asks all plugins for a volume that is not stored, and returns the first that has it. Throws UNAVAILABLE if one that fails may have it. */
  async findDriver(name: string): Promise<string | undefined> {
    const { plugins, clock } = this.#modules;
    using deadline = new Deadline(PATIENCE.survey, clock);
    let failure: ShoalError | undefined;
    const answers = plugins.present().map(async (plugin) => {
      try {
        return (await plugin.get(name, deadline)) instanceof PluginRefusal ? undefined : plugin.name;
      } catch (cause) {
        if (plugin.isVolumeDriver !== false)
          failure ??= new ShoalError(
            'UNAVAILABLE',
            `cannot tell whether plugin ${plugin.name} has volume ${name}: ${messageOf(cause)}. Repair the plugin or delete its file, or run "docker volume create --driver local ${name}" on the node`,
            { cause },
          );
        return undefined;
      }
    });
    for (const answer of answers) if ((await answer) !== undefined) return await answer;
    if (failure !== undefined) throw failure;
    return undefined;
  }

  /** Throws NOT_FOUND if the plugin does not have the volume any more. */
  async inspect(driver: string, name: string): Promise<VolumeInfo> {
    const { plugins, clock } = this.#modules;
    const plugin = plugins.get(driver);
    using deadline = new Deadline(PATIENCE.query, clock);
    const found = await plugin.get(name, deadline);
    if (found instanceof PluginRefusal) throw lostVolume(name, found);
    const mountpoint = found.mountpoint ?? (await plugin.path(name, deadline));
    return this.#infoOf(plugin, { ...found, mountpoint });
  }

  /** Returns the volumes that plugins list, and the stored volumes of the plugins that fail. */
  async list(): Promise<VolumeList> {
    const { records, plugins } = this.#modules;
    const all = new Set([...plugins.present(), ...records.all().map(({ driver }) => plugins.get(driver))]);
    const lists = await Promise.all([...all].map((plugin) => this.#listOf(plugin)));
    return {
      volumes: lists.flatMap(({ volumes }) => volumes),
      warnings: lists.flatMap(({ warnings }) => warnings),
    };
  }

  async #listOf(plugin: VolumePlugin): Promise<VolumeList> {
    const { records, clock } = this.#modules;
    try {
      using deadline = new Deadline(PATIENCE.survey, clock);
      const listed = await plugin.list(deadline);
      const own = listed.filter(({ name }) => (records.get(name)?.driver ?? plugin.name) === plugin.name);
      return { volumes: own.map((details) => this.#infoOf(plugin, details)), warnings: [] };
    } catch (error) {
      const stored = records.all().filter(({ driver }) => driver === plugin.name);
      return {
        volumes: stored.map(({ name }) => this.#infoOf(plugin, { name })),
        warnings: plugin.isVolumeDriver === false ? [] : [`list ${plugin.name}: ${messageOf(error)}`],
      };
    }
  }

  /** Removes a volume with its data. With `force`, this node forgets the volume even if the plugin fails. */
  async remove(driver: string, name: string, force: boolean, deadline: Deadline): Promise<void> {
    const { records, plugins, mounts, events } = this.#modules;
    this.#requireUnused(name);
    try {
      await mounts.unmountUnused(name, deadline);
      const found = await plugins.get(driver).get(name, deadline);
      if (!(found instanceof PluginRefusal)) await plugins.get(driver).remove(name, deadline);
      else if (!force) throw lostVolume(name, found);
    } catch (cause) {
      if (!force) throw cause;
      records.delete(name);
      const message = `${messageOf(cause)}. This node has forgotten the volume, but the plugin may still have its data`;
      throw new ShoalError('INTERNAL', message, { cause });
    }
    records.delete(name);
    events.emit('volume', 'destroy', name, { driver });
  }

  #requireUnused(name: string): void {
    const users = this.#modules.usedBy(name);
    if (users.length === 0 && this.#modules.mounts.path(name) === undefined) return;
    const by = users.length > 0 ? `[${users.join(', ')}]` : 'a container with it is being created or removed';
    throw new ShoalError('CONFLICT', `volume is in use - ${by}`);
  }

  #infoOf(plugin: VolumePlugin, { name, mountpoint, createdAt, status }: VolumeDetails): VolumeInfo {
    const stored: Partial<PluginVolumeRecord> = this.#modules.records.get(name) ?? {};
    return {
      name,
      driver: plugin.name,
      scope: plugin.isVolumeDriver ? plugin.scope : (stored.scope ?? 'local'),
      createdAt: createdAt ?? stored.createdAt ?? ZERO_TIME,
      labels: stored.labels ?? null,
      options: stored.options ?? null,
      mountpoint: mountpoint ?? this.#modules.mounts.path(name) ?? '',
      status,
    };
  }
}

function lostVolume(name: string, refusal: PluginRefusal): ShoalError {
  return new ShoalError(
    'NOT_FOUND',
    `no such volume (${refusal.message}). If it is gone for good, "docker volume rm --force ${name}" frees its name on this node`,
  );
}
