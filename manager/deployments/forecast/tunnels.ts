import { requiresTunnel } from '#proto/types/wireguard.ts';
import { encryptedNetworks } from '../../orchestrator/nodes/wireguard.ts';
import type { Change } from '../../store/changes.ts';
import { withoutStoredFields } from '../../store/unstored.ts';
import type { StoreView } from '../../store/view.ts';

/** Returns the nodes as they are after the switch to WireGuard that the first encrypted network begins. */
export function tunnelReports(view: StoreView): Change[] {
  if (requiresTunnel(view.cluster?.wireguard) || encryptedNetworks(view).length === 0) return [];
  const wireguard = {
    publicKey: '',
    stage: 'require',
    isUserspace: false,
    unreached: [],
    relayed: [],
  } as const;
  return [...view.nodes.all()].flatMap((node): Change[] => {
    if (node.description === undefined) return [];
    const description = { ...node.description, wireguard };
    return [{ kind: 'putNode', node: { ...withoutStoredFields(node), description } }];
  });
}
