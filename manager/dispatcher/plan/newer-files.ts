import type { AssignedTask } from '#proto/types/assignments.ts';
import type { Service, Task } from '#proto/types/objects.ts';
import { settingsOf, volumeSettingsOf } from '#proto/types/settings/read.ts';
import type { Mount } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { servicesOfStack, stackOf } from '../../orchestrator/stacks.ts';
import { lastFilesOf } from '../../orchestrator/volumes/project-files.ts';
import type { StoreView } from '../../store/view.ts';

/* A task of a service that is behind must not write its own files over the newer ones of a shared directory. Pure. */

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
  const stack = service && stackOf(service);
  return stack === undefined ? undefined : lastFilesOf(view, servicesOfStack(view, stack), mount)?.image;
}

/** A one-off job belongs to no stack, and counts as the service that it was made from. */
function stackServiceOf(view: StoreView, task: Task): Service | undefined {
  const service = view.services.get(task.serviceId);
  const { oneOffOf } = settingsOf(service?.spec);
  return oneOffOf === undefined ? service : view.services.byName(oneOffOf);
}
