import { constants, lstatSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { setOpaque } from '#agent/core/image/tree/attributes.ts';
import { mkfifo, mknod } from '#agent/core/linux/sys.ts';

/** More `..` than any folder of a test is deep. */
const TO_TOP = '../'.repeat(20);

interface Planting {
  /** Where the file is created. */
  readonly path: string;
  readonly layer: string;
  /** A scratch folder outside the layer, with the file `ptmx`. */
  readonly outside: string;
}

/** Links to a path of the layer itself. A relative link stays in the layer, even if the host follows it. */
function linkInside(name: string): (planting: Planting) => void {
  return ({ path, layer }) => symlinkSync(relative(dirname(path), join(layer, name)) || '.', path);
}

const PLANTERS = {
  'absolute link': ({ path, outside }) => symlinkSync(outside, path),
  'relative link': ({ path, outside }) => symlinkSync(TO_TOP + outside.slice(1), path),
  'link to a file': ({ path, outside }) => symlinkSync(join(outside, 'ptmx'), path),
  'link to nothing': ({ path, outside }) => symlinkSync(join(outside, 'new'), path),
  'chain of links': ({ path, outside }) => {
    symlinkSync(outside, `${path}.next`);
    symlinkSync(`${relative(dirname(path), path)}.next`, path);
  },
  'loop of links': ({ path }) => symlinkSync(relative(dirname(path), path), path),
  'link to the root': linkInside(''),
  'link to dev': linkInside('dev'),
  'link to dev/null': linkInside('dev/null'),
  'link to proc': linkInside('proc'),
  'link to a read-only mount': linkInside('fixed/new'),
  file: ({ path }) => writeFileSync(path, 'of the image'),
  folder: ({ path }) => mkdirSync(path),
  'opaque folder': ({ path }) => {
    mkdirSync(path);
    setOpaque(path);
  },
  // The numbers of /dev/null.
  device: ({ path }) => mknod(path, constants.S_IFCHR | 0o666, 1, 3),
  pipe: ({ path }) => mkfifo(path, 0o666),
  whiteout: ({ path }) => mknod(path, constants.S_IFCHR, 0, 0),
} satisfies Record<string, (planting: Planting) => void>;

export type PlantedKind = keyof typeof PLANTERS;
export const PLANTED_KINDS = Object.keys(PLANTERS) as PlantedKind[];

/** A file of a layer, by its path below the root. */
export type Planted = readonly [name: string, kind: PlantedKind];

/**
 * Creates a layer with these files, except those whose place is taken. It also has the path of `outside`, so that links to
 * it can be resolved inside a container, too.
 */
export function plantLayer(layer: string, files: readonly Planted[], outside: string): string {
  mkdirSync(join(layer, outside), { recursive: true });
  for (const [name, kind] of files) {
    const parts = name.split('/');
    const isFree = parts.every((_, at) => {
      const stats = lstatSync(join(layer, ...parts.slice(0, at + 1)), { throwIfNoEntry: false });
      return stats === undefined || (stats.isDirectory() && at < parts.length - 1);
    });
    if (!isFree) continue;
    const path = join(layer, name);
    mkdirSync(dirname(path), { recursive: true });
    PLANTERS[kind]({ path, layer, outside });
  }
  return layer;
}
