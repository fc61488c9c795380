/* Messages between the benchmark and its processes with simulated agents. */

/**
 * `join` and `move` are answered when all agents have their session and, in a large cluster, their standby connection; `without`
 * when all have a session with another manager than this one.
 */
export type Question = JoinQuestion | { readonly ask: 'move' | 'without'; readonly manager: string };

export interface JoinQuestion {
  readonly ask: 'join';
  /** host:port of the managers. */
  readonly managers: readonly string[];
  readonly token: string;
  /** PEM. */
  readonly roots: string;
  readonly agents: number;
  readonly heartbeatMs: number;
  /** Number of the first agent, part of its name. */
  readonly from: number;
}

/** Sent when it has changed, at most every `COUNT_EVERY_MS`. */
export interface AgentCounts {
  /** Questions that were answered. */
  readonly answered: number;
  /** Tasks whose start the agents have reported. */
  readonly running: number;
}

export const COUNT_EVERY_MS = 20;
