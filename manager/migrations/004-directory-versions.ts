import type { Deployment, DirectoryVersion } from '#proto/types/deployment.ts';
import type { Revision, Service } from '#proto/types/objects.ts';
import { volumeSettingsOf } from '#proto/types/settings/read.ts';
import type { Mount, TaskSpec } from '#proto/types/specs.ts';
import { filesMountsOf } from '#proto/types/volumes/mounted-images.ts';
import type { Volume, VolumeFiles } from '#proto/types/volumes/volume.ts';
import { servicesOfStack, stackOf } from '../orchestrator/stacks.ts';
import {
  directoriesOf,
  lastOfEachPath,
  putOf,
  usersOfVolume,
  versionsIn,
  versionsOn,
} from '../orchestrator/volumes/directories.ts';
import type { StoreView } from '../store/view.ts';
import type { Migration } from './migration.ts';

/**
 * Releases up to 0.6.0 derived the version of a project's directory from the revisions of its services and the deployments of their
 * stack. This stores that result. A stack has the old form if its last deployment that changed a service has recorded no versions.
 */
export const directoryVersions: Migration<string> = {
  name: '004-directory-versions',
  rows: ({ deployments }) => new Set([...deployments.all()].map(({ stack }) => stack)),
  convert(stack, view) {
    const last = unrecordedDeploymentOf(view, stack);
    const stored = last ? directoriesOf(view, last) : [];
    if (last === undefined || stored.length === 0) return undefined;
    const { writesFiles, ...status } = last.status;
    const marks = (writesFiles || status.result === undefined) && { isPending: true };
    const volumes = stored.map((volume) => ({
      ...volume,
      files: derivedFilesOf(view, stack, volume).map((each) => ({ ...each, ...marks })),
    }));
    const files = versionsOn(volumes);
    const before = status.result === undefined && { filesBefore: versionsBefore(view, last, files) };
    return {
      expects: [
        { table: 'deployment', id: last.id, version: last.version },
        ...stored.map(({ id, version }) => ({ table: 'volume', id, version }) as const),
      ],
      changes: [
        { kind: 'setDeploymentStatus', deploymentId: last.id, status: { ...status, files, ...before } },
        ...volumes.map(putOf),
      ],
    };
  },
};

/** Returns what the migration would store for a volume; undefined if its row is up to date. */
export function unstoredFilesOf(view: StoreView, volume: Volume): VolumeFiles[] | undefined {
  const stack = usersOfVolume(view, volume).map(stackOf).find(Boolean);
  return stack && unrecordedDeploymentOf(view, stack) ? derivedFilesOf(view, stack, volume) : undefined;
}

function unrecordedDeploymentOf(view: StoreView, stack: string): Deployment | undefined {
  const last = view.deployments.byStack(stack).findLast(({ status }) => status.changed[0] || status.files);
  return last?.status.files ? undefined : last;
}

/** Returns the versions that an unfinished deployment has replaced, as far as the earlier specs tell them. */
function versionsBefore(
  view: StoreView,
  { status }: Deployment,
  files: readonly DirectoryVersion[],
): DirectoryVersion[] {
  const replaced = status.changed.flatMap(({ serviceId, before }) => {
    const present = view.services.get(serviceId)?.spec;
    const images = versionsIn(present ? [present] : []).map(({ image }) => image);
    return versionsIn(before ? [before] : []).filter(({ image }) => !images.includes(image));
  });
  return lastOfEachPath([...files, ...replaced]);
}

function derivedFilesOf(view: StoreView, stack: string, { id }: Volume): VolumeFiles[] {
  const services = servicesOfStack(view, stack);
  const mounts = services
    .flatMap(({ spec }) => filesMountsOf(spec.task))
    .filter(({ source }) => source === id);
  return mounts
    .filter((mount, at) => mounts.findIndex((other) => isSamePath(mount, other)) === at)
    .flatMap((mount) => {
      const files = lastFilesOf(view, services, mount);
      return files ? { ...files, subpath: mount.volume?.subpath ?? '' } : [];
    })
    .sort((a, b) => a.version - b.version)
    .map(({ subpath, image }) => ({ subpath, image }));
}

/** The files that a service has for a path of a volume. */
interface ProjectFiles {
  readonly image: string;
  /** The version of the store at which they were deployed. A rollback does not count, so it restores their order, too. */
  readonly version: number;
  /** The number of the deployment that has given them to the service, or of a later rollback to them. */
  readonly number: number;
  readonly isRestored: boolean;
}

/** Returns the files that were deployed last for the path of a mount, among those of these services of one stack. */
function lastFilesOf(view: StoreView, services: readonly Service[], mount: Mount): ProjectFiles | undefined {
  const all = services.flatMap((service) => filesOf(view, service, mount) ?? []);
  // `shoal rollback` undoes the files of the services that it leaves, too.
  const first = Math.max(0, ...all.flatMap(({ number, isRestored }) => (isRestored ? number : [])));
  return all.filter(({ number }) => number >= first).sort((a, b) => b.version - a.version)[0];
}

/**
 * A deployment that goes back has brought no files, neither with its change nor with the undoing. Returns undefined for a
 * service that still has the files of such a deployment.
 */
function filesOf(view: StoreView, service: Service, mount: Mount): ProjectFiles | undefined {
  const image = filesImageAt(service.spec.task, mount);
  if (image === undefined) return undefined;
  const needsNew = needsNewFiles(view, service);
  const revisions = view
    .revisionsOf(service.id)
    .filter((each) => needsNew || !goesBack(writerOf(view, service, each)));
  const since = firstOfLastRun(revisions, mount, image);
  if (since === undefined) return undefined;
  const { specVersion, deployment: number = Number.POSITIVE_INFINITY } = since;
  const rollback = lastRollbackTo(view, service, mount);
  if (rollback === undefined || rollback.number < number)
    return { image, version: specVersion, number, isRestored: false };
  const deployed = revisions.filter(
    (each) =>
      (each.deployment ?? 0) <= (rollback.spec.restores ?? 0) &&
      !writerOf(view, service, each)?.spec.restores,
  );
  const version = firstOfLastRun(deployed, mount, image)?.specVersion ?? 0;
  return { image, version, number: rollback.number, isRestored: true };
}

/** A step that a failed deployment leaves to finish needs its new files, and so does a service that runs only in its new version. */
function needsNewFiles(view: StoreView, service: Service): boolean {
  const writer = writerOf(view, service, view.revisionsOf(service.id).at(-1));
  const entry = writer?.status.changed.find(({ serviceId }) => serviceId === service.id);
  return Boolean(entry?.isDeferred || (entry?.isKept && entry.hasRun));
}

/** Returns the last `shoal rollback` that is in effect, and wants the files that a service has. */
function lastRollbackTo(view: StoreView, service: Service, mount: Mount): Deployment | undefined {
  const { name, task } = service.spec;
  const stack = stackOf(service) ?? '';
  // The first one counts in any stage: a deployment that changes no service passes them all in one transition.
  const queued = view.deployments.unfinishedOf(stack).slice(1);
  return view.deployments.byStack(stack).findLast((deployment) => {
    const { id, spec, status } = deployment;
    const isInEffect = status.result !== 'replaced' && !queued.some((each) => each.id === id);
    if (spec.restores === undefined || !isInEffect) return false;
    const wanted = goesBack(deployment) ? undefined : spec.services.find((each) => each.name === name);
    return wanted !== undefined && filesImageAt(wanted.task, mount) === filesImageAt(task, mount);
  });
}

/** Returns the first of the last revisions in a row that have these files. */
function firstOfLastRun(revisions: readonly Revision[], mount: Mount, image: string): Revision | undefined {
  const hasFiles = ({ task }: Revision): boolean => filesImageAt(task, mount) === image;
  const untilLast = revisions.slice(0, revisions.findLastIndex(hasFiles) + 1);
  return untilLast[untilLast.findLastIndex((each) => !hasFiles(each)) + 1];
}

/** Returns the deployment that has written a revision, or the one that has replaced it and so answers for its changes. */
function writerOf(view: StoreView, service: Service, revision: Revision | undefined): Deployment | undefined {
  const all = view.deployments.byStack(stackOf(service) ?? '');
  const own = all.find(({ number }) => number === revision?.deployment);
  if (own?.status.result !== 'replaced') return own;
  return all.find(
    ({ number, spec, status }) => number > own.number && spec.replaces && status.result !== 'replaced',
  );
}

function goesBack(deployment: Deployment | undefined): boolean {
  return deployment?.status.stage === 'going-back';
}

function isSamePath(a: Mount, b: Mount): boolean {
  return a.source === b.source && a.volume?.subpath === b.volume?.subpath;
}

/** Returns the image of a project's files that a spec has for the same path of the same volume as `mount`. */
function filesImageAt({ container }: TaskSpec, mount: Mount): string | undefined {
  return volumeSettingsOf(container.mounts?.find((each) => isSamePath(each, mount))?.volume).filesImage;
}
