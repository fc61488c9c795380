import { mkdirSync } from 'node:fs';
import { join, relative } from 'node:path';
import { invalid, type ShoalError } from '#proto/base/errors.ts';
import type { MountPoint } from '../containers/record.ts';
import type { UserNamespace } from '../linux/security/user-namespace.ts';
import type { FileHelpers } from './helpers/file-helpers.ts';
import { isPluginMount } from './mount-config.ts';
import type { MountPlace, RootFilesystems } from './rootfs.ts';
import type { LocalVolumes } from './volumes.ts';

/** A bind, volume or image of a container, and the path on the machine that the runtime mounts for it. */
export interface MountSource {
  readonly point: MountPoint;
  readonly source: string;
  readonly isFile: boolean;
  /** Flags of the volume's own mount, such as `noexec`. The runtime clears every flag that it is not given. */
  readonly restrictions: readonly string[];
}

/** The mounts of a container, and the folder in which their images and subpaths are mounted. */
interface Mounting {
  readonly containerId: string;
  readonly mounts: readonly MountPoint[];
  readonly folder: string;
}

interface Modules {
  readonly rootfs: Pick<RootFilesystems, 'mountImage' | 'placesLayer' | 'setPlaces'>;
  readonly users: UserNamespace | undefined;
}

interface StartModules extends Modules {
  readonly helpers: Pick<FileHelpers, 'probe' | 'mountPart'>;
  readonly volumes: Pick<LocalVolumes, 'restrictions'>;
}

type Indexed = readonly [index: number, point: MountPoint];

/**
 * Returns the sources of a container's mounts, except tmpfs. `files` has the destinations of its secrets and configs. Throws
 * INVALID_ARGUMENT for a missing source, and DEADLINE_EXCEEDED for an unresponsive one, which would hang the runtime.
 */
export async function prepareSources(
  mounting: Mounting,
  files: readonly string[],
  modules: StartModules,
): Promise<MountSource[]> {
  const { containerId, mounts } = mounting;
  const sources: MountSource[] = [];
  const isFileAt = new Map(mounts.map(({ destination }) => [destination, false]));
  for (const destination of files) isFileAt.set(destination, true);
  for (const [index, point] of imagesLast(withSources(mounts))) {
    // The runtime cannot create a mount point in a read-only mount.
    if (point.imageId !== undefined)
      modules.rootfs.setPlaces(modules.rootfs.placesLayer(containerId, index), placesIn(point, isFileAt));
    const source = await prepareSource(mounting, [index, point], modules);
    if (source.isFile) isFileAt.set(point.destination, true);
    sources.push(source);
  }
  return sources;
}

function withSources(mounts: readonly MountPoint[]): Indexed[] {
  return [...mounts.filter(({ type }) => type !== 'tmpfs').entries()];
}

/** Puts each image after the mounts in it, whose sources tell which of them are files. */
function imagesLast(mounts: readonly Indexed[]): Indexed[] {
  const images = mounts.filter(([, { imageId }]) => imageId !== undefined);
  images.sort(([, a], [, b]) => b.destination.length - a.destination.length);
  return [...mounts.filter((each) => !images.includes(each)), ...images];
}

/** Returns the places of the mounts in an image mount, by their paths in the image. */
function placesIn(
  { destination, subpath = '' }: MountPoint,
  isFileAt: ReadonlyMap<string, boolean>,
): MountPlace[] {
  return [...isFileAt].flatMap(([other, isFile]) => {
    const inside = relative(destination, other);
    return inside === '' || `${inside}/`.startsWith('../') ? [] : { path: join(subpath, inside), isFile };
  });
}

async function prepareSource(
  mounting: Mounting,
  [index, point]: Indexed,
  modules: StartModules,
): Promise<MountSource> {
  const { name, subpath } = point;
  const path = wholeSource(mounting, [index, point], modules);
  const target = join(mounting.folder, `part-${index}`);
  if (subpath !== undefined) mkdirSync(mounting.folder, { recursive: true, mode: PASSABLE });
  const kind =
    subpath === undefined
      ? await modules.helpers.probe(subjectOf(point), { path })
      : await modules.helpers.mountPart(subjectOf(point), { path, subpath, target });
  if (kind === 'missing') throw missingSource(point);
  const restrictions = name === undefined ? [] : modules.volumes.restrictions(name);
  return { point, source: subpath === undefined ? path : target, isFile: kind === 'file', restrictions };
}

/** Mode of folders that hold mounts: processes in a user namespace must be able to traverse them. */
const PASSABLE = 0o711;

/**
 * Returns the host path of each bind, volume and image mount, ignoring subpaths. Images are mounted read-only.
 * With a user namespace, local volumes and images are id-mapped; other mounts are not.
 */
export function wholeSources(mounting: Mounting, modules: Modules): { point: MountPoint; path: string }[] {
  return withSources(mounting.mounts).map(([index, point]) => ({
    point,
    path: wholeSource(mounting, [index, point], modules),
  }));
}

function wholeSource(
  { containerId, folder }: Mounting,
  [index, point]: Indexed,
  { rootfs, users }: Modules,
): string {
  const { name, source, imageId } = point;
  const isMapped = point.isMapped ?? (name !== undefined && !isPluginMount(point));
  if (imageId === undefined) return isMapped && users ? users.mappedUnlessMounted(source) : source;
  const path = join(folder, String(index));
  mkdirSync(path, { recursive: true, mode: PASSABLE });
  rootfs.mountImage(imageId, path, users, rootfs.placesLayer(containerId, index));
  return path;
}

/** Returns the name of a mount's source for errors. */
export function subjectOf({ type, name, source }: MountPoint): string {
  if (name !== undefined) return `volume ${name}`;
  return type === 'image' ? `image ${source}` : `bind source ${source}`;
}

export function missingSource(point: MountPoint): ShoalError {
  return invalid(
    point.subpath === undefined
      ? `invalid mount config for type "bind": bind source path does not exist: ${point.source}`
      : `cannot access path ${point.subpath} of ${subjectOf(point)}: no such file or directory`,
  );
}
