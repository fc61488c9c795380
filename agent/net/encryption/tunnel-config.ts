import { type EncryptionMode, sendingKeyOf } from '#proto/types/encryption.ts';
import { encryptedPorts, overlaysInUse, type PlanContext } from '../plan/context.ts';
import { routerNamespace } from '../plan/names.ts';
import { ROUTER_DEVICE } from '../plan/node.ts';
import type { PlanInput } from '../plan/plan.ts';
import type { TunnelConfig, TunnelNetwork } from '../tunnel/config.ts';

const MODE: EncryptionMode = 'userspace';

/** Returns the configuration of the tunnel process for this plan. */
export function tunnelConfigOf(
  { cluster, sandboxes }: Pick<PlanInput, 'cluster' | 'sandboxes'>,
  { mesh, routers, peers, netnsDir }: Pick<PlanContext, 'mesh' | 'routers' | 'peers' | 'netnsDir'>,
): TunnelConfig {
  if (mesh === undefined || Object.values(routers).every(({ encryption }) => encryption !== MODE))
    return { local: '', port: 0, peers: [], networks: [] };
  const networks = [...overlaysInUse(cluster, sandboxes.values())].flatMap(([id, info]): TunnelNetwork[] => {
    const { encryption, vni } = info;
    const sendingKey = encryption && sendingKeyOf(encryption);
    if (encryption?.mode !== MODE || sendingKey === undefined) return [];
    const netns = `${netnsDir}/${routerNamespace(id)}`;
    return [{ vni, netns, device: ROUTER_DEVICE, keys: encryption.keys, sendingKey: sendingKey.id }];
  });
  const others = [...(cluster?.peers.values() ?? [])].filter(({ nodeId }) => peers[nodeId] !== undefined);
  return {
    local: mesh.local,
    ...(mesh.source !== mesh.local && { source: mesh.source }),
    port: encryptedPorts(mesh.port)[MODE],
    peers: others.map(({ dataPathAddr }) => dataPathAddr).sort(),
    networks: networks.sort((a, b) => a.vni - b.vni),
  };
}
