import { ConditionKind, conditionMessage } from '#proto/types/conditions.ts';
import type { Cluster, Network, Node } from '#proto/types/objects.ts';
import { type ClusterWireguard, WIREGUARD_PORT, WIREGUARD_STAGES } from '#proto/types/wireguard.ts';
import type { Update } from '../../store/changes.ts';
import { withoutStoredFields } from '../../store/unstored.ts';
import type { StoreView } from '../../store/view.ts';
import { nodeNameOf } from '../slots.ts';

/* Takes a cluster to WireGuard and back, one stage at a time. */

/**
 * Returns the write of the next stage; undefined if the switch is complete, or a node is not ready for it. An encrypted network
 * begins the switch, and reverses the way back.
 */
export function nextWireguardStage(view: StoreView): Update | undefined {
  const { cluster } = view;
  if (cluster === undefined) return undefined;
  const current = cluster.wireguard;
  if ((current === undefined || current.isSwitchingOff) && encryptedNetworks(view).length > 0)
    return withWireguard(cluster, switchedOn(current));
  if (current === undefined || !isSwitching(current)) return undefined;
  if ([...view.nodes.all()].some((node) => whyNotReady(view, node, current))) return undefined;
  const stage = WIREGUARD_STAGES[WIREGUARD_STAGES.indexOf(current.stage) + (current.isSwitchingOff ? -1 : 1)];
  return withWireguard(cluster, stage && { ...current, stage });
}

/** Also returns removed networks on which tasks are still stopping. */
export function encryptedNetworks({ networks }: StoreView): Network[] {
  return [...networks.all()].filter(({ encryption }) => encryption !== undefined);
}

/** Returns the settings with which the switch to WireGuard begins or goes on. */
export function switchedOn(current: ClusterWireguard | undefined): ClusterWireguard {
  const { isSwitchingOff: _, ...settings } = current ?? { port: WIREGUARD_PORT, stage: 'accept' };
  return settings;
}

export function isSwitching({ stage, isSwitchingOff = false }: ClusterWireguard): boolean {
  return isSwitchingOff || stage !== 'require';
}

/**
 * Returns what a node lacks for the current stage. A node that is down counts too: its containers may run on, and the next
 * stage would cut them off. The way back needs no working tunnel.
 */
export function whyNotReady(
  view: StoreView,
  node: Node,
  { stage, port, isSwitchingOff, keyRotations }: ClusterWireguard,
): string | undefined {
  const own = node.description?.wireguard;
  if (isSwitchingOff && (own === undefined || own.stage === stage)) return undefined;
  if (node.status.state !== 'ready') return `it is ${node.status.state}: start it, or remove it`;
  if (own?.stage !== stage)
    return (
      conditionMessage(node, ConditionKind.NoTunnel) ??
      conditionMessage(node, ConditionKind.TunnelBroken) ??
      'it has not set up its tunnel yet'
    );
  if (own.keyRotations !== keyRotations)
    return 'it has not replaced its key yet: check that Shoal runs there';
  if (own.unreached.length === 0) return undefined;
  const names = own.unreached.map((id) => nodeNameOf(view.nodes, id)).join(', ');
  return `no packet of full size comes back from ${names}: if Shoal runs there, allow UDP port ${port} between them, in the provider's firewall too`;
}

/** Returns what the first node lacks, by name. */
export function firstObstacle(view: StoreView, wireguard: ClusterWireguard): string | undefined {
  const reasons = [...view.nodes.all()].flatMap((node) => {
    const reason = whyNotReady(view, node, wireguard);
    return reason === undefined ? [] : `node ${nodeNameOf(view.nodes, node.id)}: ${reason}`;
  });
  return reasons.sort()[0];
}

export function withWireguard(cluster: Cluster, wireguard: ClusterWireguard | undefined): Update {
  const { id, version, settingsVersion = version } = cluster;
  const { wireguard: _, ...rest } = withoutStoredFields(cluster);
  return {
    expects: [{ table: 'cluster', id, version }],
    changes: [{ kind: 'putCluster', cluster: { ...rest, settingsVersion, ...(wireguard && { wireguard }) } }],
  };
}
