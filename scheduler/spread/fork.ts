import type { Demand } from '../demand.ts';
import type { NodeLoad } from '../node-load.ts';
import { NumberHeap } from '../number-heap.ts';
import { noNodes, type Spread } from './spread.ts';

interface Branch {
  readonly spread: Spread;
  /** Tasks of the service on all nodes of the branch, also on full ones. */
  tasks: number;
  /** No node can take a task of any service with this demand. */
  isFull: boolean;
}

/**
 * One placement preference: chooses the first of the branches with the fewest tasks of the service. There may be a branch for
 * each node, so a service only visits those that it needs.
 */
export class Fork implements Spread {
  /** The position of each row's branch. */
  readonly #positions: Int32Array;
  readonly #spreadAt: (at: number) => Spread;
  /** Each is created when a service reaches it for the first time. */
  readonly #branches: (Branch | undefined)[];
  /** All branches before this one are full. */
  #firstOpen = 0;
  #demand: Demand | undefined;
  /** The node of each task of the service, by branch. */
  #used: ReadonlyMap<number, readonly NodeLoad[]> | undefined;
  /** The next branch to visit. */
  #at = 0;
  /** The visited branches that have tasks of the service. */
  #visited: Branch[] = [];
  /** Orders `#visited`, once no other branch is left. */
  #heap: NumberHeap | undefined;
  #chosen: Branch | undefined;

  constructor(branches: number, positions: Int32Array, spreadAt: (at: number) => Spread) {
    this.#branches = new Array<Branch | undefined>(branches).fill(undefined);
    this.#positions = positions;
    this.#spreadAt = spreadAt;
  }

  get isFull(): boolean {
    return this.#firstOpen === this.#branches.length;
  }

  begin(demand: Demand, used: () => readonly NodeLoad[]): void {
    const loads = used();
    this.#demand = demand;
    this.#used =
      loads.length === 0 ? undefined : Map.groupBy(loads, ({ row }) => this.#positions[row] as number);
    this.#at = this.#firstOpen;
    this.#visited = [];
    this.#heap = undefined;
  }

  choose(): NodeLoad | undefined {
    return this.#chooseUnused() ?? this.#chooseUsed();
  }

  assigned(): void {
    const chosen = this.#chosen as Branch;
    chosen.tasks++;
    chosen.spread.assigned();
    if (this.#heap === undefined) this.#visited.push(chosen);
    else this.#heap.raiseTop(chosen.tasks);
  }

  reopen(row: number): void {
    const at = this.#positions[row] as number;
    const branch = this.#branches[at];
    if (branch === undefined) return;
    branch.spread.reopen(row);
    branch.isFull = false;
    this.#firstOpen = Math.min(this.#firstOpen, at);
  }

  #chooseUnused(): NodeLoad | undefined {
    while (this.#at < this.#branches.length) {
      const branch = this.#visit(this.#at++);
      if (branch === undefined) continue;
      if (branch.tasks > 0) this.#visited.push(branch);
      else {
        const load = this.#chooseIn(branch);
        if (load !== undefined) return load;
      }
    }
    return undefined;
  }

  #chooseUsed(): NodeLoad | undefined {
    this.#heap ??= new NumberHeap(this.#visited.map(({ tasks }) => tasks));
    for (let top = this.#heap.top; top !== undefined; top = this.#heap.top) {
      const load = this.#chooseIn(this.#visited[top] as Branch);
      if (load !== undefined) return load;
      this.#heap.pop();
    }
    return undefined;
  }

  /** Starts the service in a branch. Returns undefined for a full one. */
  #visit(at: number): Branch | undefined {
    this.#branches[at] ??= { spread: this.#spreadAt(at), tasks: 0, isFull: false };
    const branch = this.#branches[at];
    if (branch.isFull) return undefined;
    const used = this.#used?.get(at);
    branch.tasks = used?.length ?? 0;
    branch.spread.begin(this.#demand as Demand, used === undefined ? noNodes : () => used);
    return branch;
  }

  #chooseIn(branch: Branch): NodeLoad | undefined {
    this.#chosen = branch;
    const load = branch.spread.choose();
    if (load !== undefined) return load;
    branch.isFull = branch.spread.isFull;
    while (this.#branches[this.#firstOpen]?.isFull) this.#firstOpen++;
    return undefined;
  }
}
