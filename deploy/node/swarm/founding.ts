import { newPrivateKey, signingRequest } from '#agent/session/keys.ts';
import { chooseIngressSubnet, chooseMeshPool } from '#manager/allocator/pools.ts';
import type { InitRequest } from '#manager/api/convert/swarm-requests.ts';
import { newClusterState } from '#manager/ca/found.ts';
import { unlockKeyFor } from '#manager/ca/unlock-key.ts';
import { mergedSpec } from '#manager/control/cluster.ts';
import { CLUSTER_DEFAULTS } from '#manager/control/cluster-defaults.ts';
import { suppliedRoot } from '#manager/control/root.ts';
import { initialNetworks } from '#manager/leader/bootstrap.ts';
import type { Change } from '#manager/store/changes.ts';
import type { Clock } from '#proto/base/clock.ts';
import { NS_PER_MS } from '#proto/base/duration.ts';
import { formatAddress, formatSubnet } from '#proto/base/ip.ts';
import type { Random } from '#proto/base/random.ts';
import type { TlsIdentity } from '#proto/rpc/types.ts';
import { FIRST_EPOCH, type NodeId } from '#proto/types/ids.ts';
import type { Cluster } from '#proto/types/objects.ts';
import type { IpamConfig } from '#proto/types/specs.ts';

/** The initial state of a new swarm: the identity of its first node, and the first content of the store. */
export interface NewSwarm {
  readonly nodeId: NodeId;
  readonly identity: TlsIdentity;
  readonly changes: readonly Change[];
}

/**
 * Creates a swarm's root certificate, its first manager's certificate and the initial store. Writes nothing to disk. Throws
 * for settings that `manager/control` refuses. `routes` are the subnets to which this machine has a route.
 */
export async function newSwarm(
  request: InitRequest,
  modules: { readonly clock: Clock; readonly random: Random },
  routes: readonly string[] = [],
): Promise<NewSwarm> {
  const spec = mergedSpec(CLUSTER_DEFAULTS, request.spec);
  const { addressPools, subnetBits, root } = request;
  const meshPool = chooseMeshPool(request.meshPool, { routes, addressPools });
  const key = newPrivateKey();
  const founded = await newClusterState(
    await signingRequest(key),
    {
      lifetimeMs: spec.nodeCertExpiryNs / NS_PER_MS,
      ...(root && { rootCa: suppliedRoot(root.certificate, root.key, modules.clock.wallMs()) }),
    },
    modules,
  );
  const { nodeId, rootCa, joinSecrets } = founded;
  const cluster = {
    id: founded.clusterId,
    spec,
    rootCa,
    joinSecrets,
    ...{ addressPools, subnetBits, meshPool },
    dataPathPort: request.dataPathPort,
    epoch: FIRST_EPOCH,
    ...unlockKeyFor({ spec }, false, modules.random),
  };
  const node = {
    id: nodeId,
    spec: { role: 'manager', availability: request.availability },
    role: 'manager',
    status: { state: 'unknown', sinceMs: Math.floor(modules.clock.wallMs()) },
    certificateExpiresAtMs: founded.expiresAtMs,
    certificateKey: founded.keyDigest,
  } as const;
  return {
    nodeId,
    identity: { certificate: founded.certificate, key, roots: rootCa.certificate },
    changes: [
      { kind: 'putCluster', cluster },
      { kind: 'putNode', node },
      { kind: 'setNodeSpec', nodeId: node.id, spec: node.spec },
      ...initialNetworks(modules.random, ingressAddresses(cluster, routes)),
    ],
  };
}

function ingressAddresses(
  pools: Pick<Cluster, 'addressPools' | 'subnetBits' | 'meshPool'>,
  routes: readonly string[],
): IpamConfig {
  const subnet = chooseIngressSubnet(pools.addressPools, pools.subnetBits, pools.meshPool, routes);
  return { subnet: formatSubnet(subnet), gateway: formatAddress(subnet.first + 1) };
}
