import type { Deployment } from '#proto/types/deployment.ts';
import type { Revision, Service } from '#proto/types/objects.ts';
import type { Mount } from '#proto/types/specs.ts';
import { filesImageAt } from '#proto/types/volumes/mounted-images.ts';
import type { StoreView } from '../../store/view.ts';
import { stackOf } from '../stacks.ts';

/*
 * A directory of a project has one version at a time, although the services that share it get new files one after the other, or
 * only some do (`--only`). This file decides which version that is. Pure.
 */

/** The files that a service has for a path of a volume. */
export interface ProjectFiles {
  readonly service: Service;
  readonly image: string;
  /** The version of the store at which they were deployed. A rollback does not count, so it restores their order, too. */
  readonly version: number;
  /** The number of the deployment that has given them to the service, or of a later rollback to them. */
  readonly number: number;
  readonly isRestored: boolean;
}

/** Returns the files that were deployed last for the path of a mount, among those of these services of one stack. */
export function lastFilesOf(
  view: StoreView,
  services: readonly Service[],
  mount: Mount,
): ProjectFiles | undefined {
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
    return { service, image, version: specVersion, number, isRestored: false };
  const deployed = revisions.filter(
    (each) =>
      (each.deployment ?? 0) <= (rollback.spec.restores ?? 0) &&
      !writerOf(view, service, each)?.spec.restores,
  );
  const version = firstOfLastRun(deployed, mount, image)?.specVersion ?? 0;
  return { service, image, version, number: rollback.number, isRestored: true };
}

/** A step that a failed deployment leaves to finish needs its new files, and so does a service that runs only in its new version. */
function needsNewFiles(view: StoreView, service: Service): boolean {
  const writer = writerOf(view, service, view.revisionsOf(service.id).at(-1));
  const entry = writer?.status.changed.find(({ serviceId }) => serviceId === service.id);
  return Boolean(entry?.holdsFiles || (entry?.isKept && entry.hasRun));
}

/** Returns the last `shoal rollback` that is in effect, and wants the files that a service has. */
function lastRollbackTo(view: StoreView, service: Service, mount: Mount): Deployment | undefined {
  const { name, task } = service.spec;
  const stack = stackOf(service) ?? '';
  // The first one counts in any stage: a deployment that changes no service passes them all in one step.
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
