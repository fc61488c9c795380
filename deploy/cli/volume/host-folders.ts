import { decodeBody } from '#manager/api/convert/fields.ts';
import { serviceSpec } from '#manager/api/convert/service-spec.ts';
import { cannotLeaveText } from '#manager/orchestrator/volumes/host-folders.ts';
import { PLACE_SETTINGS } from '#proto/types/settings/place-table.ts';
import { tiedNodeOf } from '#proto/types/volumes/host-folders.ts';
import type { ApiService } from '../service-spec.ts';
import type { Client } from './requests.ts';

/** Returns a line for each service that host folders keep on a node. */
export async function tiedServiceLines(client: Client, nodeId: string, node: string): Promise<string[]> {
  const filters = JSON.stringify({ label: [`${PLACE_SETTINGS.hostFolderNode.label}=${nodeId}`] });
  const services = await client.call<ApiService[]>('GET', '/services', { query: { filters } });
  return services
    .map(({ Spec }) => decodeBody(serviceSpec, Spec))
    .filter((spec) => tiedNodeOf(spec) === nodeId)
    .map((spec) => cannotLeaveText(spec, node));
}
