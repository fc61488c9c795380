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
  /** The revision with which the service got them. */
  readonly since: Revision;
}

/** Returns the files that were deployed last for the path of a mount, among those of these services of one stack. */
export function lastFilesOf(
  view: StoreView,
  services: readonly Service[],
  mount: Mount,
): ProjectFiles | undefined {
  const all = services.flatMap((service) => filesOf(view, service, mount) ?? []);
  const [last] = all.toSorted((a, b) => b.since.specVersion - a.since.specVersion);
  const spec = last && writerOf(view, last.service, last.since)?.spec;
  if (last === undefined || spec?.restores === undefined) return last;
  // "shoal rollback" writes all services at once. The directory gets the files that were the last at the time of its target.
  const [restored = last] = all
    .filter(({ service }) => spec.services.some(({ name }) => name === service.spec.name))
    .toSorted((a, b) => deployedVersionOf(view, b, mount) - deployedVersionOf(view, a, mount));
  return { ...restored, since: last.since };
}

/**
 * A deployment that goes back has brought no files, neither with its change nor with the undoing. Returns undefined for a
 * service that still has the files of such a deployment.
 */
function filesOf(view: StoreView, service: Service, mount: Mount): ProjectFiles | undefined {
  const image = filesImageAt(service.spec.task, mount);
  if (image === undefined) return undefined;
  const all = view.revisionsOf(service.id);
  const writer = writerOf(view, service, all.at(-1));
  const undone = writer && goesBack(writer) ? writer.status.changed : [];
  const entry = undone.find(({ serviceId }) => serviceId === service.id);
  // A step that is left to finish needs its new files, and so does a service that runs only in its new version.
  const needsNew = entry?.holdsFiles || (entry?.isKept && entry.hasRun);
  const revisions = all.filter((each) => needsNew || !goesBack(writerOf(view, service, each)));
  const since = firstOfLastRun(revisions, mount, image);
  return since && { service, image, since };
}

/** Returns the version of the store at which a deployment other than a rollback gave a service its files; 0 if that is forgotten. */
function deployedVersionOf(view: StoreView, { service, image }: ProjectFiles, mount: Mount): number {
  const revisions = view.revisionsOf(service.id).filter((each) => {
    const writer = writerOf(view, service, each);
    return !goesBack(writer) && writer?.spec.restores === undefined;
  });
  return firstOfLastRun(revisions, mount, image)?.specVersion ?? 0;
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
