import { withoutPrefixLength } from '#proto/base/ip.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Task } from '#proto/types/objects.ts';
import { withPinnedImage } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import type { AssignedVolume } from '#proto/types/volumes/assigned.ts';
import type { DatabaseLog, LogServer } from '#proto/types/volumes/database-log.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import { isOverlay } from '../../../orchestrator/endpoints.ts';
import { boundTasksOf, isOnNode, mountsOf } from '../../../orchestrator/volumes/bindings.ts';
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
  const logServer = serverOf(view, volume, log);
  return { log, ...(logServer && { logServer }) };
}

/** Describes the server as its task runs it, or else as its service would. */
function serverOf(view: StoreView, volume: Volume, { serviceId }: DatabaseLog): LogServer | undefined {
  const [started] = boundTasksOf(view, volume)
    .filter((each) => each.serviceId === serviceId && each.nodeId === volume.data?.nodeId)
    .filter((each) => isOnNode(each) && each.state >= TaskState.Starting)
    .sort((a, b) => b.state - a.state);
  const slot = started?.slot ?? volume.users.find((user) => user.serviceId === serviceId)?.slot ?? 1;
  const specVersion = started?.specVersion ?? view.services.get(serviceId)?.specVersion ?? 0;
  const revision = view.revision(serviceId, specVersion);
  if (revision === undefined) return undefined;
  const { image, registryAuth } = withPinnedImage(revision.task).container;
  const task = started && addressOf(view, started.task);
  return {
    image: { image, ...(registryAuth && { registryAuth }) },
    mounts: mountsOf(view, { serviceId, specVersion, slot }).map(({ source, target, volume: options }) => ({
      ...{ volume: source, target },
      ...(options?.subpath && { subpath: options.subpath }),
    })),
    ...(task && { task }),
  };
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
