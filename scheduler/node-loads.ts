import type { Edition } from '#proto/types/edition.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Node } from '#proto/types/objects.ts';
import { isOlderEngine, SHOAL_VERSION } from '#proto/types/version.ts';
import { type NodeColumns, Verdict } from './candidates.ts';
import { avoidedConditions } from './conditions.ts';
import { KnownDemands } from './demands.ts';
import { LoadTable } from './load-table.ts';
import type { NodeUsage } from './node-counters.ts';
import { NodeLoad } from './node-load.ts';
import { Spreads } from './spread/spreads.ts';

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
  readonly demands = new KnownDemands();
  #all: readonly NodeLoad[] = [];
  #byId: ReadonlyMap<NodeId, NodeLoad> = new Map();
  #table = new LoadTable(0);
  #rows = new Int32Array();
  #spreads = this.#spreadsOver(this.#rows);
  #edition: Edition<NodeId> | undefined;
  /** By the key of a demand. */
  readonly #verdicts = new Map<string, Uint8Array>();
  readonly #older = new Set<NodeLoad>();
  readonly #avoided = new Set<NodeLoad>();

  /** In the order of the nodes. */
  get all(): readonly NodeLoad[] {
    return this.#all;
  }

  /** The rows of `all`. */
  get rows(): Int32Array {
    return this.#rows;
  }

  /** Chooses equally good nodes in the order of `all`. */
  get spreads(): Spreads {
    return this.#spreads;
  }

  /** Returns spreads for this placement that choose, of equally good nodes, the one with the lowest rank. */
  spreadsBy(rankOf: (node: Node) => number): Spreads {
    const ranks = new Float64Array(this.#all.map(({ node }) => rankOf(node)));
    return this.#spreadsOver(this.#rows.toSorted((a, b) => (ranks[a] as number) - (ranks[b] as number)));
  }

  /** Returns the nodes with what is known of them for the demands with this key; without a key, nothing is known or kept. */
  columnsFor(key: string | undefined): NodeColumns {
    const known = key === undefined ? undefined : this.#verdicts.get(key);
    const verdicts = known ?? new Uint8Array(this.#all.length);
    if (known === undefined && this.#verdicts.size >= VERDICTS_MAX) this.#forgetVerdicts();
    if (key !== undefined) this.#verdicts.set(key, verdicts);
    const table = this.#table;
    return {
      loads: this.#all,
      rows: this.#rows,
      tasks: table.tasks,
      verdicts,
      fewestIn: (block) => table.fewestIn(block),
    };
  }

  /** Begins to place a service. `earlier` has its tasks that `NodeLoad.countServiceTask` will not count. */
  beginService(earlier: LoadTable['earlier']): void {
    this.#table.service += 1;
    this.#table.earlier = earlier;
  }

  /** Whether a node runs an older release than this one. */
  get hasOlder(): boolean {
    return this.#older.size > 0;
  }

  /** Whether a node has a condition because of which others are preferred. */
  get hasAvoided(): boolean {
    return this.#avoided.size > 0;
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
      load.set(load.node, usageOf(load.id));
    }
  }

  /** Takes over a changed node. Returns false if it was added or removed. */
  #maybeFollow(node: Node | undefined, usageOf: UsageOf): boolean {
    const load = node && this.#byId.get(node.id);
    if (node === undefined || load === undefined) return false;
    if (labelsOf(node) !== labelsOf(load.node)) this.#spreads.clear();
    load.set(node, usageOf(node.id));
    this.#classify(load);
    for (const verdicts of this.#verdicts.values()) verdicts[load.row] = Verdict.Unknown;
    return true;
  }

  #build(nodes: readonly Node[], usageOf: UsageOf): void {
    const table = new LoadTable(nodes.length);
    this.#table = table;
    this.#rows = new Int32Array(nodes.length).map((_, row) => row);
    this.#spreads = this.#spreadsOver(this.#rows);
    this.#older.clear();
    this.#avoided.clear();
    this.#verdicts.clear();
    this.#all = nodes.map((node) => {
      const load = new NodeLoad(node, usageOf(node.id), table);
      this.#classify(load);
      return load;
    });
    this.#byId = new Map(this.#all.map((load) => [load.node.id, load]));
  }

  #spreadsOver(rows: Int32Array): Spreads {
    return new Spreads(this.#table, rows, (key) => this.columnsFor(key));
  }

  /** Spreads must not keep verdicts that no longer follow the nodes. */
  #forgetVerdicts(): void {
    this.#verdicts.clear();
    this.#spreads.clear();
  }

  #classify(load: NodeLoad): void {
    if (isOlderEngine(load.node.description?.engine.version ?? '', SHOAL_VERSION)) this.#older.add(load);
    else this.#older.delete(load);
    if (avoidedConditions(load.node).length > 0) this.#avoided.add(load);
    else this.#avoided.delete(load);
  }
}

/** The labels that placement preferences can name, as a text to compare. */
function labelsOf({ spec, description }: Node): string {
  return JSON.stringify([spec.labels, description?.engine.labels]);
}
