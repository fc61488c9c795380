import { codeOf, type FailureCode } from '#proto/base/errors.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import type { NetworkView } from './network-views.ts';

/** What the managers know about the users of a network. */
interface NetworkUsers {
  /** Number of addresses that tasks, other containers and virtual IPs have. */
  readonly addressCount: number;
  readonly Peers: readonly { readonly Name: string; readonly IP: string }[];
  /** The services with their tasks, by name; only if `verbose` was asked for. */
  readonly Services?: Readonly<Record<string, unknown>>;
}

/** The cluster's networks, provided by this node's manager. */
export interface ClusterNetworks {
  list(): Promise<readonly NetworkView[]> | readonly NetworkView[];
  /** Finds a network by id, name or id prefix; returns undefined if there is none. */
  find(idOrName: string): Promise<NetworkView | undefined> | NetworkView | undefined;
  usersOf(id: string, verbose: boolean): Promise<NetworkUsers>;
  /** Handles POST /networks/create; `body` is the unchanged request body. */
  create(body: unknown, caller: Caller): Promise<{ Id: string; Warning: string }>;
  remove(id: string, caller: Caller): Promise<void>;
  /** Removes unused networks and returns their names. `query` is that of POST /networks/prune. */
  prune(query: URLSearchParams, caller: Caller): Promise<readonly string[]>;
}

/** Error codes on a worker or without a leader. Requests for local networks must succeed despite these errors. */
export const NO_MANAGER_CODES = ['NOT_MANAGER', 'UNAVAILABLE', 'DEADLINE_EXCEEDED'] as const;

/** Returns the result of `ask`, or `otherwise` if it fails with one of the `tolerated` error codes. */
export async function askCluster<T>(
  ask: () => Promise<T> | T,
  otherwise: T,
  tolerated: readonly FailureCode[] = ['NOT_MANAGER'],
): Promise<T> {
  try {
    return await ask();
  } catch (error) {
    if (tolerated.includes(codeOf(error))) return otherwise;
    throw error;
  }
}
