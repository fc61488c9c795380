import { invalid, ShoalError } from '#proto/base/errors.ts';
import type { NetworkSpec } from '#proto/types/specs.ts';
import type { StoreView } from '../store/view.ts';

/** Docker's driver option with the VXLAN ids of a network, separated by commas. */
export const VXLAN_IDS = 'com.docker.network.driver.overlay.vxlanid_list';

/** The VXLAN id of the mesh between nodes, which carries published ports. Automatically allocated ids are higher. */
const MESH_VNI = 4096;
const VNI_MAX = 2 ** 24 - 1;

/** The requested VXLAN id; undefined if the network leaves the choice to Shoal. */
export function requestedVxlanId({ options }: NetworkSpec): number | undefined {
  const [first = ''] = (options?.[VXLAN_IDS] ?? '').split(',');
  return /^\s*\d+\s*$/.test(first) ? Number(first) : undefined;
}

/** Returns the requested id, else the lowest free id; undefined if the requested id is taken or no id is free. */
export function chooseVni(spec: NetworkSpec, taken: ReadonlySet<number | undefined>): number | undefined {
  const requestedId = requestedVxlanId(spec);
  if (requestedId !== undefined) return taken.has(requestedId) ? undefined : requestedId;
  for (let vni = MESH_VNI + 1; vni <= VNI_MAX; vni++) if (!taken.has(vni)) return vni;
  return undefined;
}

/** Checks requested VXLAN ids. Throws INVALID_ARGUMENT for invalid ids and CONFLICT for one that is in use. */
export function checkVxlanIds(view: StoreView, spec: NetworkSpec): void {
  const text = spec.options?.[VXLAN_IDS];
  if (text === undefined) return;
  for (const id of text.split(','))
    if (!/^\s*\d+\s*$/.test(id) || Number(id) < 1 || Number(id) > VNI_MAX)
      throw invalid(
        `invalid vxlan id value ${JSON.stringify(id)} passed in ${VXLAN_IDS}: expected a number from 1 to ${VNI_MAX}`,
      );
  const requestedId = requestedVxlanId(spec);
  if (requestedId === MESH_VNI) throw taken(requestedId, 'the nodes themselves, for published ports');
  const other = [...view.networks.all()].find(
    (network) => (network.vni ?? requestedVxlanId(network.spec)) === requestedId,
  );
  if (requestedId !== undefined && other !== undefined)
    throw taken(requestedId, `network '${other.spec.name}' (${other.id})`);
}

function taken(vni: number, by: string): ShoalError {
  return new ShoalError('CONFLICT', `vxlan id ${vni} is used by ${by}: choose another in ${VXLAN_IDS}`);
}
