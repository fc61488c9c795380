import type { NodeId } from '#proto/types/ids.ts';
import type { Addresses, InitRequest, JoinRequest, SourcedRestore } from './convert/swarm-requests.ts';

/** Swarm state of this node in GET /info. */
type LocalNodeState = 'inactive' | 'pending' | 'active' | 'error' | 'locked';

export interface LocalSwarmInfo {
  readonly state: LocalNodeState;
  /** Undefined if the node is not in a swarm. */
  readonly nodeId?: NodeId;
  /** The advertised address without its port. */
  readonly nodeAddr?: string;
  /** The reason for the state `error` or `pending`. */
  readonly error?: string;
  /** The managers this node knows. A manager lists those of the cluster instead. */
  readonly managers: readonly { readonly nodeId: NodeId; readonly addr: string }[];
}

/** Operations that change this node's membership in a swarm. Errors have Docker's messages. */
export interface SwarmLifecycle {
  /** Creates a swarm with this node as its first manager. Throws UNAVAILABLE if the node is already in one. */
  init(request: InitRequest): Promise<NodeId>;
  /** Resolves when the node has its certificate. */
  join(request: JoinRequest): Promise<void>;
  leave(force: boolean): Promise<void>;
  /** Unlocks the state of a locked manager with the cluster's unlock key. Throws UNAUTHENTICATED for a wrong key. */
  unlock(key: string): Promise<void>;
  info(): LocalSwarmInfo;
}

/** Operations on this node's membership that only Shoal's own API offers. */
export interface OperatorLifecycle {
  /** Continues the swarm with this manager alone. Throws NOT_MANAGER on other nodes. */
  recover(addresses?: Addresses): Promise<NodeId>;
  /** Encrypts this manager's stored state with a new key while it runs. Resolves when no file uses the old key. */
  rotateKey(): Promise<void>;
  /**
   * Restores a swarm from a backup with this node as its only manager. Throws UNAVAILABLE if the node is already in a
   * swarm.
   */
  restore(request: SourcedRestore, backup: AsyncIterable<Uint8Array>): Promise<NodeId>;
}
