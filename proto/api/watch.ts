import type { NodeStatusView, StatusView } from './observing.ts';
import { operation } from './operation.ts';

/* The messages of GET /shoal/watch. */

export interface WatchedNode extends NodeStatusView {
  /** From 1. Tasks name their node by it, until the next snapshot. */
  readonly Number: number;
  readonly NanoCPUs: number;
  readonly MemoryBytes: number;
}

/** A task that has not ended. `node` is 0 while it has none. */
export type WatchedTask = readonly [
  id: string,
  node: number,
  slot: number,
  state: string,
  desiredState: string,
  specVersion: number,
];

export type WatchedStatus = Omit<StatusView, 'Nodes'>;

/** A revision changes with its service. */
export type ObjectKind =
  | 'cluster'
  | 'node'
  | 'service'
  | 'network'
  | 'task'
  | 'secret'
  | 'config'
  | 'attachment'
  | 'volume'
  | 'deployment'
  | 'restoreTest'
  | 'certificate'
  | 'issuer'
  | 'project'
  | 'owner'
  | 'ssoProvider'
  | 'trustRule'
  | 'accessPort'
  | 'user'
  | 'credential'
  | 'spentToken'
  | 'alert'
  | 'alertReceiver'
  | 'alertSilence'
  | 'stack';

/** A message without fields shows that the connection works. */
export interface WatchMessage {
  /** The message replaces all nodes and tasks, and objects of any kind may have changed. */
  readonly Snapshot?: true;
  readonly Nodes?: readonly WatchedNode[];
  readonly RemovedNodes?: readonly string[];
  /** New and changed tasks, by the id of their service. */
  readonly Tasks?: Readonly<Record<string, readonly WatchedTask[]>>;
  readonly RemovedTasks?: readonly string[];
  /** Whether tasks are left out, because there are too many. */
  readonly Partial?: boolean;
  readonly Status?: WatchedStatus;
  readonly Changed?: readonly ObjectKind[];
}

export const WATCH_ROUTES = {
  /** A WebSocket with nodes, tasks and the status, then their changes, and the kinds of objects that have changed. */
  'GET /shoal/watch': operation<{ streams: 'websocket' }>('view'),
};
