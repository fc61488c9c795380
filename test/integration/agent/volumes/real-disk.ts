import { join } from 'node:path';
import { ContainerSet } from '#agent/core/containers/container-set.ts';
import { EventBus } from '#agent/core/events.ts';
import { FileHelpers } from '#agent/core/files/helpers/file-helpers.ts';
import { VolumeClaims } from '#agent/core/files/volume-claims.ts';
import { LocalVolumes } from '#agent/core/files/volumes.ts';
import type { JsonTable } from '#agent/core/state.ts';
import { EngineDisk } from '#agent/volumes/engine-disk.ts';
import { systemClock as clock } from '#proto/base/clock.ts';
import { nullLog } from '#proto/base/log.ts';
import { systemRandom as random } from '#proto/base/random.ts';

/** Stands for the engine's database, whose writes are durable at once. */
export class Tables {
  readonly volumes = tableInMemory();
  readonly facts = tableInMemory();
}

/** The volumes of an engine without containers, in real folders below `root`. */
export class RealDisk implements Disposable {
  readonly volumes: LocalVolumes;
  readonly disk: EngineDisk;
  readonly #helpers = new FileHelpers({}, { clock });

  constructor(root: string, tables = new Tables()) {
    const shared = { clock, random, events: new EventBus({ clock }), helpers: this.#helpers };
    const claims = new VolumeClaims(tables.facts);
    const modules = { ...shared, claims, table: tables.volumes, log: nullLog, usedBy: () => [] };
    this.volumes = new LocalVolumes({ folder: join(root, 'volumes') }, modules);
    const volumeDrivers = {
      isInPlugin: () => false,
      driverOf: async () => undefined,
      create: () => Promise.reject(new Error('there are no plugins')),
    };
    this.disk = new EngineDisk({
      ...shared,
      volumes: this.volumes,
      containers: new ContainerSet(),
      volumeDrivers,
    });
  }

  [Symbol.dispose](): void {
    this.#helpers[Symbol.dispose]();
  }
}

function tableInMemory(): JsonTable<unknown> {
  const rows = new Map<string, unknown>();
  return {
    put: (id, value) => void rows.set(id, value),
    get: (id) => rows.get(id),
    all: () => [...rows.values()],
    delete: (id) => void rows.delete(id),
  };
}
