import type { Clock } from '#proto/base/clock.ts';
import type { Histogram, Metrics } from '#proto/base/metrics.ts';
import type { NodeId, TaskId } from '#proto/types/ids.ts';
import type { Node, NodeDescription, NodeStatus, Task, TaskStatus } from '#proto/types/objects.ts';
import { TaskState } from '#proto/types/states.ts';
import type { Change } from '../store/changes.ts';
import { sameValue } from '../store/same.ts';
import type { Store, StoreView } from '../store/view.ts';

export interface StatusWriterModules {
  readonly store: Pick<Store, 'view' | 'update' | 'readBarrier'>;
  readonly clock: Pick<Clock, 'wallMs'>;
  readonly metrics: Metrics;
}

/** The reported condition of a node, to be written to the store. */
export interface NodeUpdate {
  readonly state: NodeStatus['state'];
  readonly message?: string;
  readonly addr?: string;
  readonly description?: NodeDescription;
}

/** Bytes in one write: some hundred statuses. Far below the limit of a log entry, and applied within some milliseconds. */
const WRITE_BYTES_MAX = 128 * 1024;
/** Estimated bytes of a change without its texts. */
const CHANGE_BYTES = 256;

interface Batch {
  readonly statuses: Map<TaskId, { readonly nodeId: NodeId; readonly status: TaskStatus }>;
  readonly nodes: Map<NodeId, NodeUpdate>;
  readonly done: PromiseWithResolvers<number>;
}

/**
 * Writes task and node states to the store. States that arrive during a write are merged into the next one. Skips states
 * that are stored already, and those that the reporting node may not set.
 */
export class StatusWriter {
  readonly #modules: StatusWriterModules;
  readonly #delay: Histogram;
  #next: Batch | undefined;
  #writing = false;

  constructor(modules: StatusWriterModules) {
    this.#modules = modules;
    // Docker Swarm's metric of the same name.
    const name = 'swarm_dispatcher_scheduling_delay_seconds';
    const help = 'From the creation of a task until it runs';
    this.#delay = modules.metrics.histogram(name, help, [0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 300]);
  }

  addStatus(nodeId: NodeId, taskId: TaskId, status: TaskStatus): void {
    const { statuses } = this.#batch();
    const known = statuses.get(taskId);
    if (known?.nodeId !== nodeId || known.status.state <= status.state)
      statuses.set(taskId, { nodeId, status });
  }

  addNode(nodeId: NodeId, update: NodeUpdate): void {
    const { nodes } = this.#batch();
    nodes.set(nodeId, { ...nodes.get(nodeId), ...update });
  }

  /** Resolves with the store version that contains everything added before the call. Rejects if the write fails: it is lost. */
  async flushed(): Promise<number> {
    const batch = this.#next;
    if (batch === undefined) return this.#modules.store.view().version;
    if (!this.#writing) void this.#writeAll();
    return await batch.done.promise;
  }

  #batch(): Batch {
    this.#next ??= { statuses: new Map(), nodes: new Map(), done: Promise.withResolvers() };
    return this.#next;
  }

  async #writeAll(): Promise<void> {
    this.#writing = true;
    for (let batch = this.#next; batch !== undefined; batch = this.#next) {
      this.#next = undefined;
      await this.#write(batch).then(batch.done.resolve, batch.done.reject);
    }
    this.#writing = false;
  }

  async #write({ statuses, nodes }: Batch): Promise<number> {
    const { store, clock } = this.#modules;
    const read = (): (Task | undefined)[] => [...statuses.keys()].map((id) => store.view().tasks.get(id));
    const reports = [...statuses.values()];
    let tasks = read();
    // A leader with a slow disk can be behind its followers, whose nodes report tasks that its view does not have yet.
    if (reports.some(({ nodeId }, at) => tasks[at]?.nodeId !== nodeId)) {
      await store.readBarrier();
      tasks = read();
    }
    const changes = [
      ...[...nodes].map(([nodeId, update]) => nodeChange(store.view(), nodeId, update, clock.wallMs())),
      ...reports.map(({ nodeId, status }, at) => this.#statusChange(nodeId, tasks[at], status)),
    ].filter((change) => change !== undefined);
    let version = store.view().version;
    for (const part of partsOf(changes)) version = await store.update({ changes: part });
    return version;
  }

  /** Returns undefined unless the task is assigned to this node, moves forward, and is in a state that agents may set. */
  #statusChange(nodeId: NodeId, task: Task | undefined, status: TaskStatus): Change | undefined {
    if (task?.nodeId !== nodeId || status.state < task.status.state) return undefined;
    if (status.state < TaskState.Accepted || status.state > TaskState.Rejected) return undefined;
    if (isRepeated(status, task.status)) return undefined;
    if (status.state === TaskState.Running && task.status.state < TaskState.Running) {
      this.#delay.observe((this.#modules.clock.wallMs() - task.createdAtMs) / 1000);
    }
    return { kind: 'setTaskStatus', taskId: task.id, status };
  }
}

/** Times are not compared: the stored ones are shifted after a step of the leader's clock. */
function isRepeated(status: TaskStatus, stored: TaskStatus): boolean {
  const undated = (of: TaskStatus): TaskStatus => ({
    ...of,
    atMs: 0,
    startedAtMs: Math.sign(of.startedAtMs ?? 0),
  });
  return sameValue(undated(status), undated(stored));
}

function nodeChange(view: StoreView, nodeId: NodeId, update: NodeUpdate, nowMs: number): Change | undefined {
  const node = view.nodes.get(nodeId);
  if (node === undefined || !isNodeChanged(node, update)) return undefined;
  const { description } = update;
  const addr = update.addr ?? node.status.addr;
  const since = update.state === node.status.state ? node.status.sinceMs : undefined;
  const status: NodeStatus = {
    state: update.state,
    sinceMs: since ?? Math.floor(nowMs),
    ...(update.message === undefined ? {} : { message: update.message }),
    ...(addr === undefined ? {} : { addr }),
  };
  return { kind: 'setNodeStatus', nodeId, status, ...(description === undefined ? {} : { description }) };
}

/** Whether the update differs from the stored node. */
export function isNodeChanged(node: Node, update: NodeUpdate): boolean {
  const { status, description } = node;
  return (
    status.state !== update.state ||
    status.message !== update.message ||
    (update.addr !== undefined && status.addr !== update.addr) ||
    (update.description !== undefined && !sameValue(description, update.description))
  );
}

function partsOf(changes: readonly Change[]): Change[][] {
  const parts: Change[][] = [];
  let freeBytes = 0;
  for (const change of changes) {
    const bytes = estimatedBytes(change);
    if (freeBytes < bytes) {
      parts.push([]);
      freeBytes = WRITE_BYTES_MAX;
    }
    parts.at(-1)?.push(change);
    freeBytes -= bytes;
  }
  return parts;
}

function estimatedBytes(change: Change): number {
  if (change.kind === 'setNodeStatus') return CHANGE_BYTES + JSON.stringify(change).length;
  if (change.kind !== 'setTaskStatus') return CHANGE_BYTES;
  const { message, error = '', ports = [] } = change.status;
  return CHANGE_BYTES + 3 * (message.length + error.length) + CHANGE_BYTES * ports.length;
}
