import { posix } from 'node:path';
import { mountsNothing } from '#proto/types/volumes/driver-options.ts';
import { checkExtensions, insideProject, pathKindOf, projectPathOf } from './folders/binds.ts';
import { emptyFolderOf, folderMountsOf } from './folders/folder-mounts.ts';
import { given, type Compose as Json } from './json.ts';
import { type ComposeMount, entryOf } from './model.ts';
import {
  type MountJson,
  objectNameOf,
  type Project,
  type ServiceContext,
  servicesOf,
  withStackLabel,
} from './project.ts';
import { type BoundFile, boundFilesOf, derivedName } from './relative-binds.ts';
import { shownPath } from './secrets-and-configs.ts';
import { checkSocket } from './socket-advice.ts';
import { checkTarget } from './targets.ts';
import { readBytes, readMode, splitOnce } from './values.ts';

/** A mount, and the service in whose `volumes` it is written. */
interface OwnedMount {
  readonly owner: string;
  readonly mount: ComposeMount;
}

interface Translated {
  readonly mounts: MountJson[];
  readonly files: BoundFile[];
}

/** Returns the mounts of a service, and the configs that replace its binds of small files. */
export function mountsOf(context: ServiceContext): Translated {
  checkVolumesFrom(context);
  const owned = ownedMountsOf(context.project, context.name, []);
  const targets = owned.map(({ mount }) => mount.target ?? '');
  const parts = owned.map((each): Translated => {
    const { target = '' } = each.mount;
    checkTarget(context, 'volumes', target);
    const inner = targets.filter((other) => other !== target && isWithin(other, target));
    const isShown = (path = ''): boolean => !inner.some((other) => isWithin(path, other));
    const { mounts, files } = translatedMount(context, each);
    return {
      mounts: mounts.filter(({ Target }) => Target === target || isShown(Target)),
      files: files.filter((file) => isShown(file.target)),
    };
  });
  const tmpfs = (context.service.tmpfs ?? []).map((entry) => tmpfsOf(context, entry));
  return {
    mounts: [...parts.flatMap(({ mounts }) => mounts), ...tmpfs],
    files: parts.flatMap(({ files }) => files),
  };
}

function translatedMount(context: ServiceContext, { owner, mount }: OwnedMount): Translated {
  const { project } = context;
  const path = projectPathOf(project, owner, mount);
  const place = path === undefined ? undefined : project.places.get(path);
  checkExtensions(context, mount, place?.kind === 'volume' || place?.kind === 'unusable');
  if (path === undefined) return { mounts: [mountOf(context, { owner, mount })], files: [] };
  const { kind } = project.paths.get(path) ?? {};
  if (kind === 'missing' && mount.bind?.create_host_path === false)
    context.refuse(
      'volumes',
      `${shownPath(project, path)} does not exist, and create_host_path is false: create it`,
    );
  if (place !== undefined) return { mounts: folderMountsOf(context, mount, path, place), files: [] };
  return { mounts: kind === 'file' ? [] : [emptyFolderOf(mount)], files: boundFilesOf(context, mount, path) };
}

function isWithin(path: string, folder: string): boolean {
  return posix.join(path, '/').startsWith(posix.join(folder, '/'));
}

/** Returns the mounts of `volumes_from` and `volumes`. Of those with the same target, the last one counts. */
function ownedMountsOf(project: Project, owner: string, visited: readonly string[]): OwnedMount[] {
  const service = entryOf(project.model.services, owner);
  if (service === undefined || visited.includes(owner)) return [];
  const inherited = (service.volumes_from ?? []).flatMap((entry) => {
    const { other, modes } = volumesFromOf(entry);
    const found = ownedMountsOf(project, other, [...visited, owner]).filter(
      ({ mount }) => mount.type !== 'tmpfs',
    );
    return modes.includes('ro')
      ? found.map((each) => ({ ...each, mount: { ...each.mount, read_only: true } }))
      : found;
  });
  const all = [...inherited, ...(service.volumes ?? []).map((mount) => ({ owner, mount }))];
  return [...new Map(all.map((each) => [each.mount.target, each])).values()];
}

/** The modes of Docker's `--volumes-from`. Shoal sets no SELinux labels, so `z` and `Z` change nothing. */
const SHARING_MODES = ['ro', 'rw', 'z', 'Z'];

function volumesFromOf(entry: string): { other: string; modes: string[] } {
  const [other, list] = splitOnce(entry, ':');
  return { other, modes: list ? list.split(',') : [] };
}

function checkVolumesFrom({ project, service, refuse, warn }: ServiceContext): void {
  for (const entry of service.volumes_from ?? []) {
    const { other, modes } = volumesFromOf(entry);
    if (entry.startsWith('container:'))
      refuse(
        'volumes_from',
        `expected a service, found ${entry}: mount its volumes by name, with \`external: true\``,
      );
    else if (modes.some((mode) => !SHARING_MODES.includes(mode)))
      refuse('volumes_from', `expected the mode ro or rw, found ${entry}: write ${other}:ro or ${other}:rw`);
    else if (ownedMountsOf(project, other, []).length === 0)
      warn(
        'volumes_from',
        `has no effect: ${other} has no \`volumes\`. List the directories that it shares there`,
        'broken',
      );
  }
}

function mountOf(context: ServiceContext, { owner, mount }: OwnedMount): MountJson {
  const { type, source, target, read_only, consistency, tmpfs, image } = mount;
  const common = {
    Type: type,
    Source: source,
    Target: target,
    ReadOnly: read_only,
    Consistency: consistency,
  };
  switch (type) {
    case 'volume':
      return {
        ...common,
        ...(source
          ? namedVolumeOf(context.project, source, mount)
          : anonymousVolumeOf(context.project, { owner, mount })),
      };
    case 'bind':
      checkSocket(context, mount);
      checkKeptBind(context, mount);
      return { ...common, BindOptions: bindOptionsOf(context.project, mount) };
    case 'tmpfs': {
      const SizeBytes = readBytes(context, 'volumes.tmpfs.size', tmpfs?.size);
      return {
        ...common,
        TmpfsOptions: tmpfs && { SizeBytes, Mode: readMode(context, 'volumes.tmpfs.mode', tmpfs.mode) },
      };
    }
    case 'image':
      return { ...common, ImageOptions: image && { Subpath: image.subpath } };
    default:
      context.refuse('volumes.type', `expected volume, bind, tmpfs or image, found ${type}`);
      return { Type: 'tmpfs', Target: target };
  }
}

function checkKeptBind({ project, warn }: ServiceContext, mount: ComposeMount): void {
  const path = pathKindOf(mount) === undefined ? insideProject(project, mount.source ?? '') : undefined;
  if (path !== undefined)
    warn(
      'volumes',
      `${mount.source} stays a path of the node, as the stack has it. Write ${shownPath(project, path)} for the project's files, or "x-shoal-path: host" in the long syntax`,
    );
}

function volumeOptionsOf({ volume }: ComposeMount): Json {
  return { NoCopy: volume?.nocopy, Subpath: volume?.subpath, Labels: volume?.labels };
}

function namedVolumeOf(project: Project, key: string, mount: ComposeMount): Json {
  const volume = entryOf(project.model.volumes, key) ?? {};
  const own = {
    Labels: withStackLabel(project, { ...volume.labels, ...mount.volume?.labels }),
    DriverConfig: given({
      Name: volume.driver,
      Options: mountsNothing(volume.driver, volume.driver_opts) ? undefined : volume.driver_opts,
    }),
  };
  return {
    Source: objectNameOf(project, key, volume),
    VolumeOptions: { ...volumeOptionsOf(mount), ...(volume.external ? {} : own) },
  };
}

/** A volume that another service shares through `volumes_from` needs a name. */
function anonymousVolumeOf(project: Project, { owner, mount }: OwnedMount): Json {
  const sharers = servicesOf(project.model).flatMap(([, service]) => service.volumes_from ?? []);
  if (sharers.some((entry) => volumesFromOf(entry).other === owner)) {
    const Labels = withStackLabel(project, mount.volume?.labels);
    const Source = derivedName(project, owner, `${owner}:${mount.target}`);
    return { Source, VolumeOptions: { ...volumeOptionsOf(mount), Labels } };
  }
  return { VolumeOptions: given(volumeOptionsOf(mount)) };
}

function bindOptionsOf({ createsHostPaths }: Project, { bind }: ComposeMount): Json | undefined {
  if (bind === undefined) return undefined;
  return given({
    Propagation: bind.propagation,
    CreateMountpoint: (bind.create_host_path ?? createsHostPaths) || undefined,
    NonRecursive: bind.recursive === 'disabled' || undefined,
    ReadOnlyNonRecursive: bind.recursive === 'writable' || undefined,
    ReadOnlyForceRecursive: bind.recursive === 'readonly' || undefined,
  });
}

const TMPFS_OPTIONS = ['size', 'mode', 'ro', 'exec', 'noexec', 'rw', 'nosuid', 'nodev'];

/** Converts an item of `tmpfs`, such as `/run:size=64m,exec`. */
function tmpfsOf(context: ServiceContext, entry: string): MountJson {
  const [Target, list = ''] = splitOnce(entry, ':');
  checkTarget(context, 'tmpfs', Target);
  const options = new Map(list.split(',').flatMap((option) => (option ? [splitOnce(option, '=')] : [])));
  for (const [name, value] of options)
    if (!TMPFS_OPTIONS.includes(name) || value?.endsWith('%')) {
      context.warn(
        'tmpfs',
        `the option ${name} of ${Target} has no effect: services have size in bytes, mode, ro and exec`,
      );
      options.delete(name);
      // The folder belongs to root, so a mode that was meant for another owner would lock that one out.
      if ((name === 'uid' || name === 'gid') && value !== '0') options.delete('mode');
    }
  const mode = options.get('mode');
  const TmpfsOptions = given({
    SizeBytes: readBytes(context, 'tmpfs', options.get('size')),
    Mode: readMode(context, 'tmpfs', mode && `0${mode}`),
    Options: options.has('exec') ? [['exec']] : undefined,
  });
  return { Type: 'tmpfs', Target, ReadOnly: options.has('ro') || undefined, TmpfsOptions };
}

/** Returns the names of the external volumes that services mount. One with a template differs for each task. */
export function externalVolumesOf(project: Project): string[] {
  const mounts = servicesOf(project.model).flatMap(([, service]) => service.volumes ?? []);
  return Object.entries(project.model.volumes ?? {})
    .filter(
      ([key, { external }]) =>
        external && mounts.some(({ type, source }) => type === 'volume' && source === key),
    )
    .map(([key, volume]) => objectNameOf(project, key, volume))
    .filter((name) => !name.includes('{{'));
}
