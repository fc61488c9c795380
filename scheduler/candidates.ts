import type { Demand } from './demand.ts';
import { stillFits, suits } from './filters.ts';
import type { NodeLoad } from './node-load.ts';
import { BLOCK, blockOf, Floors, NO_LEVEL } from './spread/floors.ts';

/** What is known of whether a node suits a demand, whatever its tasks are. */
export const Verdict = { Unknown: 0, Suits: 1, Refuses: 2 } as const;

/** All nodes, by row. */
export interface NodeColumns {
  readonly loads: readonly NodeLoad[];
  /** The rows in ascending order. */
  readonly rows: Int32Array;
  /** The active tasks of each node. */
  readonly tasks: Int32Array;
  /** A Verdict for each node. It is filled as nodes are tested, and can be kept for later placements. */
  readonly verdicts: Uint8Array;
  /** Returns the lowest number of tasks in a block of `rows`. */
  fewestIn(block: number): number;
}

/**
 * The nodes that meet a demand, lowest level first. The level of a node is its number of tasks, negated for `binpack`. All
 * services with equal requirements use the same object, one after the other. Limits of a single service, such as
 * `maxReplicas`, are not considered.
 *
 * Levels may rise unnoticed, so no order is kept. Each block of nodes has a floor, below which none of its candidates is. A
 * cursor passes over the block with the lowest floor and stops at the nodes on that level, then corrects the floor.
 */
export class Candidates {
  readonly #demand: Demand;
  readonly #nodes: NodeColumns;
  readonly #rows: Int32Array;
  readonly #sign: number;
  /** 1 at each position in `#rows` whose node is full or set aside. */
  readonly #hidden: Uint8Array;
  readonly #floors: Floors;
  /** No candidate has a lower level, and those before `#at` have a higher one. */
  #level = NO_LEVEL;
  #at = 0;
  #aside: number[] = [];

  /** Nodes with the same number of tasks keep the order of `rows`. */
  constructor(nodes: NodeColumns, rows: Int32Array, demand: Demand) {
    this.#demand = demand.maxReplicas === 0 ? demand : { ...demand, maxReplicas: 0 };
    this.#nodes = nodes;
    this.#rows = rows;
    this.#sign = demand.binpack ? -1 : 1;
    this.#hidden = new Uint8Array(rows.length);
    this.#floors = new Floors(Math.ceil(rows.length / BLOCK));
    const isUsualOrder = rows === nodes.rows && !demand.binpack;
    for (let block = 0; block * BLOCK < rows.length; block++)
      if (isUsualOrder) this.#floors.set(block, nodes.fewestIn(block));
      else this.#correctFloor(block);
    this.#moveToLowest();
  }

  /** Returns the node with the lowest level, without those that are set aside; undefined if there is none. */
  first(): NodeLoad | undefined {
    while (this.#level < NO_LEVEL) {
      const block = blockOf(this.#at);
      if (this.#advance(this.#endOf(block))) return this.#loadAt(this.#at);
      this.#correctFloor(block);
      this.#moveToLowest();
    }
    return undefined;
  }

  /** Hides the node that `first` returned until `restore` is called. */
  setFirstAside(): void {
    this.#aside.push(this.#at);
    this.#hidden[this.#at] = 1;
  }

  get hasAside(): boolean {
    return this.#aside.length > 0;
  }

  /** The nodes that are set aside, in the order of the constructor's argument. */
  aside(): NodeLoad[] {
    return this.#aside.toSorted((a, b) => a - b).map((at) => this.#loadAt(at));
  }

  restore(): void {
    if (this.#aside.length === 0) return;
    for (const at of this.#aside) this.reopen(at);
    this.#aside = [];
  }

  /** Must be called with a node's position in `rows` after its level has fallen, or if it may fit again. */
  reopen(at: number): void {
    this.#hidden[at] = 0;
    if (!this.#isOpen(at)) return;
    const level = Math.imul(this.#sign, this.#nodes.tasks[this.#rows[at] as number] as number);
    this.#floors.maybeLower(blockOf(at), level);
    if (level > this.#level || (level === this.#level && at > this.#at)) return;
    this.#level = level;
    this.#at = at;
  }

  /** Moves the cursor to the next fitting node on its level. Returns false if there is none before `end`. */
  #advance(end: number): boolean {
    const { tasks } = this.#nodes;
    const rows = this.#rows;
    for (let at = this.#at, level = this.#level, sign = this.#sign; at < end; at++) {
      if (
        Math.imul(sign, tasks[rows[at] as number] as number) > level ||
        !this.#isOpen(at) ||
        !this.#fits(at)
      )
        continue;
      this.#at = at;
      return true;
    }
    return false;
  }

  #correctFloor(block: number): void {
    const { tasks } = this.#nodes;
    const rows = this.#rows;
    let floor = NO_LEVEL;
    for (let at = block * BLOCK, end = this.#endOf(block), sign = this.#sign; at < end; at++) {
      const level = Math.imul(sign, tasks[rows[at] as number] as number);
      if (level < floor && this.#isOpen(at)) floor = level;
    }
    this.#floors.set(block, floor);
  }

  #moveToLowest(): void {
    this.#level = this.#floors.lowest;
    this.#at = this.#floors.lowestBlock * BLOCK;
  }

  #endOf(block: number): number {
    return Math.min((block + 1) * BLOCK, this.#rows.length);
  }

  #isOpen(at: number): boolean {
    return this.#hidden[at] === 0 && this.#nodes.verdicts[this.#rows[at] as number] !== Verdict.Refuses;
  }

  #fits(at: number): boolean {
    const { verdicts } = this.#nodes;
    const load = this.#loadAt(at);
    verdicts[load.row] ||= suits(load, this.#demand) ? Verdict.Suits : Verdict.Refuses;
    if (verdicts[load.row] === Verdict.Suits && stillFits(load, this.#demand)) return true;
    // Placing tasks only uses resources up: the node will not fit until it is reopened.
    this.#hidden[at] = 1;
    return false;
  }

  #loadAt(at: number): NodeLoad {
    return this.#nodes.loads[this.#rows[at] as number] as NodeLoad;
  }
}
