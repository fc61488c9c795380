import { inBatches } from '#proto/base/batches.ts';
import type { Clock } from '#proto/base/clock.ts';
import { Coalescer } from '#proto/base/coalescer.ts';
import type { Histogram, Metrics } from '#proto/base/metrics.ts';
import type { NodeId, TaskId } from '#proto/types/ids.ts';
import type { Task, TaskStatus } from '#proto/types/objects.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { TaskState } from '#proto/types/states.ts';
import type { Change } from '../store/changes.ts';
import type { Store } from '../store/view.ts';
import { type NodeUpdate, nodeStatusChange } from './liveness.ts';
import { discardTrafficResults } from './plan/traffic-results.ts';

export interface StatusWriterModules {
  readonly store: Pick<Store, 'view' | 'update' | 'readBarrier'>;
  readonly clock: Pick<Clock, 'wallMs'>;
  readonly metrics: Metrics;
}

/** Bytes in one write: some hundred statuses. Far below the limit of a log entry, and applied within some milliseconds. */
const WRITE_BYTES_MAX = 128 * 1024;
/** Estimated bytes of a change without its texts. */
const CHANGE_BYTES = 256;

/**
 * Writes task and node states to the store. States that arrive during a write are merged into the next one. Skips states
 * that are stored already, and those that the reporting node may not set.
 */
export class StatusWriter {
  readonly #modules: StatusWriterModules;
  readonly #delay: Histogram;
  readonly #writes = new Coalescer(() => this.#write());
  #statuses = new Map<TaskId, { readonly nodeId: NodeId; readonly status: TaskStatus }>();
  #nodes = new Map<NodeId, NodeUpdate>();

  constructor(modules: StatusWriterModules) {
    this.#modules = modules;
    // Docker Swarm's metric of the same name.
    this.#delay = modules.metrics.histogram(
      'swarm_dispatcher_scheduling_delay_seconds',
      'From the creation of a task until it runs',
      [0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 300],
    );
  }

  addStatus(nodeId: NodeId, taskId: TaskId, status: TaskStatus): void {
    const known = this.#statuses.get(taskId);
    if (known?.nodeId !== nodeId || known.status.state <= status.state)
      this.#statuses.set(taskId, { nodeId, status });
  }

  addNode(nodeId: NodeId, update: NodeUpdate): void {
    this.#nodes.set(nodeId, { ...this.#nodes.get(nodeId), ...update });
  }

  /** Writes the added states and returns the store version that contains them. If the write fails, rejects and drops them. */
  async flushed(): Promise<number> {
    if (this.#statuses.size + this.#nodes.size === 0) return this.#modules.store.view().version;
    return await this.#writes.run();
  }

  async #write(): Promise<number> {
    const { store, clock } = this.#modules;
    const [statuses, nodes] = [this.#statuses, this.#nodes];
    this.#statuses = new Map();
    this.#nodes = new Map();
    const read = (): (Task | undefined)[] => [...statuses.keys()].map((id) => store.view().tasks.get(id));
    const reports = [...statuses.values()];
    let tasks = read();
    // A leader with a slow disk can be behind its followers, whose nodes report tasks that its view does not have yet.
    if (reports.some(({ nodeId }, at) => tasks[at]?.nodeId !== nodeId)) {
      await store.readBarrier();
      tasks = read();
    }
    const changes = [
      ...[...nodes].flatMap(([id, { state }]) =>
        state === 'down' ? discardTrafficResults(store.view(), id) : [],
      ),
      ...[...nodes].map(([id, update]) =>
        nodeStatusChange(store.view().nodes.get(id), update, clock.wallMs()),
      ),
      ...reports.map(({ nodeId, status }, at) => this.#statusChange(nodeId, tasks[at], status)),
    ].filter((change) => change !== undefined);
    let version = store.view().version;
    for (const batch of inBatches(changes, WRITE_BYTES_MAX, estimatedBytes))
      version = await store.update({ changes: batch });
    return version;
  }

  /**
   * Returns a change only if the task is on this node, and the status is new, does not go back, and may be set by agents.
   */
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

/**
 * Whether the status adds nothing to the stored one. Ignores times, because a step of the leader's clock shifts the stored times,
 * and a missing fault, which a migration may have added to the stored status alone.
 */
function isRepeated(status: TaskStatus, stored: TaskStatus): boolean {
  const undated = (of: TaskStatus): TaskStatus => ({
    ...(stored.fault && { fault: stored.fault }),
    ...of,
    atMs: 0,
    startedAtMs: Math.sign(of.startedAtMs ?? 0),
  });
  return sameValue(undated(status), undated(stored));
}

function estimatedBytes(change: Change): number {
  if (change.kind === 'setNodeStatus') return CHANGE_BYTES + JSON.stringify(change).length;
  if (change.kind !== 'setTaskStatus') return CHANGE_BYTES;
  const { message, error = '', ports = [] } = change.status;
  return CHANGE_BYTES + 3 * (message.length + error.length) + CHANGE_BYTES * ports.length;
}
