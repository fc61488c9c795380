import { codeOf, type FailureCode } from '#proto/base/errors.ts';
import type { Caller } from '#proto/http/access.ts';
import type { NetworkView } from './network-views.ts';

/** The cluster's networks, provided by this node's manager. */
export interface ClusterNetworks {
  list(): Promise<readonly NetworkView[]> | readonly NetworkView[];
  /** Finds a network by id, name or id prefix; returns undefined if there is none. */
  find(idOrName: string): Promise<NetworkView | undefined> | NetworkView | undefined;
  /** Handles POST /networks/create; `body` is the unchanged request body. */
  create(body: unknown, caller: Caller): Promise<{ Id: string; Warning: string }>;
  remove(id: string, caller: Caller): Promise<void>;
  /** Removes unused networks and returns their names. `query` is that of POST /networks/prune. */
  prune(query: URLSearchParams, caller: Caller): Promise<readonly string[]>;
}

/** Returns the cluster's answer, or `otherwise` on a node that is no manager. */
export async function askCluster<T>(ask: () => Promise<T> | T, otherwise: T): Promise<T> {
  return await answerOr(ask, otherwise, ['NOT_MANAGER']);
}

/**
 * Like `askCluster`, but also returns `otherwise` if the cluster has no leader, so that requests about local
 * networks still succeed.
 */
export async function askClusterIfAvailable<T>(
  ask: () => Promise<T> | T,
  otherwise: T,
  instead: readonly FailureCode[] = ['NOT_MANAGER', 'UNAVAILABLE', 'DEADLINE_EXCEEDED'],
): Promise<T> {
  return await answerOr(ask, otherwise, instead);
}

async function answerOr<T>(
  ask: () => Promise<T> | T,
  otherwise: T,
  instead: readonly FailureCode[],
): Promise<T> {
  try {
    return await ask();
  } catch (error) {
    if (instead.includes(codeOf(error))) return otherwise;
    throw error;
  }
}
