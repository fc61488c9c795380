import { Candidates, type NodeColumns } from '../candidates.ts';
import { isNodeLabel } from '../comparisons.ts';
import type { Demand } from '../demand.ts';
import type { KeyedDemand } from '../demands.ts';
import type { LoadTable } from '../load-table.ts';
import { Fork } from './fork.ts';
import { Leaf } from './leaf.ts';
import { groupNodes, type NodeGroup } from './node-groups.ts';
import type { Spread } from './spread.ts';

/** Spreads to keep; one takes about 2 bytes per node, and 1 KiB for each branch that it has visited. */
const SPREADS_MAX = 250;

/** Returns the nodes with what is known of them for the demands with this key. */
type ColumnsFor = (key: string | undefined) => NodeColumns;

interface Kept {
  readonly spread: Spread;
  /** The placement and the mark of the changed rows up to which the spread knows the loads. */
  pass: number;
  mark: number;
}

/** The spreads over one order of the nodes, kept for further services and placements with the same requirements. */
export class Spreads {
  readonly #table: LoadTable;
  readonly #rows: Int32Array;
  readonly #columnsFor: ColumnsFor;
  /** By the key of a demand. */
  readonly #kept = new Map<string, Kept>();
  /** By placement preferences. */
  readonly #groups = new Map<string, NodeGroup>();

  /** Equally good nodes are chosen in the order of `rows`. */
  constructor(table: LoadTable, rows: Int32Array, columnsFor: ColumnsFor) {
    this.#table = table;
    this.#rows = rows;
    this.#columnsFor = columnsFor;
  }

  /** Returns the spread for a demand. Until the next placement, nodes may only gain tasks. */
  of(demand: KeyedDemand): Spread {
    // Neighbours and avoided nodes are those of one service, at this moment.
    if (demand.neighbours !== undefined || demand.avoidedNodes !== undefined)
      return this.#build(demand, undefined);
    const kept = this.#kept.get(demand.key);
    if (kept !== undefined && this.#maybeCatchUp(kept, demand)) return kept.spread;
    if (kept === undefined && this.#kept.size >= SPREADS_MAX) this.#kept.clear();
    const spread = this.#build(demand, demand.key);
    this.#kept.set(demand.key, { spread, pass: this.#table.pass, mark: this.#table.changed.mark() });
    return spread;
  }

  clear(): void {
    this.#kept.clear();
    this.#groups.clear();
  }

  /** Tells a spread of the nodes that have changed. Returns false if they were too many. */
  #maybeCatchUp(kept: Kept, { binpack }: Demand): boolean {
    const { pass, changed } = this.#table;
    // Only with `binpack`, more tasks make a node a better choice.
    if (kept.pass === pass && !binpack) return true;
    if (!changed.replay(kept.mark, kept.spread)) return false;
    kept.pass = pass;
    kept.mark = changed.mark();
    return true;
  }

  #build(demand: Demand, key: string | undefined): Spread {
    const nodes = this.#columnsFor(key);
    return spreadOver(nodes, this.#groupFor(nodes, demand), demand);
  }

  /** Preferences that name no label are ignored. */
  #groupFor({ loads }: NodeColumns, { preferences }: Demand): NodeGroup {
    const key = JSON.stringify(preferences);
    const known = this.#groups.get(key);
    if (known !== undefined) return known;
    if (this.#groups.size >= SPREADS_MAX) this.clear();
    const group = groupNodes(loads, this.#rows, preferences.filter(isNodeLabel));
    this.#groups.set(key, group);
    return group;
  }
}

function spreadOver(nodes: NodeColumns, { rows, branches, positions }: NodeGroup, demand: Demand): Spread {
  if (branches === undefined) return new Leaf(new Candidates(nodes, rows, demand), positions);
  return new Fork(branches.length, positions, (at) => spreadOver(nodes, branches[at] as NodeGroup, demand));
}
