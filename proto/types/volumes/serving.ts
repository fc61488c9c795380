import type { NetworkId, NodeId } from '../ids.ts';

/** An address on an overlay network, with the node to which it is routed. */
export interface ContainerAddress {
  readonly networkId: NetworkId;
  /** In CIDR notation. */
  readonly address: string;
  readonly nodeId: NodeId;
}
