import type { NodeId } from './ids.ts';
import type { Stored } from './objects.ts';

export const ADDRESS_LIST_ID = 'ingress';
/** The id of the `DnsName` that stands for all names of the address hook. No host has it. */
export const HOOK_NAME = '(hook)';

export interface ListedNode {
  readonly id: NodeId;
  readonly addresses: readonly string[];
}

/** The ingress nodes to which visitors should be sent. */
export interface AddressList extends Stored {
  readonly id: string;
  /** In the order in which they were added, so the first stays first for as long as it is healthy. */
  readonly nodes: readonly ListedNode[];
  /** The managers were restored from a backup, and the original cluster may still serve the names. */
  readonly isSuspended?: boolean;
}

/**
 * `managed`: Shoal keeps the records. `wildcard`: a managed wildcard serves the name. `foreign`: it has addresses that Shoal was
 * not given. `alias`: it has a CNAME record. `outside`: the login has no zone for it. `unknown`: it has not been read.
 */
export type DnsNameState = 'managed' | 'wildcard' | 'foreign' | 'alias' | 'outside' | 'unknown';

/** An address that resolvers may still have, from a record that was removed or had a longer TTL. */
export interface CachedAddress {
  readonly address: string;
  readonly sinceMs: number;
  readonly ttlSeconds: number;
}

/** What the leader knows of the records of a route's host, which is the id. */
export interface DnsName extends Stored {
  readonly id: string;
  readonly state: DnsNameState;
  readonly zone?: { readonly name: string; readonly id: string };
  /** Shoal's own records. During a change both the old and the new ones, so that a new leader knows all of them. */
  readonly addresses: readonly string[];
  /** Those of the addresses that the provider is not known to have. */
  readonly unconfirmed: readonly string[];
  /** The longest TTL that the addresses may have. */
  readonly ttlSeconds: number;
  readonly cached: readonly CachedAddress[];
  /** The addresses that are not Shoal's, or the target of the CNAME record. */
  readonly foreign: readonly string[];
  /** What records would take away, for a `foreign` name that a wildcard serves. */
  readonly loss?: string;
  /** A hash of what the records were last reconciled with. Absent during a change. */
  readonly inputs?: string;
  /** The name had no address before, so Shoal removes its records when they are no longer used. */
  readonly isCreated?: boolean;
  readonly unusedSinceMs?: number;
  readonly failure?: { readonly sinceMs: number; readonly error: string };
  /** The last job of the address hook. */
  readonly jobId?: string;
}
