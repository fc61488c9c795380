import { parseAddress } from '#proto/base/ip.ts';
import type { NetworkPeer, NetworkState } from '#proto/types/assignments.ts';
import { MARK_INDEX_BITS } from '../names.ts';

/*
 * Several nodes can report the same address: a node stays in the cluster until it is removed, even if its server was
 * reinstalled or its DHCP lease went to another machine. The kernel identifies peers by address, so one node is chosen.
 */

type Claim = Pick<NetworkPeer, 'nodeId' | 'meshIndex' | 'dataPathAddr' | 'addresses' | 'up'>;

/** The other nodes as one node sees them. */
export interface ChosenPeers {
  /** Mesh index of every node to which packets can be sent, by node id. */
  readonly peers: Readonly<Record<string, number>>;
  /** The nodes whose address or mesh index belongs to another node. Their tasks cannot be reached. */
  readonly displaced: readonly string[];
  /** Set if another node has won this node's address: the id of the node that now gets the packets. */
  readonly displacedBy?: string;
}

/** Chooses one node for each address and mesh index, by the same rule on all nodes. `own` has this node's addresses. */
export function choosePeers(
  { self, peers }: Pick<NetworkState, 'self' | 'peers'>,
  own: Pick<Claim, 'dataPathAddr' | 'addresses'>,
): ChosenPeers {
  const claims = [...peers.values()].filter((peer) => peer.nodeId !== self.nodeId && hasPath(peer));
  const taken = new Set<string | number>([own.dataPathAddr, self.meshIndex]);
  const chosen: Claim[] = [];
  const displaced: string[] = [];
  for (const claim of claims.sort(bestFirst)) {
    if (taken.has(claim.dataPathAddr) || taken.has(claim.meshIndex)) displaced.push(claim.nodeId);
    else {
      taken.add(claim.dataPathAddr).add(claim.meshIndex);
      chosen.push(claim);
    }
  }
  const rival = claims.find(({ dataPathAddr }) => dataPathAddr === own.dataPathAddr);
  const isDisplaced = rival !== undefined && bestFirst(rival, { ...self, ...own, up: true }) < 0;
  return {
    peers: Object.fromEntries(chosen.sort(byId).map(({ nodeId, meshIndex }) => [nodeId, meshIndex])),
    displaced: displaced.sort(),
    ...(isDisplaced ? { displacedBy: rival.nodeId } : {}),
  };
}

/** Whether a node has a valid mesh index and data path address. Managers assign the index shortly after it joins. */
export function hasPath({ meshIndex, dataPathAddr }: Pick<Claim, 'meshIndex' | 'dataPathAddr'>): boolean {
  return meshIndex > 0 && meshIndex < 2 ** MARK_INDEX_BITS && isMachineAddress(dataPathAddr);
}

/** Nodes that are up come first, then those with the address on an interface, then those that probably joined later. */
function bestFirst(a: Claim, b: Claim): number {
  const holds = ({ addresses, dataPathAddr }: Claim): number => Number(addresses.includes(dataPathAddr));
  return Number(b.up) - Number(a.up) || holds(b) - holds(a) || b.meshIndex - a.meshIndex || byId(a, b);
}

function byId(a: Claim, b: Claim): number {
  return a.nodeId < b.nodeId ? -1 : 1;
}

/** Whether the text is a unicast IPv4 address: neither in 0.0.0.0/8, nor multicast or above. */
function isMachineAddress(text: string): boolean {
  const address = parseAddress(text) ?? 0;
  return address >= 0x01000000 && address < 0xe0000000;
}
