export const PROBLEM_KINDS = [
  'no-leader',
  'trial',
  'manager-missing',
  'node-down',
  'node-condition',
  'reboot-failed',
  'drain-blocked',
  'clear-text',
  'network-overlap',
  'stale-rule',
  'disk-nearly-full',
  'unfinished-start',
  'too-few-tasks',
  'crash-loop',
  'out-of-memory',
  'unhealthy',
  'no-traffic',
  'login-refused',
  'socket-limited',
  'server-errors',
  'rolled-back',
  'image-outdated',
  'job-failed',
  'job-overdue',
  'job-due',
  'volume-lost',
  'volume-outdated',
  'writes-lost',
  'volume-split',
  'move-failed',
  'stop-waits',
  'standby-failing',
  'log-unconfirmed',
  'failover-blocked',
  'pause-long',
  'backup-failed',
  'backup-overdue',
  'archive-stalled',
  'backup-damaged',
  'backup-exposed',
  'restore-failed',
  'restore-unsafe',
  'restore-test-failed',
  'suspended',
  'certificate',
  'dns',
  'receiver-failing',
] as const;
export type ProblemKind = (typeof PROBLEM_KINDS)[number];

/** `error`: something that should work does not. `warning`: it works, but is at risk or is not what was asked for. */
export type ProblemLevel = 'error' | 'warning';

export interface ProblemSubject {
  readonly type: 'cluster' | 'node' | 'stack' | 'service' | 'volume' | 'network' | 'host' | 'receiver';
  readonly name: string;
  /** Absent for nodes, receivers of alerts, the cluster and the hosts of its port for users. */
  readonly project?: string;
  readonly stack?: string;
}

/** Something that is wrong now, and needs an operator. */
export interface Problem {
  /** The same while one fault lasts, also if its kind changes, as from `manager-missing` to `node-down`. */
  readonly key: string;
  readonly kind: ProblemKind;
  readonly level: ProblemLevel;
  readonly subject: ProblemSubject;
  /** One line that begins with the subject: `service web runs 1 of 3 tasks`. */
  readonly summary: string;
  /** May contain the text of a user's program. */
  readonly cause: string;
  /** The command that tells more or helps. */
  readonly next: string;
  /** Absent if the store does not tell. */
  readonly sinceMs?: number;
  /** The key of the problem of which this one is an effect. */
  readonly causedBy?: string;
  /** The number of the stack's deployment soon after which it began. */
  readonly deployment?: number;
}
