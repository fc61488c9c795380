import { withoutPrefixLength } from '#proto/base/ip.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Task } from '#proto/types/objects.ts';
import type { AssignedVolume } from '#proto/types/volumes/assigned.ts';
import type { LogServer } from '#proto/types/volumes/database-log.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import { isOverlay } from '../../../orchestrator/endpoints.ts';
import { describeServer } from '../../../orchestrator/volumes/database/server.ts';
import type { StoreView } from '../../../store/view.ts';
import { reachOf } from '../reach.ts';

/** Returns the fields of an assigned volume that concern the log of its database. Only the two ends get the password. */
export function assignedLogOf(
  view: StoreView,
  volume: Volume,
  nodeId: NodeId,
): Pick<AssignedVolume, 'log' | 'logServer'> {
  const { log, data } = volume;
  if (log === undefined) return {};
  const { source: _, ...rest } = log;
  if (nodeId !== log.chain?.nodeId) return { log: nodeId === data?.nodeId ? log : rest };
  const described = describeServer(view, volume, log);
  if (described === undefined) return { log };
  const { started, ...server } = described;
  const task = started && addressOf(view, started);
  return { log, logServer: { ...server, ...(task && { task }) } };
}

/** Prefers an encrypted network, because the log has all data. */
function addressOf(view: StoreView, task: Task): LogServer['task'] {
  const usable = task.networks.flatMap(({ networkId, addresses: [address] }) => {
    const network = view.networks.get(networkId);
    return network && address && isOverlay(network) && !network.spec.ingress ? { network, address } : [];
  });
  const chosen = usable.find(({ network }) => network.encryption) ?? usable[0];
  if (chosen === undefined) return undefined;
  const { zone, service } = reachOf(view, task).reach ?? {};
  return {
    networkId: chosen.network.id,
    networkName: chosen.network.spec.name,
    address: withoutPrefixLength(chosen.address),
    ...(zone && { zone }),
    ...(service && { service }),
  };
}
