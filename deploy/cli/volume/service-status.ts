import { type Client, readKnownVolumes } from './requests.ts';
import { statusText } from './text.ts';

/** Returns a line for each volume of these services that has an operation or is lost. */
export async function volumeStatusOf(client: Client, ids: readonly string[]): Promise<string[]> {
  if (ids.length === 0) return [];
  return (await readKnownVolumes(client))
    .filter(({ Users }) => Users.some(({ ServiceID, Bound }) => Bound && ids.includes(ServiceID)))
    .flatMap((volume) => statusText(volume) ?? []);
}
