import type { ProblemView, ServiceHealth } from './observing.ts';

/** The cluster state that the dashboard shows, small enough to be sent completely at each change. */
export interface ClusterSummary {
  /** Version of the store. */
  readonly version: number;
  readonly leader: string;
  readonly nodes: readonly NodeSummary[];
  readonly services: readonly ServiceSummary[];
  /** The most urgent problems, as in `shoal status`. */
  readonly problems: readonly ProblemSummary[];
  /** Number of problems that are not in `problems`. */
  readonly moreProblems: number;
  /** Counters of a load generator that reports to this manager; undefined without one. */
  readonly load?: LoadSummary;
}

/** The page has no login, so it gets no cause that may contain the text of a user's program or of another server. */
export interface ProblemSummary extends Pick<ProblemView, 'Key' | 'Kind' | 'Level' | 'Summary' | 'Next'> {
  readonly Cause?: string;
  readonly Effects: readonly Pick<ProblemView, 'Key' | 'Summary'>[];
}

export interface NodeSummary {
  readonly id: string;
  readonly name: string;
  readonly role: string;
  readonly leader: boolean;
  readonly state: string;
  readonly availability: string;
  /** One line for each condition. */
  readonly conditions: readonly string[];
  readonly tasks: readonly TaskSummary[];
  /** Number of tasks that are not in `tasks`. */
  readonly more: number;
}

export interface TaskSummary {
  readonly id: string;
  /** For example `web.3`. */
  readonly name: string;
  readonly serviceId: string;
  readonly state: string;
  readonly leaving: boolean;
  /** True if the task runs the current spec of its service. */
  readonly current: boolean;
}

export interface ServiceSummary {
  readonly id: string;
  readonly name: string;
  readonly image: string;
  readonly health: ServiceHealth;
  readonly wanted: number;
  readonly running: number;
  readonly ports: readonly string[];
  readonly update?: { readonly state: string; readonly message: string };
}

export interface LoadSummary {
  readonly sent: number;
  readonly failed: number;
  readonly versions: Readonly<Record<string, number>>;
}
