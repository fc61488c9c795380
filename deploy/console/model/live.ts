import type { ObjectKind, WatchedNode, WatchedStatus, WatchMessage } from '#proto/api/watch.ts';

export type LiveNode = WatchedNode;

/** A task that has not ended. */
export interface LiveTask {
  readonly ID: string;
  readonly ServiceID: string;
  /** Empty while the task has no node. */
  readonly NodeID: string;
  readonly Slot: number;
  readonly State: string;
  readonly DesiredState: string;
  /** A task with a higher one runs a newer spec of its service. */
  readonly Version: number;
}

export type Connection = 'connecting' | 'live' | 'lost' | 'no-leader' | 'logged-out' | 'forbidden';

/** What the feed has told. What a message leaves unchanged keeps its identity. */
export interface Live {
  readonly connection: Connection;
  readonly status?: WatchedStatus;
  /** Ordered by name. */
  readonly nodes: readonly LiveNode[];
  readonly tasks: ReadonlyMap<string, LiveTask>;
  /** By `NodeID`, ordered by service and slot. */
  readonly tasksByNode: ReadonlyMap<string, readonly LiveTask[]>;
  readonly isPartial: boolean;
  /** Counts the messages that have named each kind, and the snapshots. */
  readonly changes: Readonly<Partial<Record<ObjectKind | 'snapshot', number>>>;
}

export const NOTHING_YET: Live = {
  connection: 'connecting',
  nodes: [],
  tasks: new Map(),
  tasksByNode: new Map(),
  isPartial: false,
  changes: {},
};

export function withMessage(live: Live, message: WatchMessage): Live {
  if (Object.keys(message).length === 0) return live;
  const { status, changes } = live;
  const before = message.Snapshot ? NOTHING_YET : live;
  const nodes = nodesAfter(before.nodes, message);
  const newest = message.Status ?? status;
  const kinds = message.Snapshot ? (['snapshot'] as const) : (message.Changed ?? []);
  return {
    connection: 'live',
    ...(newest && { status: newest }),
    nodes,
    ...tasksAfter(before, nodes, message),
    isPartial: message.Partial ?? before.isPartial,
    changes: { ...changes, ...Object.fromEntries(kinds.map((kind) => [kind, (changes[kind] ?? 0) + 1])) },
  };
}

/** Returns a number that grows whenever objects of these kinds may have changed. */
export function changesOf({ changes }: Live, kinds: readonly ObjectKind[]): number {
  return kinds.reduce((sum, kind) => sum + (changes[kind] ?? 0), changes.snapshot ?? 0);
}

function nodesAfter(nodes: Live['nodes'], { Nodes = [], RemovedNodes = [] }: WatchMessage): Live['nodes'] {
  const outdated = new Set([...RemovedNodes, ...Nodes.map(({ ID }) => ID)]);
  if (outdated.size === 0) return nodes;
  const names = new Intl.Collator('en', { numeric: true });
  return [...nodes.filter(({ ID }) => !outdated.has(ID)), ...Nodes].sort(
    (a, b) => names.compare(a.Name, b.Name) || a.Number - b.Number,
  );
}

function tasksAfter(
  before: Live,
  nodes: Live['nodes'],
  message: WatchMessage,
): Pick<Live, 'tasks' | 'tasksByNode'> {
  const added = tasksIn(message, nodes);
  const outdated = new Set([...(message.RemovedTasks ?? []), ...added.map(({ ID }) => ID)]);
  if (outdated.size === 0) return { tasks: before.tasks, tasksByNode: before.tasksByNode };
  const [tasks, tasksByNode] = [new Map(before.tasks), new Map(before.tasksByNode)];
  const addedByNode = Map.groupBy(added, ({ NodeID }) => NodeID);
  const left = [...outdated].flatMap((id) => before.tasks.get(id)?.NodeID ?? []);
  for (const id of outdated) tasks.delete(id);
  for (const task of added) tasks.set(task.ID, task);
  for (const nodeId of new Set([...left, ...addedByNode.keys()])) {
    const kept = (tasksByNode.get(nodeId) ?? []).filter(({ ID }) => !outdated.has(ID));
    const all = [...kept, ...(addedByNode.get(nodeId) ?? [])].sort(byServiceAndSlot);
    if (all.length > 0) tasksByNode.set(nodeId, all);
    else tasksByNode.delete(nodeId);
  }
  return { tasks, tasksByNode };
}

function tasksIn({ Tasks }: WatchMessage, nodes: Live['nodes']): LiveTask[] {
  if (Tasks === undefined) return [];
  const nodeIds = new Map(nodes.map((node) => [node.Number, node.ID]));
  return Object.entries(Tasks).flatMap(([ServiceID, rows]) =>
    rows.map(([ID, node, Slot, State, DesiredState, Version]) => {
      return { ID, ServiceID, NodeID: nodeIds.get(node) ?? '', Slot, State, DesiredState, Version };
    }),
  );
}

function byServiceAndSlot(a: LiveTask, b: LiveTask): number {
  if (a.ServiceID !== b.ServiceID) return a.ServiceID < b.ServiceID ? -1 : 1;
  return a.Slot - b.Slot || a.Version - b.Version || (a.ID < b.ID ? -1 : 1);
}
