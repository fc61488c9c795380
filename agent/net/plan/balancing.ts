import { isIpv6 } from '#proto/base/ip.ts';
import { seededRandom } from '#proto/base/random.ts';
import type { EndpointInfo, ServiceInfo } from '#proto/types/assignments.ts';
import type { PortConfig } from '#proto/types/specs.ts';
import type { MeshContext } from './context.ts';
import { hash } from './names.ts';

/* How nftables chooses the task of a new connection. */

/** An address of a task that gets new connections. */
export interface Target {
  readonly address: string;
  /** Identifies the task's replica. A task that replaces another has the same value. */
  readonly replica: string;
}

/**
 * Number of hash buckets of client addresses for affinity. Each bucket belongs to one replica. With 512 buckets, the shares
 * of 10 replicas deviate by about 14 %. nft needs 25 µs per bucket when a task is added or removed.
 */
const PARTS = 512;
/** With more replicas than this, some replicas would get no bucket. */
const STABLE_REPLICAS_MAX = PARTS / 4;
/** All nodes use the same seed, so that a client reaches the same task through each of them. */
export const AFFINITY_SEED = 0x5a;

/**
 * Returns the tasks that get new connections: the active ones, or those on standby if none is active. The fallback helps
 * when the nodes of all tasks are wrongly marked as down, for example by overloaded managers.
 */
export function balancedEndpoints(endpoints: readonly EndpointInfo[]): readonly EndpointInfo[] {
  const active = endpoints.filter((endpoint) => endpoint.active);
  return active.length > 0 ? active : endpoints.filter((endpoint) => endpoint.standby);
}

/**
 * Returns the tasks to which a service's names lead: those that get new connections, or else those that are starting. Published
 * ports and routes never lead to the latter.
 */
export function namedEndpoints(endpoints: readonly EndpointInfo[]): readonly EndpointInfo[] {
  const balanced = balancedEndpoints(endpoints);
  return balanced.length > 0 ? balanced : endpoints.filter(({ startPhase }) => startPhase === 'starting');
}

/** Returns the addresses of the tasks that get new connections from this node. */
export function targetsOf(
  mesh: Pick<MeshContext, 'nodeId'> | undefined,
  { service, endpoints }: { readonly service?: ServiceInfo; readonly endpoints: readonly EndpointInfo[] },
  addressesOf: (endpoint: EndpointInfo) => string | readonly string[],
  choose = balancedEndpoints,
): Target[] {
  const reachable = endpoints.filter((endpoint) => [addressesOf(endpoint)].flat().length > 0);
  const reached = choose(reachable).flatMap((endpoint) => {
    const addresses = [addressesOf(endpoint)].flat();
    return addresses.map((address) => ({ address, replica: replicaOf(endpoint), nodeId: endpoint.nodeId }));
  });
  const local = service?.preferLocal ? reached.filter(({ nodeId }) => nodeId === mesh?.nodeId) : [];
  return local.length > 0 ? local : reached;
}

/** Returns the slot; the node id for a global service (slot 0); the task id if the manager sent no slot (release 0.2.0). */
export function replicaOf({ slot, nodeId, taskId }: EndpointInfo): string {
  if (slot === undefined) return taskId;
  return slot === 0 ? nodeId : String(slot);
}

/** Where a chain sends new connections: to one address, or to several by round robin or by a hash of the client. */
export interface Destinations {
  /** With affinity, one entry per hash bucket, so an address can appear many times. */
  readonly addresses: readonly string[];
  readonly byClient?: true;
  /** Hash the destination port instead of the source address: the proxy encodes the client in it (published/proxied.ts). */
  readonly clientIsPort?: true;
  /** Restricts the rule to this protocol and sets the destination port. By default: all protocols, port unchanged. */
  readonly port?: Pick<PortConfig, 'protocol' | 'targetPort'>;
}

/** Returns the destinations of connections to a service, or to its published `port`; undefined if it has no task. */
export function destinationsOf(
  targets: readonly Target[],
  service: ServiceInfo | undefined,
  port?: Destinations['port'],
): Destinations | undefined {
  if (targets.length === 0) return undefined;
  const byClient = service?.clientAffinity === true && targets.length > 1;
  const chosen = byClient ? targetOfEachPart(targets) : targets;
  return {
    addresses: chosen.map(({ address }) => address),
    ...(byClient ? { byClient } : {}),
    ...(port === undefined ? {} : { port }),
  };
}

/** Returns the nft rule that sends new connections to the destinations. */
export function dnatRule({ addresses, byClient, clientIsPort, port }: Destinations): string {
  const [first = ''] = addresses;
  const v6 = isIpv6(first);
  const to = `${port === undefined ? '' : `meta l4proto ${port.protocol} `}dnat to`;
  if (addresses.length === 1)
    return `${to} ${port === undefined ? first : `${v6 ? `[${first}]` : first}:${port.targetPort}`}`;
  const suffix = port === undefined ? '' : ` . ${port.targetPort}`;
  const map = `map { ${addresses.map((address, i) => `${i} : ${address}${suffix}`).join(', ')} }`;
  if (!byClient) return `${to} numgen inc mod ${addresses.length} ${map}`;
  const seed = `0x${AFFINITY_SEED.toString(16)}`;
  const client = clientIsPort ? 'tcp dport' : `${v6 ? 'ip6' : 'ip'} saddr`;
  return `${to} jhash ${client} mod ${addresses.length} seed ${seed} ${map}`;
}

/**
 * Returns the target for each hash bucket of client addresses. With rendezvous hashing, only the clients of a removed
 * replica move, and a new replica takes an equal share from all others. A replica with several addresses divides its buckets
 * among them. Above STABLE_REPLICAS_MAX targets, each target simply gets one bucket.
 */
function targetOfEachPart(targets: readonly Target[]): readonly Target[] {
  if (targets.length > STABLE_REPLICAS_MAX) return targets;
  const best: (readonly Target[])[] = [];
  const scores = new Float64Array(PARTS).fill(-1);
  for (const [replica, own] of Map.groupBy(targets, (target) => target.replica)) {
    const random = seededRandom(hash(replica));
    for (let part = 0; part < PARTS; part++) {
      const score = random.next();
      if (score <= (scores[part] as number)) continue;
      scores[part] = score;
      best[part] = own;
    }
  }
  return best.map((own, part) => own[part % own.length] as Target);
}
