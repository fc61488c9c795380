import type { RuleDirection, RuleVerdict } from '../types/network-rules.ts';
import { operation } from './operation.ts';

/* What the network rules of services have refused, and what they allow. Times are RFC 3339. */

/** The other end of a connection. */
export interface PeerView {
  /** The last one that was seen. */
  readonly Address: string;
  readonly Service?: string;
  /** The names that the client had resolved to the address. */
  readonly HostNames?: readonly string[];
}

/** The attempts with one peer and port that no entry of a service's label covered. */
export interface Refusal {
  readonly Service: string;
  /** `to`: the service is the client, and its `allow-to` has no entry. `from`: it is the server. */
  readonly Direction: RuleDirection;
  readonly Peer: PeerView;
  readonly Protocol: string;
  /** For a task, the port inside its container. Absent for protocols without ports. */
  readonly Port?: number;
  /** The rules only recorded, so the connections have passed. */
  readonly Passed: boolean;
  readonly Count: number;
  readonly LastAt: string;
}

export interface NodeRefusals {
  readonly Refusals: readonly Refusal[];
  /** When a limit last left a refusal out, by service; `*` stands for any service. */
  readonly DroppedAt: Readonly<Record<string, string>>;
}

export interface ClusterRefusal extends Refusal {
  readonly Nodes: readonly string[];
  /** The service's present label allows it. */
  readonly AllowedNow: boolean;
}

/** A value with the label's present entries, and new ones for the refusals. */
export interface LabelSuggestion {
  readonly Service: string;
  readonly Stack?: string;
  readonly Label: string;
  readonly Value: string;
  /** The new entries that allow more peers or ports than were seen. */
  readonly Wider: readonly string[];
  /** The peers that the value does not cover, because no entry can name them or the label is full. */
  readonly Uncovered: readonly string[];
}

export interface RefusalsView {
  /** The newest first. */
  readonly Refusals: readonly ClusterRefusal[];
  /** The number of older refusals that are not listed. The suggestions cover them, too. */
  readonly More: number;
  readonly Suggestions: readonly LabelSuggestion[];
  /** The nodes that did not respond. */
  readonly Missing: readonly { readonly Node: string; readonly Error: string }[];
  /** The nodes that had more refusals than they keep. */
  readonly Incomplete: readonly string[];
}

/** What the label of one service says of a connection. */
export interface RuleCheck {
  readonly Service: string;
  readonly Label: string;
  readonly Verdict: RuleVerdict['kind'];
  /** The entry that allows it, as it is written. */
  readonly Entry?: string;
}

export interface ConnectionCheck {
  readonly Allowed: boolean;
  readonly Client: string;
  /** With its port. */
  readonly Server: string;
  /** Whether packets could get there without the labels, and on which way or why not. */
  readonly Path: { readonly Exists: boolean; readonly Message: string };
  /** The client's `allow-to`, then the server's `allow-from`, for each end that is a service. */
  readonly Rules: readonly RuleCheck[];
}

export const NETWORK_ROUTES = {
  /** Returns what the network rules have refused or recorded on all nodes, optionally with `service` at one end, and labels that would allow it. */
  'GET /shoal/network/refused': operation<{
    query: { service?: string; since?: string };
    reply: RefusalsView;
  }>('logs'),
  /** Returns whether `client`, a service or an address, may connect to `server`: a service, an address or a host name, with a port. */
  'GET /shoal/network/check': operation<{
    query: { client: string; server: string };
    reply: ConnectionCheck;
  }>('view'),
};
