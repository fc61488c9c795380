import { isDeepStrictEqual } from 'node:util';
import type { ObjectKind, WatchedNode, WatchedTask, WatchMessage } from '#proto/api/watch.ts';
import type { NodeId, TaskId } from '#proto/types/ids.ts';
import type { Node, Task } from '#proto/types/objects.ts';
import { isTerminal, taskStateName } from '#proto/types/states.ts';
import { TABLES, type TableName } from '../../store/schema.ts';
import type { StoreView } from '../../store/view.ts';
import { nodeView } from '../status/view.ts';

/** What has changed in the whole store. */
export interface Touched {
  readonly tables: ReadonlySet<TableName>;
  /** Undefined: too many to list. */
  readonly tasks: ReadonlySet<TaskId> | undefined;
}

interface ShownTask {
  readonly serviceId: string;
  readonly row: WatchedTask;
}

/** Tasks by id; undefined for one that the view lacks. */
type Candidates = Map<TaskId, Task | undefined>;

/** A snapshot of this many has 2.7 MB. */
const TASKS_MAX = 50_000;
const NODE_SOURCES: readonly TableName[] = ['node', 'task', 'volume', 'service'];
/** Tasks are too many to be counted. */
const COUNTED_TABLES = TABLES.filter(
  (table) =>
    table !== 'task' &&
    table !== 'revision' &&
    table !== 'hostname' &&
    table !== 'memoryEstimate' &&
    table !== 'addressList' &&
    table !== 'dnsName',
);

/** The nodes and tasks that viewers with equal rights have been told. All views must be scoped to these rights. */
export class Picture {
  readonly #tasksMax: number;
  readonly #nodes = new Map<NodeId, { readonly version: number; readonly row: WatchedNode }>();
  readonly #tasks = new Map<TaskId, ShownTask>();
  readonly #signatures = new Map<TableName, string>();
  #lastNumber = 0;
  #isPartial = false;

  constructor(view: StoreView, tasksMax = TASKS_MAX) {
    this.#tasksMax = tasksMax;
    this.update(view, { tables: new Set(TABLES), tasks: undefined });
  }

  snapshot(): WatchMessage {
    const Nodes = [...this.#nodes.values()].map(({ row }) => row);
    return { Snapshot: true, Nodes, Tasks: byService(this.#tasks.values()), Partial: this.#isPartial };
  }

  /** Returns the differences to a newer view; a message without fields if these viewers see none. */
  update(view: StoreView, { tables, tasks }: Touched): WatchMessage {
    const wasPartial = this.#isPartial;
    // With a new owner, rows that have not changed come into sight or leave it.
    const isSightChanged = view.whole !== undefined && tables.has('owner');
    // Tasks, volumes and services decide whether a node is drained.
    const nodes = NODE_SOURCES.some((table) => tables.has(table)) ? this.#updateNodes(view) : {};
    const candidates =
      tasks === undefined || isSightChanged || nodes.RemovedNodes
        ? this.#allTasks(view)
        : new Map([...tasks].map((id) => [id, view.tasks.get(id)]));
    const differences = this.#updateTasks(candidates);
    const Changed: ObjectKind[] = COUNTED_TABLES.filter(
      (table) => (isSightChanged || tables.has(table)) && this.#hasChanged(view, table),
    );
    // A task that has come and ended since the last view makes no difference, but lists show it.
    const hasTouchedTask = [...(tasks ?? [])].some((id) => candidates.get(id) !== undefined);
    if (differences.Tasks || differences.RemovedTasks || hasTouchedTask) Changed.push('task');
    return {
      ...nodes,
      ...differences,
      ...(this.#isPartial !== wasPartial && { Partial: this.#isPartial }),
      ...(Changed.length > 0 && { Changed }),
    };
  }

  #updateNodes(view: StoreView): Pick<WatchMessage, 'Nodes' | 'RemovedNodes'> {
    const Nodes: WatchedNode[] = [];
    const gone = new Set(this.#nodes.keys());
    for (const node of view.nodes.all()) {
      const known = this.#nodes.get(node.id);
      gone.delete(node.id);
      if (known?.version === node.version && known.row.Drain === undefined) continue;
      const row = watchedNode(view, node, known?.row.Number ?? ++this.#lastNumber);
      this.#nodes.set(node.id, { version: node.version, row });
      if (!isDeepStrictEqual(row, known?.row)) Nodes.push(row);
    }
    for (const id of gone) this.#nodes.delete(id);
    return { ...(Nodes.length > 0 && { Nodes }), ...(gone.size > 0 && { RemovedNodes: [...gone] }) };
  }

  /** Decodes only the tasks that can be shown: the table may have a million. */
  #allTasks({ tasks }: StoreView): Candidates {
    const running = Iterator.from(new Set([...tasks.revisions()].map(({ serviceId }) => serviceId)))
      .flatMap((id) => tasks.lazyByService(id))
      .filter(({ state }) => !isTerminal(state))
      .take(this.#tasksMax + 1);
    const all: Candidates = new Map([...this.#tasks.keys()].map((id) => [id, undefined]));
    for (const { task } of running) all.set(task.id, task);
    this.#isPartial = false;
    return all;
  }

  #updateTasks(candidates: Candidates): Pick<WatchMessage, 'Tasks' | 'RemovedTasks'> {
    const changed: ShownTask[] = [];
    const RemovedTasks: string[] = [];
    for (const [id, task] of candidates) {
      const [known, shown] = [this.#tasks.get(id), task && this.#shown(task)];
      if (shown === undefined) {
        if (this.#tasks.delete(id)) RemovedTasks.push(id);
      } else if (known === undefined && this.#tasks.size >= this.#tasksMax) this.#isPartial = true;
      else if (!known?.row.every((value, at) => value === shown.row[at])) {
        this.#tasks.set(id, shown);
        changed.push(shown);
      }
    }
    return {
      ...(changed.length > 0 && { Tasks: byService(changed) }),
      ...(RemovedTasks.length > 0 && { RemovedTasks }),
    };
  }

  #shown({ id, serviceId, nodeId, slot, status, desired, specVersion }: Task): ShownTask | undefined {
    const node = nodeId === undefined ? 0 : this.#nodes.get(nodeId)?.row.Number;
    if (node === undefined || isTerminal(status.state)) return undefined;
    return {
      serviceId,
      row: [id, node, slot, taskStateName(status.state), taskStateName(desired), specVersion],
    };
  }

  /** Judges by the visible rows alone, so that members do not learn when other projects change. */
  #hasChanged(view: StoreView, table: TableName): boolean {
    let [count, newest] = [0, 0];
    for (const { version } of view[`${table}s`].all())
      [count, newest] = [count + 1, Math.max(newest, version)];
    const [before, signature] = [this.#signatures.get(table), `${count} ${newest}`];
    this.#signatures.set(table, signature);
    return signature !== before;
  }
}

function watchedNode(view: StoreView, node: Node, number: number): WatchedNode {
  const { nanoCpus = 0, memoryBytes = 0 } = { ...node.description?.resources };
  return { ...nodeView(view, node), Number: number, NanoCPUs: nanoCpus, MemoryBytes: memoryBytes };
}

function byService(tasks: Iterable<ShownTask>): Record<string, WatchedTask[]> {
  const groups = Map.groupBy(tasks, ({ serviceId }) => serviceId);
  return Object.fromEntries([...groups].map(([id, group]) => [id, group.map(({ row }) => row)]));
}
