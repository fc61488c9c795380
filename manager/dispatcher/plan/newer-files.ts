import type { AssignedTask } from '#proto/types/assignments.ts';
import type { Revision, Service, Task } from '#proto/types/objects.ts';
import { settingsOf, volumeSettingsOf } from '#proto/types/settings/read.ts';
import type { Mount } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { filesImageAt } from '#proto/types/volumes/mounted-images.ts';
import { servicesOfStack, stackOf } from '../../orchestrator/stacks.ts';
import type { StoreView } from '../../store/view.ts';

/*
 * Services that share a directory of their project get its new files one after the other, or only some do (`--only`). A task of
 * a service that is behind must not write its own files over the newer ones. Pure.
 */

/** The files that a service has for a path of a volume. */
interface Files {
  readonly image: string;
  /** The version of the store at which the service got them. */
  readonly since: number;
}

/** Tells a node the files that were deployed last for the mounts of a new task, where they are not those of its revision. */
export function newerFilesOf(view: StoreView, task: Task): Pick<AssignedTask, 'newerFiles'> {
  const revision =
    task.status.state < TaskState.Running ? view.revision(task.serviceId, task.specVersion) : undefined;
  const newer = (revision?.task.container.mounts ?? []).flatMap((mount) => {
    const own = volumeSettingsOf(mount.volume).filesImage;
    const last = own && lastImageFor(view, task, mount);
    return last && last !== own ? [[mount.target, last] as const] : [];
  });
  return newer.length === 0 ? {} : { newerFiles: Object.fromEntries(newer) };
}

function lastImageFor(view: StoreView, task: Task, mount: Mount): string | undefined {
  const service = stackServiceOf(view, task);
  if (service === undefined || filesOf(view, service, mount) === undefined) return undefined;
  return servicesOfStack(view, stackOf(service) ?? '')
    .flatMap((each) => filesOf(view, each, mount) ?? [])
    .sort((a, b) => b.since - a.since)[0]?.image;
}

/** A one-off job belongs to no stack, and counts as the service that it was made from. */
function stackServiceOf(view: StoreView, task: Task): Service | undefined {
  const service = view.services.get(task.serviceId);
  const { oneOffOf } = settingsOf(service?.spec);
  return oneOffOf === undefined ? service : view.services.byName(oneOffOf);
}

/**
 * A deployment that has gone back has brought no new files, neither with its change nor with the undoing. Returns undefined
 * for a service that still has the files of such a deployment.
 */
function filesOf(view: StoreView, service: Service, mount: Mount): Files | undefined {
  const image = filesImageAt(service.spec.task, mount);
  if (image === undefined) return undefined;
  const revisions = view.revisionsOf(service.id).filter((each) => !isUndone(view, service, each));
  const first = revisions[revisions.findLastIndex(({ task }) => filesImageAt(task, mount) !== image) + 1];
  return first && { image, since: first.specVersion };
}

function isUndone(view: StoreView, service: Service, revision: Revision): boolean {
  return view.deployments
    .byStack(stackOf(service) ?? '')
    .some(({ number, status }) => number === revision.deployment && status.stage === 'going-back');
}
