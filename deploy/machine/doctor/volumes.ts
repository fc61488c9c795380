import type { Transport } from '#proto/api/client.ts';
import type { CopyView, VolumeView } from '#proto/api/volumes.ts';
import type { Finding } from '../../cli/findings/finding.ts';
import { readVolumes } from '../../cli/progress/volume-status.ts';

/** Returns the data that is unprotected or left over; nothing on a worker. Failed requests are left to other checks to report. */
export async function findVolumeProblems(client: Transport): Promise<Finding[]> {
  return checkVolumes(await readVolumes(client).catch(() => []));
}

export function checkVolumes(volumes: readonly VolumeView[]): Finding[] {
  return volumes.flatMap((volume) => [
    ...checkUsers(volume),
    ...volume.Copies.flatMap((copy) => checkCopy(volume.Name, copy)),
  ]);
}

function checkUsers({ Users }: VolumeView): Finding[] {
  return Users.flatMap(({ Warning }) => (Warning === undefined ? [] : { level: 'warning', what: Warning }));
}

/** A copy that a move has left is deleted by its node. */
function checkCopy(name: string, { Kind, Node, Path, Until }: CopyView): Finding[] {
  if (Kind === 'local' || Until !== undefined) return [];
  const copy = Kind === 'stray' ? `a stray copy on ${Node}` : `a copy that ${Node} has set aside in ${Path}`;
  const advice = `save what you need of it, then delete it: shoal volume rm --node ${Node} ${name}`;
  return [{ level: 'warning', what: `volume ${name} has ${copy}, which no task gets`, advice }];
}
