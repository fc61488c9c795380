import type { Transport } from '#proto/api/client.ts';
import { callApi } from '#proto/api/client.ts';
import type { VolumeView } from '#proto/api/volumes.ts';
import { statusText } from '../volume-text.ts';

/** Returns a line for each volume of these services that has an operation or is lost. */
export async function volumeStatusOf(client: Transport, ids: readonly string[]): Promise<string[]> {
  if (ids.length === 0) return [];
  return (await readVolumes(client))
    .filter(({ Users }) => Users.some(({ ServiceID, Bound }) => Bound && ids.includes(ServiceID)))
    .flatMap((volume) => statusText(volume) ?? []);
}

export function readVolumes(client: Transport): Promise<readonly VolumeView[]> {
  return callApi(client, 'GET /shoal/volumes');
}
