import { ShoalError } from '#proto/base/errors.ts';
import type { VolumeRecord } from '../files/volumes.ts';
import type { JsonTable } from '../state.ts';
import type { VolumeScope } from './volume-plugin.ts';

/** A call of Mount that no Unmount has undone yet. */
export interface PluginMount {
  /** The `ID` in both calls. */
  readonly id: string;
  /** The container or file operation that it was made for. */
  readonly holder: string;
  /** The plugin's answer. Absent if it is unknown whether the plugin counts this mount: a call has had no answer. */
  readonly path?: string;
}

/** A volume of a plugin that was created or used on this node. `options` are those of the plugin. */
export interface PluginVolumeRecord extends VolumeRecord {
  readonly driver: string;
  readonly scope: VolumeScope;
  readonly mounts: readonly PluginMount[];
}

/** The stored volumes of plugins. Their table is not that of local volumes, which older releases take for folders. */
export class PluginRecords {
  readonly #table: JsonTable<unknown>;
  readonly #byName: Map<string, PluginVolumeRecord>;

  constructor(table: JsonTable<unknown>) {
    this.#table = table;
    this.#byName = new Map((table.all() as PluginVolumeRecord[]).map((record) => [record.name, record]));
  }

  all(): PluginVolumeRecord[] {
    return [...this.#byName.values()];
  }

  get(name: string): PluginVolumeRecord | undefined {
    return this.#byName.get(name);
  }

  find(name: string): PluginVolumeRecord {
    const record = this.get(name);
    if (record === undefined) throw new ShoalError('NOT_FOUND', `get ${name}: no such volume`);
    return record;
  }

  put(record: PluginVolumeRecord): void {
    this.#table.put(record.name, record);
    this.#byName.set(record.name, record);
  }

  delete(name: string): void {
    this.#table.delete(name);
    this.#byName.delete(name);
  }
}
