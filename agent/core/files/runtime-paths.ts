import { closeSync, mkdirSync, openSync, readlinkSync, symlinkSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { refused } from '#proto/base/errors.ts';
import { nameOf, pathOf } from '#proto/image/tar-entry.ts';
import { copyAttributes, isOpaque, lstatIfExists } from '../image/tree/attributes.ts';
import { Handle } from '../linux/files/handle.ts';

/*
 * The paths that the runtime needs in every root file system. They come from layers around the image. Otherwise the runtime
 * would create them in the writable layer, where `docker diff` would list them.
 */

/** A path below the root. In a list, folders come before their content. */
export interface RuntimePath {
  readonly name: string;
  readonly kind: 'folder' | 'file' | 'mounts-link';
  /** Mode of a file. Default: 0644. */
  readonly mode?: number;
}

const KERNEL_FOLDERS = ['dev', 'proc', 'sys'];
const MOUNTS = '/proc/mounts';
/** The targets of /etc/mtab in the images of distributions. */
const TO_MOUNTS = /^(\.\.)?\/proc\/(self\/)?mounts$/;

/** The paths of an instruction of BuildKit. */
export const SANDBOX_PATHS: readonly RuntimePath[] = [
  ...[...KERNEL_FOLDERS, 'etc'].map((name) => ({ name, kind: 'folder' as const })),
  { name: 'etc/hosts', kind: 'file' },
  { name: 'etc/resolv.conf', kind: 'file' },
];

/** The paths of a container, and of an instruction of the classic builder. */
export const CONTAINER_PATHS: readonly RuntimePath[] = [
  ...SANDBOX_PATHS,
  { name: 'etc/hostname', kind: 'file' },
  { name: 'etc/mtab', kind: 'mounts-link' },
  // Programs test for this file to detect that they run in a container.
  { name: '.dockerenv', kind: 'file', mode: 0o755 },
];

/** Gives images the runtime's paths, whatever they have there themselves. */
export class RuntimeLayers {
  readonly #lowest: string;
  readonly #paths: readonly RuntimePath[];

  /** Creates the folder `lowest`: the layer below all images, with the paths for those that lack them. */
  constructor(lowest: string, paths: readonly RuntimePath[]) {
    this.#lowest = lowest;
    this.#paths = paths;
    for (const path of paths) ensure(lowest, path);
  }

  /**
   * Returns the layers of an image with those of the runtime, top first. If the image has deleted one of the paths, or has
   * another kind of file there, creates the folder `init` as a layer above it, like Docker's init layer.
   */
  around(image: readonly string[], init: string): string[] {
    const layers = [...image, this.#lowest];
    const inFolders = new Map([['.', layers.map(nameOf)]]);
    const wrong = this.#paths.filter((path) => {
      const found = merged(inFolders.get(dirname(path.name)) ?? [], basename(path.name));
      if (found[0] === undefined || !isOfKind(found[0], path)) return true;
      inFolders.set(path.name, found);
      return false;
    });
    if (wrong.length === 0) return layers;
    for (const path of wrong) ensure(init, path);
    // A folder has the owner and mode of its topmost layer.
    for (const folder of new Set(wrong.map(({ name }) => dirname(name)))) {
      const [below] = inFolders.get(folder) ?? [];
      if (below !== undefined) copyAttributes(below, nameOf(join(init, folder)));
    }
    return [init, ...layers];
  }
}

/** Returns what overlayfs shows for a name in these folders: one file, the folders that it merges, or nothing. */
function merged(folders: readonly string[], name: string): string[] {
  const found: string[] = [];
  for (const path of folders.map((folder) => `${folder}/${name}`)) {
    const stats = lstatIfExists(path);
    if (stats === undefined) continue;
    if (!stats.isDirectory()) return found.length > 0 ? found : [path];
    found.push(path);
    if (isOpaque(path)) break;
  }
  return found;
}

function isOfKind(path: string, { kind }: RuntimePath): boolean {
  const stats = lstatIfExists(path);
  if (stats === undefined) return false;
  if (kind === 'mounts-link') return stats.isSymbolicLink() && TO_MOUNTS.test(readlinkSync(pathOf(path)));
  return kind === 'folder' ? stats.isDirectory() : stats.isFile();
}

function ensure(layer: string, { name, kind, mode = 0o644 }: RuntimePath): void {
  const path = join(layer, name);
  mkdirSync(kind === 'folder' ? path : dirname(path), { recursive: true, mode: 0o755 });
  if (kind === 'file') closeSync(openSync(path, 'a', mode));
  if (kind === 'mounts-link' && lstatIfExists(nameOf(path)) === undefined) symlinkSync(MOUNTS, path);
}

/**
 * Opens /dev, /proc and /sys of a mounted root file system. While they are open, this mount keeps them, even if `docker cp`
 * changes the writable layer through another. Throws FAILED_PRECONDITION if the writable layer has replaced one: crun before
 * 1.28 would follow a symbolic link at /dev on the host (CVE-2026-47766).
 */
export function holdKernelFolders(root: string): Disposable {
  using stack = new DisposableStack();
  const top = stack.use(Handle.open(root));
  for (const name of KERNEL_FOLDERS)
    if (stack.use(top.folderBelow(name)) === undefined)
      throw refused(
        `/${name} of the container is no longer a directory, so nothing can be mounted there: create the container again`,
      );
  return stack.move();
}
