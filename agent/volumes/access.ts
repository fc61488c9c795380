import { refused } from '#proto/base/errors.ts';
import type { AssignedOperation, AssignedVolume } from '#proto/types/volumes/assigned.ts';
import { holdsTasks } from '#proto/types/volumes/rules.ts';
import { DATA } from '../core/files/volume-state.ts';
import type { VolumeContainer, VolumeDisk } from './disk.ts';
import { lostData, outdatedData } from './plan/admission.ts';
import { hasData, isOutdated } from './plan/next-change.ts';

const NAMES_SHOWN_MAX = 5;

/**
 * Returns the folder that a phase of a move or backup reads. Throws FAILED_PRECONDITION if it does not have the newest data,
 * if another file system is mounted inside it, or if a container writes to it while its tasks should be stopped.
 */
export async function readableData(
  volume: AssignedVolume,
  operation: AssignedOperation,
  disk: Pick<VolumeDisk, 'read' | 'dataPath' | 'containers'>,
): Promise<string> {
  const { id: name, data } = volume;
  if (data === undefined) throw refused(`volume ${name} has no data that tasks follow`);
  const [local, path] = [await disk.read(name), disk.dataPath(name)];
  if (!hasData(local, data.stamp)) throw refused(lostData(name, data, local, path));
  if (isOutdated({ volume, local })) throw refused(outdatedData(name));
  const mountPoint = local.folder?.mountPoint;
  if (mountPoint?.includes(`/${name}/${DATA}/`))
    throw refused(
      `volume ${name}: a copy would lack the files of the file system that is mounted at ${mountPoint}: unmount it, or make it a volume of its own`,
    );
  const writers = holdsTasks(operation)
    ? disk.containers(name).filter((each) => each.isRunning && each.writes)
    : [];
  if (writers.length === 0) return path;
  throw refused(
    `volume ${name} cannot be copied completely while these containers write to it: ${namesOf(writers)}: stop them, and try again`,
  );
}

export function namesOf(containers: readonly VolumeContainer[]): string {
  const names = containers.slice(0, NAMES_SHOWN_MAX).map(({ name }) => name);
  const more = containers.length - names.length;
  return `${names.join(', ')}${more > 0 ? ` and ${more} more` : ''}`;
}
