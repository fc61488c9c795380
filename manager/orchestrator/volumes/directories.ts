import type { Deployment, DirectoryVersion } from '#proto/types/deployment.ts';
import type { Service } from '#proto/types/objects.ts';
import { volumeSettingsOf } from '#proto/types/settings/read.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import type { Volume, VolumeFiles } from '#proto/types/volumes/volume.ts';
import type { Change, Expectation } from '../../store/changes.ts';
import type { StoreView } from '../../store/view.ts';
import { leavingServices, servicesOfStack } from '../stacks.ts';
import { rowOf } from './records.ts';

/* Reads and sets `Volume.files`, the version of a project's directory. Pure. */

type Subject = Pick<Deployment, 'stack' | 'spec'>;

/** Returns the versions that the mounts of these specs name. */
export function versionsIn(specs: readonly ServiceSpec[]): DirectoryVersion[] {
  return specs
    .flatMap(({ task }) => task.container.mounts ?? [])
    .flatMap(({ source = '', volume }) => {
      const image = volumeSettingsOf(volume).filesImage;
      return image === undefined ? [] : { volume: source, subpath: volume?.subpath ?? '', image };
    });
}

/** Returns the versions that these volumes have. */
export function versionsOn(volumes: readonly Pick<Volume, 'id' | 'files'>[]): DirectoryVersion[] {
  return volumes.flatMap(({ id, files = [] }) =>
    files.map(({ subpath, image }) => ({ volume: id, subpath, image })),
  );
}

export function mountsVolume({ task }: ServiceSpec, { id }: Volume): boolean {
  return task.container.mounts?.some(({ source }) => source === id) ?? false;
}

export function usersOfVolume(view: StoreView, { users }: Volume): Service[] {
  return users.flatMap(({ serviceId }) => view.services.get(serviceId) ?? []);
}

/** Returns the directories that a stack or its deployment mounts. One that is not in use yet gets the files of its first task. */
export function directoriesOf(view: StoreView, { stack, spec }: Subject): Volume[] {
  const specs = [...servicesOfStack(view, stack).map((service) => service.spec), ...spec.services];
  return [...new Set(versionsIn(specs).map(({ volume }) => volume))]
    .flatMap((name) => view.volumes.get(name) ?? [])
    .filter(({ users }) => users.length > 0);
}

/** Returns the versions that a deployment gives a volume which has those in `base`. Paths that no service will mount are left out. */
export function versionsAfter(
  view: StoreView,
  deployment: Subject,
  volume: Volume,
  base = versionsOn([volume]),
): DirectoryVersion[] {
  const { spec } = deployment;
  const leaving = leavingServices(view, deployment);
  const others = usersOfVolume(view, volume).filter(
    (user) =>
      !user.pendingDelete &&
      !leaving.includes(user) &&
      spec.services.every(({ name }) => name !== user.spec.name),
  );
  const mounted = versionsIn([...spec.services, ...others.map((user) => user.spec)]);
  const added = wantedVersions(view, deployment).filter(
    (each) => each.volume === volume.id && (spec.restores !== undefined || !base.some(equals(each))),
  );
  return lastOfEachPath([...base.filter((each) => mounted.some(hasPathOf(each))), ...added]);
}

/** The specs of a rollback disagree if its target came after `--only`. The versions that the directories had then come last. */
function wantedVersions(view: StoreView, { stack, spec }: Subject): DirectoryVersion[] {
  const own = versionsIn(spec.services).sort((a, b) => a.subpath.length - b.subpath.length);
  const target = view.deployments
    .byStack(stack)
    .findLast(({ number, status }) => number <= (spec.restores ?? 0) && status.result === 'succeeded');
  const then = target ? (target.status.files ?? versionsIn(target.spec.services)) : [];
  return lastOfEachPath([...own, ...then.filter((each) => own.some(equals(each)))]);
}

export function lastOfEachPath(versions: readonly DirectoryVersion[]): DirectoryVersion[] {
  return versions.filter((each, at) => versions.findLastIndex(hasPathOf(each)) === at);
}

function hasPathOf({ volume, subpath }: DirectoryVersion): (other: DirectoryVersion) => boolean {
  return (other) => other.volume === volume && other.subpath === subpath;
}

function equals(version: DirectoryVersion): (other: DirectoryVersion) => boolean {
  return (other) => hasPathOf(version)(other) && other.image === version.image;
}

/** Returns the volume with these versions; undefined if it has them. The first version is left to the task that starts with it. */
export function withVersions(
  volume: Volume,
  versions: readonly DirectoryVersion[],
  isRestored = false,
): Volume | undefined {
  const { files: stored = [], ...rest } = volume;
  const present = versionsOn([volume]);
  const kept = versions.map((each) => stored[present.findIndex(equals(each))]);
  if (kept.length === stored.length && kept.every((each, at) => each === stored[at])) return undefined;
  // Without a new version, or if a path has gone, the others have to be written again to take effect.
  const hasLostPath = present.some((each) => !versions.some(hasPathOf(each)));
  const keptCount = hasLostPath ? 0 : Math.max(0, kept.indexOf(undefined));
  const marks = stored.length > 0 && { isPending: true, ...(isRestored && { isRestored }) };
  const files = versions.map(
    ({ subpath, image }, at): VolumeFiles => (at < keptCount && kept[at]) || { subpath, image, ...marks },
  );
  return { ...rest, ...(files.length > 0 && { files }) };
}

export function hasPendingFiles({ files = [] }: Volume): boolean {
  return files.some(({ isPending }) => isPending);
}

export function putOf(volume: Volume): Change {
  return { kind: 'putVolume', volume: rowOf(volume) };
}

/** Returns the directories that a deployment changes, or whose last version the nodes have yet to write. */
export function directoriesToWrite(view: StoreView, deployment: Subject): Volume[] {
  return directoriesOf(view, deployment).filter(
    (volume) =>
      volume.files !== undefined &&
      (withVersions(volume, versionsAfter(view, deployment, volume)) !== undefined ||
        (hasPendingFiles(volume) && deployment.spec.services.some((spec) => mountsVolume(spec, volume)))),
  );
}

/** Returns the changes with which directories follow a service that gets earlier files outside a deployment, as by `service rollback`. */
export function directoryChanges(view: StoreView, before: ServiceSpec, after: ServiceSpec): Change[] {
  const former = versionsIn([before]);
  const changed = versionsIn([after]).filter((each) => !former.some(equals(each)));
  return [...Map.groupBy(changed, ({ volume }) => volume)].flatMap(([name, versions]) => {
    const volume = view.volumes.get(name);
    const next = volume && withVersions(volume, lastOfEachPath([...versionsOn([volume]), ...versions]), true);
    return next ? putOf(next) : [];
  });
}

/** Returns what a request must expect in order to write the volumes among these changes. */
export function volumeExpectations({ volumes }: StoreView, changes: readonly Change[]): Expectation[] {
  return changes
    .flatMap((change) => (change.kind === 'putVolume' ? (volumes.get(change.volume.id) ?? []) : []))
    .map(({ id, version }) => ({ table: 'volume', id, version }));
}

/** Returns the directory's path in its project, for messages. */
export function directoryNameOf(volume: Volume): string {
  return volumeSettingsOf(volume).folder ?? `volume ${volume.id}`;
}
