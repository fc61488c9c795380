import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { messageOf } from '#proto/base/errors.ts';
import { entryNames } from '../linux/files/maybe-read.ts';
import { type CdiEdits, type CdiSpec, parseCdiSpec } from './spec-file.ts';

/** The file of eight large GPUs has about 50 kB. */
const FILE_BYTES_MAX = 1024 * 1024;

export interface CdiDevice {
  readonly edits: CdiEdits;
  readonly spec: CdiSpec;
}

/** The devices that the machine's files describe. */
export interface CdiDevices {
  readonly folders: readonly string[];
  /** By name, such as `nvidia.com/gpu=0`. */
  readonly devices: ReadonlyMap<string, CdiDevice>;
  /** Why files or devices are left out. */
  readonly problems: readonly string[];
}

/** Reads the files anew for each call, because drivers write them at any time. Only changed ones are parsed again. */
export class CdiRegistry {
  readonly #folders: readonly string[];
  readonly #parsed = new Map<string, { readonly text: string; readonly spec: CdiSpec }>();

  constructor(folders: readonly string[]) {
    this.#folders = folders;
  }

  /** A device of a later folder replaces one of the same name. */
  read(): CdiDevices {
    const problems: string[] = [];
    const devices = new Map(this.#folders.flatMap((folder) => this.#devicesIn(folder, problems)));
    return { folders: this.#folders, devices, problems };
  }

  #devicesIn(folder: string, problems: string[]): [string, CdiDevice][] {
    const found = this.#specsIn(folder, problems).flatMap(({ path, spec }) =>
      spec.devices.map(({ name, containerEdits: edits = {} }) => ({
        name: `${spec.kind}=${name}`,
        ...{ path, edits, spec },
      })),
    );
    return [...Map.groupBy(found, ({ name }) => name)].flatMap(([name, [first, second]]) => {
      if (second === undefined) return first === undefined ? [] : [[name, first]];
      problems.push(`conflicting device ${name}: both ${first?.path} and ${second.path} describe it`);
      return [];
    });
  }

  #specsIn(folder: string, problems: string[]): { path: string; spec: CdiSpec }[] {
    const names = entryNames(folder).filter((name) => /\.(json|yaml)$/.test(name));
    return names.sort().flatMap((name) => {
      const path = join(folder, name);
      try {
        return [{ path, spec: this.#specAt(path) }];
      } catch (error) {
        problems.push(`cannot use the spec file ${path}: ${messageOf(error).split('\n', 1)[0]}`);
        return [];
      }
    });
  }

  #specAt(path: string): CdiSpec {
    const stats = statSync(path);
    if (!stats.isFile() || stats.size > FILE_BYTES_MAX) throw new Error('expected a file of at most 1 MiB');
    const text = readFileSync(path, 'utf8');
    const known = this.#parsed.get(path);
    if (known?.text === text) return known.spec;
    const spec = parseCdiSpec(text);
    this.#parsed.set(path, { text, spec });
    return spec;
  }
}
