/* Messages between the benchmark and its processes with simulated agents. */

export interface JoinQuestion {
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
  /** Agents that a manager has accepted. */
  readonly accepted: number;
  /** Tasks whose start the agents have reported. */
  readonly running: number;
}

export const COUNT_EVERY_MS = 20;
