import { callApi } from '#proto/api/client.ts';
import { decodeBody } from '#proto/api/specs/fields.ts';
import { serviceSpec } from '#proto/api/specs/service-spec.ts';
import { writtenFilesText } from '#proto/types/file-origins.ts';
import { PLACE_SETTINGS } from '#proto/types/settings/place-table.ts';
import { cannotLeaveText, tiedNodeOf } from '#proto/types/volumes/host-folders.ts';
import type { Client } from './requests.ts';

/** Returns a line for each service that host folders or changed bound files keep on a node. */
export async function tiedServiceLines(client: Client, nodeId: string, node: string): Promise<string[]> {
  const filters = { label: [`${PLACE_SETTINGS.hostFolderNode.label}=${nodeId}`] };
  const services = await callApi(client, 'GET /services', { query: { filters } });
  const ofFolders = services
    .map(({ Spec }) => decodeBody(serviceSpec, Spec))
    .filter((spec) => tiedNodeOf(spec) === nodeId)
    .map((spec) => cannotLeaveText(spec, node));
  const tasks = await callApi(client, 'GET /tasks', {
    query: { filters: { node: [nodeId], 'desired-state': ['running'] } },
  });
  const ids = new Set(
    tasks.filter(({ Slot, HasWrittenFiles }) => Slot && HasWrittenFiles).map(({ ServiceID }) => ServiceID),
  );
  const writers = await Promise.all([...ids].map((id) => callApi(client, 'GET /services/{id}', { id })));
  return [...ofFolders, ...writers.map(({ Spec }) => writtenFilesText(Spec.Name, node))];
}
