import type { Caller } from '../types/access/caller.ts';

/** How a node names the objects whose projects it needs. `host` is a host name of an HTTP route. A `project` yields its id. */
export const NAME_KINDS = ['service id', 'service name', 'volume', 'host', 'project'] as const;
export type NameKind = (typeof NAME_KINDS)[number];

/** What the routes of one node ask the managers, for a caller who is not an administrator. */
export interface Ownership {
  /** Returns the project of each name, in the same order; '' unless the object exists and the caller may view it. */
  projectsOf(caller: Caller, kind: NameKind, names: readonly string[]): Promise<readonly string[]>;
  /** Throws FORBIDDEN if commands in the task, or access to its files, would give the caller more than its project may have. */
  checkEntry(caller: Caller, taskId: string): Promise<void>;
}
