import type { EndpointInfo, NetworkPeer, NetworkState } from '#proto/types/assignments.ts';
import { MESH_SLOTS_MAX, meshContainerAddress, meshProbeAddress } from '#proto/types/mesh.ts';
import type { PlanContext } from '../context.ts';
import { flowsTo, mayGetConnections, type StaleFlows } from '../stale-flows.ts';

/** Any port is refused at that address; this is the one of the discard service. */
const PROBE_PORT = 9;

/**
 * Returns the addresses (host:port) at which a node's kernel responds without its daemon; none if another node has its address.
 * The one in the mesh takes the path of the tasks' packets. The other also responds if the kernel cannot reject packets.
 */
export function probeAddresses({ mesh, peers }: PlanContext, peer: NetworkPeer): string[] {
  if (mesh === undefined || peers[peer.nodeId] === undefined) return [];
  return [`${meshProbeAddress(mesh.pool, peer.meshIndex)}:${PROBE_PORT}`, peer.peerAddr];
}

/** Returns the flows to a lost node's containers. In the mesh, these include containers that the managers no longer list. */
export function lostFlows(context: PlanContext, cluster: NetworkState, peer: NetworkPeer): StaleFlows[] {
  const index = context.peers[peer.nodeId];
  const endpoints = endpointsOn(cluster, peer);
  // The machine's address now leads to another node's tasks.
  if (index === undefined)
    return flowsTo(
      endpoints.map(({ routeTarget: _, ...rest }) => rest),
      'lost',
      context,
    );
  const slots = Array.from({ length: MESH_SLOTS_MAX }, (_, i) => ({
    networks: [],
    meshAddr: meshContainerAddress(cluster.self.meshPool, index, i + 1),
  }));
  return flowsTo([...endpoints, ...slots], 'lost', context);
}

/** Whether new connections may still go to a node that is down, because a service has no other task. */
export function isStillBalanced(cluster: NetworkState, peer: NetworkPeer): boolean {
  return endpointsOn(cluster, peer).some(
    (endpoint) => endpoint.serviceId !== '' && mayGetConnections(endpoint),
  );
}

function endpointsOn({ endpoints }: NetworkState, { nodeId }: NetworkPeer): EndpointInfo[] {
  return [...endpoints.values()].filter((endpoint) => endpoint.nodeId === nodeId);
}
