import type { ApiService } from '../service-spec.ts';
import { type Client, readKnownVolumes } from './requests.ts';
import { statusText } from './text.ts';

/** Returns a line for each volume of these services that has an operation or is lost. Asks only if they have mounts. */
export async function volumeStatusOf(client: Client, services: readonly ApiService[]): Promise<string[]> {
  const ids = services.filter(({ Spec }) => 'Mounts' in Spec.TaskTemplate.ContainerSpec).map(({ ID }) => ID);
  if (ids.length === 0) return [];
  return (await readKnownVolumes(client))
    .filter(({ Users }) => Users.some(({ ServiceID, Bound }) => Bound && ids.includes(ServiceID)))
    .flatMap((volume) => statusText(volume) ?? []);
}
