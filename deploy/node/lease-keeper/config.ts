import type { ProcessRef } from '#agent/core/linux/processes/process.ts';
import type { KeeperOrders } from '#agent/volumes/lease-keeper.ts';
import type { TlsIdentity } from '#proto/rpc/types.ts';
import type { TaskId } from '#proto/types/ids.ts';

/** The daemon to which a lease keeper belongs. */
export interface KeeperPlace {
  readonly instance: string;
  readonly execRoot: string;
  readonly dataRoot: string;
}

export interface LeasedTask {
  readonly id: TaskId;
  readonly init: ProcessRef;
  readonly netns: string;
}

export interface KeeperWork {
  /** A keeper of another release ends, and the daemon starts its own. All releases must agree on this field only. */
  readonly release: string;
  readonly place: KeeperPlace;
  readonly orders: KeeperOrders;
  readonly tasks: readonly LeasedTask[];
  /** The addresses of the other nodes' managers. Empty while a daemon starts; the former ones then count. */
  readonly managers: readonly string[];
  readonly identity: TlsIdentity;
}

/** The file that the daemon writes for its keeper. It has the node's key, so it lies in memory. Without work, the keeper ends. */
export interface KeeperConfig {
  readonly work?: KeeperWork;
}
