/** From this many nodes on, managers accept small delays to reduce load and avoid needless elections (docs/limits.md). */
const LARGE_CLUSTER_NODES_MIN = 200;

const REPORT_GAP_MS_PER_NODE = 0.025;
const REPORT_GAP_MS_MAX = 250;
/** The most certificates per second that the leader should have to issue during a root rotation. */
const RENEWALS_PER_S = 100;

/** The times and limits of a manager that depend on the number of nodes. */
export interface Pacing {
  /**
   * Shortest time between two reports to the leader. The overhead of a report and its log entry exceeds the cost of the
   * states.
   */
  readonly reportGapMs: number;
  /**
   * Unconfirmed reports after which a manager tells its agents to move. The leader drops a manager after five missed
   * reports, so in a small cluster agents move before their grace period begins. A large cluster waits longer, because
   * moving agents would add to the load that delays the reports.
   */
  readonly missedReportsMax: number;
  /** Added to the election timeout, because the Raft thread of a busy leader can pause for longer than that timeout. */
  readonly leaderGraceMs: number;
  /** Nodes that need a new certificate request it at a random moment within this time. */
  readonly renewalSpreadMs: number;
  /** Changes of the tasks and certificates of HTTP routes go to all nodes. In a large cluster they share the rate of messages. */
  readonly sendsRoutesAtOnce: boolean;
}

export function pacingFor(nodes: number): Pacing {
  const isLarge = nodes >= LARGE_CLUSTER_NODES_MIN;
  return {
    reportGapMs: isLarge ? Math.min(nodes * REPORT_GAP_MS_PER_NODE, REPORT_GAP_MS_MAX) : 0,
    missedReportsMax: isLarge ? 10 : 3,
    leaderGraceMs: isLarge ? 1_000 : 0,
    renewalSpreadMs: Math.ceil((nodes * 1_000) / RENEWALS_PER_S),
    sendsRoutesAtOnce: !isLarge,
  };
}
