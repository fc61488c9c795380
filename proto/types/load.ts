import type { TaskId } from './ids.ts';

/** The resource usage of a task, averaged since the previous measurement. */
export interface TaskLoad {
  readonly taskId: TaskId;
  /** Billionths of a CPU. */
  readonly nanoCpus: number;
  /** Excludes page cache that the kernel can reclaim. */
  readonly memoryBytes: number;
  /** TCP connections that the task accepts per second. Absent if it shares the network of its node. */
  readonly connectionsPerSecond?: number;
  /** Absent if the task shares the network of its node, or if the node's release does not count refused connections. */
  readonly connections?: ConnectionCounts;
  /** Per second. Absent if the task shares the network of its node. */
  readonly traffic?: Traffic;
  /** Requests of routes. The leader adds them up from the ingress nodes; absent while none of these reports. */
  readonly requestsPerSecond?: number;
}

/** Counts of incoming TCP connections since the task started. */
export interface ConnectionCounts {
  readonly accepted: number;
  /** No program listened on the port. */
  readonly refused: number;
  /** Accepted, and closed by the task before it had read everything. */
  readonly reset: number;
}

export interface Traffic {
  readonly receivedBytes: number;
  readonly sentBytes: number;
}

/** What the whole machine of a node uses, averaged since the previous measurement. */
export interface MachineLoad {
  readonly nanoCpus: number;
  readonly cpus: number;
  readonly memoryBytes: number;
  readonly memoryTotalBytes: number;
  /** The disk is the file system with the data root. */
  readonly diskBytes: number;
  readonly diskTotalBytes: number;
  /** Per second. */
  readonly traffic?: Traffic;
}
