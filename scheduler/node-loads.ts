import type { Edition } from '#proto/types/edition.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Node } from '#proto/types/objects.ts';
import { isOlderEngine, SHOAL_VERSION } from '#proto/types/version.ts';
import { type NodeColumns, Verdict } from './candidates.ts';
import { LoadTable } from './load-table.ts';
import type { NodeUsage } from './node-counters.ts';
import { NodeLoad } from './node-load.ts';

/** Demands whose verdicts are kept; one takes a byte per node. */
const VERDICTS_MAX = 1_000;

type UsageOf = (id: NodeId) => NodeUsage | undefined;

export interface AllNodes {
  readonly edition: Edition<NodeId>;
  get(id: NodeId): Node | undefined;
  all(): Iterable<Node>;
}

/**
 * The loads of all nodes, kept from one placement to the next: to build them anew takes 30 ms for 10,000 nodes, many times
 * longer than to place a task.
 */
export class NodeLoads {
  #all: readonly NodeLoad[] = [];
  #byId: ReadonlyMap<NodeId, NodeLoad> = new Map();
  #table = new LoadTable(0);
  #rows = new Int32Array();
  #edition: Edition<NodeId> | undefined;
  /** By the key of a demand. */
  readonly #verdicts = new Map<string, Uint8Array>();
  readonly #older = new Set<NodeLoad>();

  /** In the order of the nodes. */
  get all(): readonly NodeLoad[] {
    return this.#all;
  }

  /** The rows of `all`. */
  get rows(): Int32Array {
    return this.#rows;
  }

  /** Returns the nodes with what is known of them for the demands with this key; without a key, nothing is known or kept. */
  columnsFor(key: string | undefined): NodeColumns {
    const known = key === undefined ? undefined : this.#verdicts.get(key);
    const verdicts = known ?? new Uint8Array(this.#all.length);
    if (known === undefined && this.#verdicts.size >= VERDICTS_MAX) this.#verdicts.clear();
    if (key !== undefined) this.#verdicts.set(key, verdicts);
    return { loads: this.#all, tasks: this.#table.tasks, verdicts };
  }

  /** Begins to place a service. `steadyTasksOn` returns its tasks on a node that `NodeLoad.countServiceTask` will not count. */
  beginService(steadyTasksOn: LoadTable['steadyTasksOn']): void {
    this.#table.service += 1;
    this.#table.steadyTasksOn = steadyTasksOn;
  }

  /** Whether a node runs an older release than this one. */
  get hasOlder(): boolean {
    return this.#older.size > 0;
  }

  get(id: NodeId | undefined): NodeLoad | undefined {
    return id === undefined ? undefined : this.#byId.get(id);
  }

  /** The tasks of a node have changed since the last placement. */
  changed(id: NodeId): void {
    this.#byId.get(id)?.outdate();
  }

  /** Begins a placement: sets the loads of nodes that have changed, or to which the last one has added tasks. */
  begin(nodes: AllNodes, usageOf: UsageOf): void {
    const changed = this.#edition && nodes.edition.differencesTo(this.#edition);
    this.#edition = nodes.edition;
    if (!changed?.every((id) => this.#maybeFollow(nodes.get(id), usageOf)))
      this.#build([...nodes.all()], usageOf);
    for (const row of this.#table.beginPass()) {
      const load = this.#all[row] as NodeLoad;
      load.set(load.node, usageOf(load.node.id));
    }
  }

  /** Takes over a changed node. Returns false if it was added or removed. */
  #maybeFollow(node: Node | undefined, usageOf: UsageOf): boolean {
    const load = node && this.#byId.get(node.id);
    if (node === undefined || load === undefined) return false;
    load.set(node, usageOf(node.id));
    this.#noteRelease(load);
    for (const verdicts of this.#verdicts.values()) verdicts[load.row] = Verdict.Unknown;
    return true;
  }

  #build(nodes: readonly Node[], usageOf: UsageOf): void {
    const table = new LoadTable(nodes.length);
    this.#table = table;
    this.#rows = new Int32Array(nodes.length).map((_, row) => row);
    this.#older.clear();
    this.#verdicts.clear();
    this.#all = nodes.map((node) => {
      const load = new NodeLoad(node, usageOf(node.id), table);
      this.#noteRelease(load);
      return load;
    });
    this.#byId = new Map(this.#all.map((load) => [load.node.id, load]));
  }

  #noteRelease(load: NodeLoad): void {
    if (isOlderEngine(load.node.description?.engine.version ?? '', SHOAL_VERSION)) this.#older.add(load);
    else this.#older.delete(load);
  }
}
