import type { Clock } from '#proto/base/clock.ts';
import type { Log } from '#proto/base/log.ts';
import type { KeyedMutex } from '#proto/base/mutex.ts';
import type { Random } from '#proto/base/random.ts';
import { unlessLate } from '#proto/base/wake.ts';
import { randomId } from '../names.ts';
import { Deadline, PATIENCE, PluginRefusal } from './plugin-client.ts';
import type { PluginMount, PluginRecords } from './plugin-records.ts';
import type { PluginSet } from './plugin-set.ts';
import { orRefusal } from './volume-plugin.ts';

interface Modules {
  readonly records: PluginRecords;
  readonly plugins: Pick<PluginSet, 'get'>;
  /** Orders the changes of each volume. */
  readonly locks: KeyedMutex;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  /** Aborts when the engine stops. */
  readonly stopping: AbortSignal;
}

/** The end of a container waits this long for Unmount, so that its successor on another node finds the volume detached. */
const UNMOUNT_WAIT_MS = 10_000;
const RETRY_MS = 30_000;

/**
 * Mounts volumes of plugins, once for each holder, and pairs every Mount with an Unmount of the same id. Each mount is
 * stored before the call, so the pairs are also complete if the daemon or the plugin is killed in between.
 */
export class PluginMounts {
  readonly #modules: Modules;
  /** Ids of the mounts that are in use. All other stored mounts await their Unmount. */
  readonly #inUse = new Set<string>();
  /** Volumes whose Unmount is being retried. */
  readonly #retrying = new Set<string>();
  #isRecovering = true;

  constructor(modules: Modules) {
    this.#modules = modules;
  }

  /** Returns the folder of a volume that is in use; undefined for any other. */
  path(name: string): string | undefined {
    return this.#mountsOf(name).findLast(({ id }) => this.#inUse.has(id))?.path;
  }

  /** Mounts a volume and returns its folder. The caller must call `release` later, also after a failure. */
  async use(name: string, holder: string): Promise<string> {
    const { records, plugins, locks, clock, random } = this.#modules;
    using deadline = new Deadline(PATIENCE.change, clock);
    return await locks.run(name, async () => {
      const plugin = plugins.get(records.find(name).driver);
      await plugin.activate(deadline);
      await this.unmountUnused(name, deadline);
      const id = randomId(random);
      this.#store(name, id, { id, holder });
      const path = await orRefusal(plugin.mount(name, id, deadline));
      this.#store(name, id, path instanceof PluginRefusal ? undefined : { id, holder, path });
      if (path instanceof PluginRefusal) throw path;
      this.#inUse.add(id);
      return path;
    });
  }

  /** Ends `holder`'s use. Never fails: if the plugin does not answer, Unmount is repeated in the background. */
  async release(name: string, holder: string): Promise<void> {
    const own = this.#mountsOf(name).filter((mount) => mount.holder === holder);
    for (const { id } of own) this.#inUse.delete(id);
    if (own.length === 0 || this.#isRecovering) return;
    await unlessLate(this.#unmountOrRetry(name), UNMOUNT_WAIT_MS, this.#modules.clock);
  }

  /** Records the use of a volume by a container that kept running during a restart of the engine. */
  adopt(name: string, containerId: string): void {
    const mount = this.#mountsOf(name).findLast(({ holder }) => holder === containerId);
    if (mount !== undefined) this.#inUse.add(mount.id);
  }

  /** Ends the recovery, and undoes the mounts that no container has adopted. Does not wait for plugins. */
  resume(): void {
    this.#isRecovering = false;
    for (const { name, mounts } of this.#modules.records.all())
      if (mounts.length > 0) void this.#unmountOrRetry(name);
  }

  /**
   * Undoes the mounts that are not in use; the caller holds the volume's lock. An uncertain mount waits until the volume
   * has no user: many plugins only count calls, and one Unmount too many would detach the volume from a running container.
   */
  async unmountUnused(name: string, deadline: Deadline): Promise<void> {
    const { records, plugins, log } = this.#modules;
    const isUsed = this.path(name) !== undefined;
    for (const { id, holder, path } of this.#mountsOf(name)) {
      if (this.#inUse.has(id) || (isUsed && path === undefined)) continue;
      const plugin = plugins.get(records.find(name).driver);
      this.#store(name, id, { id, holder });
      const err = await orRefusal(plugin.unmount(name, id, deadline));
      if (err instanceof PluginRefusal)
        log.warn('a plugin refused to unmount a volume', { volume: name, err });
      this.#store(name, id, undefined);
    }
  }

  async #unmountOrRetry(name: string): Promise<void> {
    const { locks, clock, log, stopping } = this.#modules;
    using deadline = new Deadline(PATIENCE.change, clock);
    try {
      if (!stopping.aborted) await locks.run(name, () => this.unmountUnused(name, deadline));
    } catch (err) {
      if (stopping.aborted || this.#retrying.has(name)) return;
      log.warn('cannot unmount a volume of a plugin, retrying', { volume: name, err });
      void this.#retry(name);
    }
  }

  async #retry(name: string): Promise<void> {
    const { clock, stopping } = this.#modules;
    const isDue = (): boolean => this.#mountsOf(name).some(({ id }) => !this.#inUse.has(id));
    this.#retrying.add(name);
    while (!stopping.aborted && isDue()) {
      await clock.sleep(RETRY_MS, stopping).catch(() => undefined);
      await this.#unmountOrRetry(name);
    }
    this.#retrying.delete(name);
  }

  #mountsOf(name: string): readonly PluginMount[] {
    return this.#modules.records.get(name)?.mounts ?? [];
  }

  /** Replaces or deletes the stored mount with this id. */
  #store(name: string, id: string, mount: PluginMount | undefined): void {
    const { records } = this.#modules;
    const record = records.find(name);
    const others = record.mounts.filter((other) => other.id !== id);
    records.put({ ...record, mounts: mount ? [...others, mount] : others });
  }
}
