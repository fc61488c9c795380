import { assert } from '#proto/base/assert.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Node, Task } from '#proto/types/objects.ts';
import { TaskState } from '#proto/types/states.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import { chooseNode } from '#scheduler/choose-node.ts';
import { NodeCounters } from '#scheduler/node-counters.ts';
import type { CountedNodes } from '#scheduler/node-loads.ts';
import { isActive } from '#scheduler/slots.ts';
import { TablesDraft, TablesView } from '../../../store/store-copy.ts';
import { Tables } from '../../../store/tables.ts';
import type { StoreView } from '../../../store/view.ts';
import { boundTasksOf, boundVolumesOf } from '../bindings.ts';
import { hasData, type Placed } from '../operations/begin.ts';
import { Transfers } from '../operations/decision.ts';
import { decideLoss } from '../operations/lost-nodes.ts';
import type { OperationContext } from '../operations/operation.ts';
import { restorableBackupOf } from '../recovery.ts';
import { usageWith } from './usage.ts';

/** A time at which all delays have passed. */
export const EVENTUALLY_MS = Number.MAX_SAFE_INTEGER;

/** A private copy of the cluster in which one node is down, and the leader's decisions succeed at once. */
export class ImaginedLoss {
  readonly view: TablesDraft;
  /** Includes the tasks that have left the node so far. */
  readonly usage: CountedNodes;
  readonly #nodeId: NodeId;
  /** Other transfers only delay a restore. */
  readonly #noTransfers = new Transfers(new TablesView(new Tables(), 0));
  readonly #arrived = new NodeCounters((id, version) => this.view.revision(id, version));

  /** `volumes` take the place of the stored rows. */
  constructor(view: StoreView, node: Node, volumes: readonly Placed[], { usage, nowMs }: OperationContext) {
    assert(view instanceof Tables, 'a loss is imagined in the view of all projects');
    this.view = new TablesDraft(view.copy(), view.version, nowMs);
    this.usage = usageWith(usage, (id) => this.#arrived.of(id));
    this.#nodeId = node.id;
    this.view.put('node', { ...node, status: { state: 'down', sinceMs: nowMs } });
    for (const volume of volumes) this.view.put('volume', atRest(view, volume));
  }

  /** Places the node's tasks that have no data. They wait for no lease or download, so they get the free room first. */
  placeOtherTasks(): void {
    const { view, usage } = this;
    for (const task of view.tasks.byNode(this.#nodeId)) {
      if (!isActive(task) || task.slot === 0 || boundVolumesOf(view, task).length > 0) continue;
      const choice = chooseNode(view, usage, [task], () => true);
      if ('nodeId' in choice) this.#place(task, choice.nodeId);
    }
  }

  /** Lets the leader decide until all volumes of a group have another node. Returns its reason if it refuses. */
  replace(group: readonly Volume[]): string | undefined {
    const { view, usage } = this;
    const context = { usage, transfers: this.#noTransfers, nowMs: EVENTUALLY_MS };
    let target: NodeId | undefined;
    // Each decision replaces at least one volume, but not always the one that was asked about.
    for (const { id } of group.flatMap(() => group)) {
      const volume = view.volumes.get(id);
      const decision = volume && hasData(volume) ? decideLoss(view, volume, context) : undefined;
      if (decision === undefined) continue;
      if (decision.kind !== 'begin') return decision.reason;
      for (const { volume: row } of decision.changes) target = this.#commit(row);
    }
    const tasks = new Set(group.flatMap((volume) => boundTasksOf(view, volume)));
    for (const task of [...tasks].map((each) => each.task).filter(isActive))
      if (target) this.#place(task, target);
    return undefined;
  }

  #commit({ id, operation }: Pick<Volume, 'id' | 'operation'>): NodeId {
    const volume = this.view.volumes.get(id);
    assert(
      volume !== undefined && operation !== undefined,
      'a decision begins an operation on a stored volume',
    );
    const { nodeId, stamp } = operation;
    this.view.put('volume', { ...volume, data: { nodeId, stamp, state: 'ready' } });
    return nodeId;
  }

  #place(task: Task, nodeId: NodeId): void {
    const state = TaskState.Running;
    this.view.put('task', { ...task, nodeId, status: { ...task.status, state } });
    this.#arrived.update(undefined, { ...task, nodeId, state });
  }
}

/** An operation ends with its node. A backup that a restore would not find counts as none. */
function atRest(view: StoreView, volume: Placed): Volume {
  const { operation: _, lastBackup: _last, ...row } = volume;
  const lastBackup = restorableBackupOf(view, volume);
  return { ...row, ...(lastBackup && { lastBackup }) };
}
