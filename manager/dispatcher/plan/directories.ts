import type { AssignedTask } from '#proto/types/assignments.ts';
import type { Task } from '#proto/types/objects.ts';
import { volumeSettingsOf } from '#proto/types/settings/read.ts';
import { TaskState } from '#proto/types/states.ts';
import { filesMountsOf } from '#proto/types/volumes/mounted-images.ts';
import { unstoredFilesOf } from '../../migrations/004-directory-versions.ts';
import type { StoreView } from '../../store/view.ts';

/** Tells a node the versions of a new task's directories, where they differ from its revision's or a rollback has set them. Pure. */
export function directoriesOfTask(
  view: StoreView,
  task: Task,
): Pick<AssignedTask, 'newerFiles' | 'restoredFiles'> {
  const revision =
    task.status.state < TaskState.Running ? view.revision(task.serviceId, task.specVersion) : undefined;
  const mounts = (revision ? filesMountsOf(revision.task) : []).flatMap((mount) => {
    const volume = view.volumes.get(mount.source ?? '');
    // While a manager of 0.6.0 leads, nothing stores the version.
    const all = volume && (unstoredFilesOf(view, volume) ?? volume.files);
    const files = all?.find(({ subpath }) => subpath === mount.volume?.subpath);
    return files ? { ...files, target: mount.target, own: volumeSettingsOf(mount.volume).filesImage } : [];
  });
  const other = mounts.filter(({ image, own }) => image !== own).map(({ target, image }) => [target, image]);
  const restoredFiles = mounts.filter(({ isRestored }) => isRestored).map(({ target }) => target);
  return {
    ...(other.length > 0 && { newerFiles: Object.fromEntries(other) }),
    ...(restoredFiles.length > 0 && { restoredFiles }),
  };
}
