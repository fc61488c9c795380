import { invalid, type ShoalError } from '#proto/base/errors.ts';
import {
  checkReadOnlyOptions,
  checkSubpath,
  invalidMount,
  tmpfsOptionWords,
} from '#proto/types/container-rules.ts';
import type { MountConfig } from '../containers/container-types.ts';
import type { MountPoint } from '../containers/record.ts';
import { isWithin } from '../linux/files/mounts.ts';
import { normalizedPath } from '../oci/mounts.ts';
import type { VolumeRequest } from './volumes.ts';

export interface MountModules {
  /** Returns the id of an image of this machine. */
  readonly image: (reference: string) => string;
  readonly dataRoot: string;
  /** See `CreateRequest`. */
  readonly writableSubmounts: boolean;
}

/** A mount point. `copyUp`: the image's files at that path are copied into the volume if it is empty. */
export interface PlannedMount {
  readonly mount: MountPoint;
  readonly copyUp: boolean;
  /** For a new bind mount: what to do if its source is missing. */
  readonly ifMissing?: 'create' | 'refuse';
  /** The volume to find or create. Until then, `mount` has no name, driver and source. */
  readonly volume?: VolumeRequest;
}

export const PROPAGATIONS = ['private', 'rprivate', 'slave', 'rslave', 'shared', 'rshared'];

/** The options field that belongs to each mount type; the other types refuse it. */
const OPTIONS_OF: Readonly<Record<string, keyof MountConfig>> = {
  bind: 'BindOptions',
  volume: 'VolumeOptions',
  tmpfs: 'TmpfsOptions',
  image: 'ImageOptions',
};

function checkMount(mount: MountConfig): void {
  const fail = (what: string): ShoalError => invalidMount(mount.Type, what);
  if (!mount.Target) throw fail('field Target must not be empty');
  if (mount.Type === 'tmpfs' && mount.Source) throw fail('field Source must not be specified');
  if (mount.Type === 'image' && !mount.Source) throw fail('field Source must not be empty');
  for (const [type, field] of Object.entries(OPTIONS_OF))
    if (type !== mount.Type && mount[field]) throw fail(`field ${field} must not be specified`);
}

/** Returns the mount point of an item of `HostConfig.Mounts`. Throws INVALID_ARGUMENT with Docker's messages. */
export function plannedMountOf(mount: MountConfig, modules: MountModules): PlannedMount {
  checkMount(mount);
  const destination = checkedPlace(mount.Target);
  const rw = !(mount.ReadOnly ?? false);
  switch (mount.Type) {
    case 'bind':
      return {
        mount: withBindDefaults(bindOf(mount, destination, rw), modules),
        copyUp: false,
        ifMissing: mount.BindOptions?.CreateMountpoint ? 'create' : 'refuse',
      };
    case 'volume':
      return volumeOf(mount, destination, rw);
    case 'tmpfs':
      return { mount: tmpfs(destination, tmpfsOptions(mount, rw), rw), copyUp: false };
    case 'image':
      return { mount: imageOf(mount, destination, modules), copyUp: false };
    default:
      throw invalidMount(mount.Type, 'mount type unknown');
  }
}

function volumeOf(mount: MountConfig, destination: string, rw: boolean): PlannedMount {
  const { NoCopy, Labels, Subpath, DriverConfig } = mount.VolumeOptions ?? {};
  if (Subpath) checkSubpath('volume', Subpath);
  const volume = {
    name: mount.Source ?? '',
    driver: DriverConfig?.Name ?? '',
    labels: Labels ?? null,
    options: DriverConfig?.Options ?? null,
  };
  const point = volumeMount({ destination, mode: 'z', rw, anonymous: !mount.Source });
  return { mount: Subpath ? { ...point, subpath: Subpath } : point, copyUp: !NoCopy, volume };
}

function imageOf(mount: MountConfig, destination: string, modules: MountModules): MountPoint {
  const { Source: source = '', ImageOptions: { Subpath: subpath = '' } = {} } = mount;
  checkSubpath('image', subpath);
  return {
    type: 'image',
    source,
    imageId: modules.image(source),
    ...(subpath === '' ? {} : { subpath }),
    destination,
    mode: '',
    rw: false,
    propagation: 'rprivate',
  };
}

function bindOf(mount: MountConfig, destination: string, rw: boolean): MountPoint {
  const source = mount.Source ?? '';
  const { NonRecursive, Propagation, ReadOnlyNonRecursive, ReadOnlyForceRecursive } = mount.BindOptions ?? {};
  checkReadOnlyOptions({
    readOnly: !rw,
    nonRecursive: ReadOnlyNonRecursive ?? false,
    forceRecursive: ReadOnlyForceRecursive ?? false,
  });
  if (Propagation && !PROPAGATIONS.includes(Propagation))
    throw invalidMount('bind', `invalid propagation mode: ${Propagation}`);
  if (!source.startsWith('/'))
    throw invalidMount('bind', `invalid mount path: '${source}' mount path must be absolute`);
  return {
    type: 'bind',
    source: normalizedPath(source),
    destination,
    mode: '',
    rw,
    propagation: Propagation ?? '',
    ...(NonRecursive ? { nonRecursive: true } : {}),
    ...(ReadOnlyNonRecursive ? { submounts: 'writable' } : {}),
    ...(ReadOnlyForceRecursive ? { submounts: 'readonly' } : {}),
  };
}

/**
 * Fills in what a new bind mount leaves open. A private mount of the data root would keep the daemon's mounts there
 * alive after the daemon has unmounted them, so such a mount follows the host.
 */
export function withBindDefaults(
  mount: MountPoint,
  { dataRoot, writableSubmounts }: MountModules,
): MountPoint {
  return {
    ...(writableSubmounts && !mount.rw ? { submounts: 'writable' } : {}),
    ...mount,
    propagation: mount.propagation || (overlaps(mount.source, dataRoot) ? 'rslave' : 'rprivate'),
  };
}

/** Throws INVALID_ARGUMENT for a new bind mount of the data root that would not follow the host's unmounts. */
export function checkPropagation({ mount, ifMissing }: PlannedMount, dataRoot: string): void {
  const { source, propagation } = mount;
  if (ifMissing === undefined || !overlaps(source, dataRoot) || ['rslave', 'rshared'].includes(propagation))
    return;
  throw invalid(
    `invalid mount config: must use either propagation mode "rslave" or "rshared" when mount source is within the daemon root, daemon root: "${dataRoot}", bind mount source: "${source}", propagation: "${propagation}"`,
  );
}

function overlaps(a: string, b: string): boolean {
  return isWithin(a, b) || isWithin(b, a);
}

function tmpfsOptions({ TmpfsOptions: options }: MountConfig, rw: boolean): string[] {
  return [
    ...(rw ? [] : ['ro']),
    ...(options?.SizeBytes ? [`size=${options.SizeBytes}`] : []),
    ...(options?.Mode ? [`mode=${options.Mode.toString(8)}`] : []),
    ...tmpfsOptionWords(options?.Options ?? []),
  ];
}

export function tmpfs(
  destination: string,
  options: readonly string[],
  rw = !options.includes('ro'),
): MountPoint {
  return { type: 'tmpfs', source: '', destination, mode: '', rw, propagation: '', options };
}

export function volumeMount(opts: Pick<MountPoint, 'destination' | 'mode' | 'rw' | 'anonymous'>): MountPoint {
  const { anonymous, ...point } = opts;
  return { type: 'volume', source: '', ...point, propagation: '', ...(anonymous ? { anonymous } : {}) };
}

/** Whether the mount is of a plugin's volume. Its `source` is valid only while the volume is mounted. */
export function isPluginMount({ driver = 'local' }: MountPoint): boolean {
  return driver !== 'local';
}

export function checkedPlace(path: string): string {
  if (!path.startsWith('/')) throw invalid(`invalid mount path: '${path}' mount path must be absolute`);
  const place = normalizedPath(path);
  if (place === '/') throw invalid("invalid volume specification: destination can't be '/'");
  return place;
}
