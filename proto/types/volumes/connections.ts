/*
 * The leader shares the connections to a storage server among the runs of restic on all nodes. A run holds its connections only
 * while its process lives, and waits for no other run meanwhile. So volumes that take their phases together cannot block each other.
 */

/** A run of restic that has connections, or waits for them. */
export interface StorageRun {
  /** Unique on its node. */
  readonly id: number;
  readonly repository: string;
  /** It takes seconds, and a user may be waiting. */
  readonly isBrief: boolean;
  /** How many it may open; 0 while it waits. */
  readonly connections: number;
}

/** A node tells the leader of its runs at least this often. */
export const RUNS_RENEWED_MS = 2_000;
/** Further runs of a node wait without the leader's knowledge. */
export const RUNS_PER_NODE_MAX = 256;

/** `restic prune` needs two connections, and by itself restic opens five. */
export const HTTP_CONNECTIONS = { min: 2, max: 5 } as const;
/** Runs get more than the fewest connections only if this many can still work at once. */
const RUNS_WANTED = 4;

/** Returns the connections of one run. All its SFTP requests share one. */
export function connectionsOfRun(repository: string, connectionsMax: number): number {
  if (repository.startsWith('sftp:')) return 1;
  const { min, max } = HTTP_CONNECTIONS;
  return Math.min(max, Math.max(min, Math.floor(connectionsMax / RUNS_WANTED)));
}

/** Returns the host of a repository, for SFTP with the user. A server counts the connections of all its repositories together. */
export function serverOf(repository: string): string {
  return /^\w+:(?:https?:)?(?:\/\/)?((?:\[[^\]]*\]|[^:/[])*)/.exec(repository)?.[1] ?? repository;
}
