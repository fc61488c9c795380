import type { Clock } from '#proto/base/clock.ts';
import { ShoalError } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import { findPluginFile, pluginNames } from './discovery.ts';
import { Deadline, PATIENCE } from './plugin-client.ts';
import { VolumePlugin } from './volume-plugin.ts';

interface Modules {
  readonly clock: Clock;
  readonly log: Log;
  /** Aborts when the engine stops. */
  readonly stopping: AbortSignal;
}

/** `docker info` waits this long for the handshake of a new plugin. */
const HANDSHAKE_WAIT_MS = 1_000;

/** The plugins of this machine. They may start and end at any time, so every request looks at their files again. */
export class PluginSet {
  readonly #folders: readonly string[];
  readonly #modules: Modules;
  readonly #byName = new Map<string, VolumePlugin>();
  /** For each handshake that `scan` has begun, a promise that resolves at its end or after HANDSHAKE_WAIT_MS. */
  readonly #handshakes = new Map<string, Promise<void>>();
  readonly #listeners = new Set<() => void>();

  constructor(opts: { readonly folders: readonly string[] }, modules: Modules) {
    this.#folders = opts.folders;
    this.#modules = modules;
  }

  /** Returns the plugin of a stored volume, whether or not it runs. */
  get(name: string): VolumePlugin {
    const { clock, stopping } = this.#modules;
    const findFile = (): ReturnType<typeof findPluginFile> => findPluginFile(this.#folders, name);
    const onActivated = (): void => {
      for (const listener of this.#listeners) listener();
    };
    return this.#byName.getOrInsertComputed(
      name,
      () => new VolumePlugin({ name }, { clock, stopping, findFile, onActivated }),
    );
  }

  /** Throws NOT_FOUND if the plugin has no file. */
  find(name: string): VolumePlugin {
    if (findPluginFile(this.#folders, name) !== undefined) return this.get(name);
    const remedy = `start it so that it has a socket or spec file in ${this.#folders.join(' or ')}`;
    throw new ShoalError(
      'NOT_FOUND',
      `error looking up volume plugin ${name}: plugin "${name}" not found${this.#folders.length > 0 ? `: ${remedy}` : ''}`,
    );
  }

  /** Returns the plugins that have a file now, of any kind. */
  present(): VolumePlugin[] {
    return pluginNames(this.#folders).map((name) => this.get(name));
  }

  /** Returns the names of the volume plugins that have a file and have answered a handshake. */
  names(): string[] {
    return this.present().flatMap(({ name, isVolumeDriver }) => (isVolumeDriver ? [name] : []));
  }

  /** Makes the handshake with new plugins, and waits briefly for their answers. Never fails. */
  async scan(): Promise<void> {
    await Promise.all(this.present().map((one) => this.#handshakes.get(one.name) ?? this.#activate(one)));
  }

  /** Calls `listener` when `names` may have gained a plugin. Returns the function that ends the calls. */
  onActivated(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  #activate(plugin: VolumePlugin): Promise<void> {
    const { clock, log } = this.#modules;
    const { promise, resolve } = Promise.withResolvers<void>();
    const cancel = clock.timer(HANDSHAKE_WAIT_MS, resolve);
    this.#handshakes.set(plugin.name, promise);
    const deadline = new Deadline(PATIENCE.query, clock);
    void plugin
      .activate(deadline)
      .catch((err: unknown) => log.debug('cannot activate a plugin', { plugin: plugin.name, err }))
      .finally(() => {
        this.#handshakes.delete(plugin.name);
        deadline[Symbol.dispose]();
        cancel();
        resolve();
      });
    return promise;
  }
}
