import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { invalid, type ShoalError } from '#proto/base/errors.ts';
import type { MountPoint } from '../containers/record.ts';
import type { UserNamespace } from '../linux/security/user-namespace.ts';
import type { FileHelpers } from './helpers/file-helpers.ts';
import { isPluginMount } from './mount-config.ts';
import type { RootFilesystems } from './rootfs.ts';
import type { LocalVolumes } from './volumes.ts';

/** A bind, volume or image of a container, and the path on the machine that the runtime mounts for it. */
export interface MountSource {
  readonly point: MountPoint;
  readonly source: string;
  readonly isFile: boolean;
  /** Flags of the volume's own mount, such as `noexec`. The runtime clears every flag that it is not given. */
  readonly restrictions: readonly string[];
}

interface Modules {
  readonly rootfs: Pick<RootFilesystems, 'mountImage'>;
  readonly users: UserNamespace | undefined;
}

interface StartModules extends Modules {
  readonly helpers: Pick<FileHelpers, 'probe' | 'mountPart'>;
  readonly volumes: Pick<LocalVolumes, 'restrictions'>;
}

/**
 * Returns the sources of a container's mounts, except tmpfs. Images and subpaths are mounted in `folder`. Throws
 * INVALID_ARGUMENT for a missing source, and DEADLINE_EXCEEDED for an unresponsive one, which would hang the runtime.
 */
export async function prepareSources(
  mounts: readonly MountPoint[],
  folder: string,
  modules: StartModules,
): Promise<MountSource[]> {
  const sources: MountSource[] = [];
  for (const [index, { point, path }] of wholeSources(mounts, folder, modules).entries()) {
    const { name, subpath } = point;
    const target = join(folder, `part-${index}`);
    if (subpath !== undefined) mkdirSync(folder, { recursive: true, mode: PASSABLE });
    const kind =
      subpath === undefined
        ? await modules.helpers.probe(subjectOf(point), { path })
        : await modules.helpers.mountPart(subjectOf(point), { path, subpath, target });
    if (kind === 'missing') throw missingSource(point);
    const restrictions = name === undefined ? [] : modules.volumes.restrictions(name);
    sources.push({
      point,
      source: subpath === undefined ? path : target,
      isFile: kind === 'file',
      restrictions,
    });
  }
  return sources;
}

/** Mode of folders that hold mounts: processes in a user namespace must be able to traverse them. */
const PASSABLE = 0o711;

/**
 * Returns the host path of each bind, volume and image mount, ignoring subpaths. Images are mounted read-only in `folder`.
 * With a user namespace, local volumes and images are id-mapped; other mounts are not.
 */
export function wholeSources(
  mounts: readonly MountPoint[],
  folder: string,
  { rootfs, users }: Modules,
): { point: MountPoint; path: string }[] {
  return mounts
    .filter(({ type }) => type !== 'tmpfs')
    .map((point, index) => {
      const { name, source, imageId } = point;
      const isLocalVolume = name !== undefined && !isPluginMount(point);
      if (imageId === undefined)
        return { point, path: isLocalVolume && users ? users.mappedUnlessMounted(source) : source };
      const path = join(folder, String(index));
      mkdirSync(path, { recursive: true, mode: PASSABLE });
      rootfs.mountImage(imageId, path, users);
      return { point, path };
    });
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
