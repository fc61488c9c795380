import type { Demand } from './demand.ts';
import { stillFits, suits } from './filters.ts';
import type { NodeLoad } from './node-load.ts';

/** What is known of whether a node suits a demand, whatever its tasks are. */
export const Verdict = { Unknown: 0, Suits: 1, Refuses: 2 } as const;

/** All nodes, by row. */
export interface NodeColumns {
  readonly loads: readonly NodeLoad[];
  /** The active tasks of each node. */
  readonly tasks: Int32Array;
  /** A Verdict for each node. It is filled as nodes are tested, and can be kept for later placements. */
  readonly verdicts: Uint8Array;
}

/** Above every number of tasks. */
const NO_LEVEL = 2 ** 30;

/**
 * The nodes that meet a demand, fewest tasks first. All services with equal requirements use the same object, one after
 * the other. Limits of a single service, such as `maxReplicas`, are not considered.
 *
 * Numbers of tasks only grow during a placement, so no order has to be built: a cursor passes over the nodes and stops at
 * those with `level` tasks, then begins again with the next level.
 */
export class Candidates {
  readonly #demand: Demand;
  readonly #nodes: NodeColumns;
  readonly #rows: Int32Array;
  /** 1 at each position in `#rows` whose node is full or set aside. */
  readonly #hidden: Uint8Array;
  /** No candidate has fewer tasks, and those before `#at` have more. */
  #level = -NO_LEVEL;
  #at = 0;
  #aside: number[] = [];
  /** The level of the first node in `#aside`. */
  #asideLevel = 0;

  /** Nodes with the same number of tasks keep the order of `rows`. */
  constructor(nodes: NodeColumns, rows: Int32Array, demand: Demand) {
    this.#demand = { ...demand, maxReplicas: 0 };
    this.#nodes = nodes;
    this.#rows = rows;
    this.#hidden = new Uint8Array(rows.length);
    this.#nextLevel();
  }

  /** Returns the node with the fewest tasks, without those that are set aside; undefined if there is none. */
  first(): NodeLoad | undefined {
    const { tasks } = this.#nodes;
    const rows = this.#rows;
    for (; this.#level < NO_LEVEL; this.#nextLevel())
      for (let at = this.#at, level = this.#level; at < rows.length; at++) {
        if ((tasks[rows[at] as number] as number) > level || !this.#isOpen(at) || !this.#fits(at)) continue;
        this.#at = at;
        return this.#loadAt(at);
      }
    return undefined;
  }

  /** Hides the node that `first` returned until `restore` is called. */
  setFirstAside(): void {
    if (this.#aside.length === 0) this.#asideLevel = this.#level;
    this.#aside.push(this.#at);
    this.#hidden[this.#at] = 1;
  }

  /** The nodes that are set aside, in the order of the constructor's argument. */
  aside(): NodeLoad[] {
    return this.#aside.toSorted((a, b) => a - b).map((at) => this.#loadAt(at));
  }

  restore(): void {
    if (this.#aside.length === 0) return;
    for (const at of this.#aside) this.#hidden[at] = 0;
    this.#level = this.#asideLevel;
    this.#at = this.#aside[0] as number;
    this.#aside = [];
  }

  /** Moves the cursor to the first of the nodes with the fewest tasks. */
  #nextLevel(): void {
    const { tasks } = this.#nodes;
    const rows = this.#rows;
    const lowest = this.#level + 1;
    let level = NO_LEVEL;
    for (let at = 0; at < rows.length && level > lowest; at++) {
      const count = tasks[rows[at] as number] as number;
      if (count >= level || !this.#isOpen(at)) continue;
      level = count;
      this.#at = at;
    }
    this.#level = level;
  }

  #isOpen(at: number): boolean {
    return this.#hidden[at] === 0 && this.#nodes.verdicts[this.#rows[at] as number] !== Verdict.Refuses;
  }

  #fits(at: number): boolean {
    const { verdicts } = this.#nodes;
    const load = this.#loadAt(at);
    verdicts[load.row] ||= suits(load, this.#demand) ? Verdict.Suits : Verdict.Refuses;
    if (verdicts[load.row] === Verdict.Suits && stillFits(load, this.#demand)) return true;
    // Placing tasks only uses resources up: the node will not fit later either.
    this.#hidden[at] = 1;
    return false;
  }

  #loadAt(at: number): NodeLoad {
    return this.#nodes.loads[this.#rows[at] as number] as NodeLoad;
  }
}
