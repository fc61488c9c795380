import type { Demand } from '../demand.ts';
import type { NodeLoad } from '../node-load.ts';

/**
 * Chooses nodes for tasks with the same demand, so that the service is spread evenly: first over the values of each
 * placement preference, then over nodes. Services with equal requirements use the same object one after the other.
 */
export interface Spread {
  /** Starts with another service or revision. `used` returns the node of each task of the service. */
  begin(demand: Demand, used: () => readonly NodeLoad[]): void;
  /** The best node with enough free resources; undefined if there is none. */
  choose(): NodeLoad | undefined;
  /** Must be called after the task was added to the load of the chosen node. */
  assigned(): void;
  /** After `choose` has found no node: whether it would find none for other services either. */
  readonly isFull: boolean;
  /** Must be called before `begin` for each node that may have become a better choice. */
  reopen(row: number): void;
}

const NO_NODES: readonly NodeLoad[] = [];

/** The `used` of a service without tasks on nodes. */
export function noNodes(): readonly NodeLoad[] {
  return NO_NODES;
}
