import type { NodeId } from '#proto/types/ids.ts';
import type { Amounts } from './demand.ts';
import { ChangedRows } from './spread/changed-rows.ts';
import { BLOCK, blockOf, NO_LEVEL } from './spread/floors.ts';

/** An amount of a resource, with the column of what nodes have free of it. */
interface Claim {
  readonly free: Float64Array;
  readonly amount: number;
}

/**
 * The numbers that change while tasks are placed, with one row for each node. They are columns, because placement searches
 * thousands of nodes: objects for each node would be several reads of memory.
 */
export class LoadTable {
  /** The active tasks of each node. */
  readonly tasks: Int32Array;
  readonly changed: ChangedRows;
  /** Grows with each service that is placed. */
  service = 0;
  /** The slots that the service being placed had before. */
  earlier: { slotsOn(id: NodeId): number } | undefined;
  /** For each block of rows, the lowest of `tasks`; NO_LEVEL after a change. */
  readonly #fewest: Int32Array;
  /** Free resources, by the names of `Amounts`. */
  readonly #free = new Map<string, Float64Array>();
  /** Stands for every resource that no node has. */
  readonly #none: Float64Array;
  /** The latest result of `#claimsOf`: tasks with the same demand follow each other. */
  #claimed: Amounts | undefined;
  #claims: readonly Claim[] = [];
  #knownClaims = new WeakMap<Amounts, readonly Claim[]>();
  #rowsUsed = 0;
  #pass = 0;
  /** The rows that have to be set again before the next placement. */
  #outdated: number[] = [];
  readonly #isOutdated: Uint8Array;

  constructor(rows: number) {
    this.tasks = new Int32Array(rows);
    this.changed = new ChangedRows(rows);
    this.#fewest = new Int32Array(Math.ceil(rows / BLOCK));
    this.#none = new Float64Array(rows);
    this.#isOutdated = new Uint8Array(rows);
  }

  /** Returns the number of a new row, whose values are 0. */
  addRow(): number {
    return this.#rowsUsed++;
  }

  /** The number of the placement in progress. */
  get pass(): number {
    return this.#pass;
  }

  outdate(row: number): void {
    if (this.#isOutdated[row] === 0) this.#outdated.push(row);
    this.#isOutdated[row] = 1;
  }

  /** Begins a placement, and returns the rows that have to be set again. */
  beginPass(): readonly number[] {
    const outdated = this.#outdated;
    for (const row of outdated) this.#isOutdated[row] = 0;
    this.#outdated = [];
    this.#pass += 1;
    this.service += 1;
    this.earlier = undefined;
    return outdated;
  }

  setTasks(row: number, tasks: number): void {
    this.tasks[row] = tasks;
    this.#fewest[blockOf(row)] = NO_LEVEL;
    this.changed.add(row);
  }

  /** Returns the lowest number of tasks in a block of rows. */
  fewestIn(block: number): number {
    let fewest = this.#fewest[block] as number;
    if (fewest !== NO_LEVEL) return fewest;
    const end = Math.min((block + 1) * BLOCK, this.tasks.length);
    for (let row = block * BLOCK; row < end; row++) fewest = Math.min(fewest, this.tasks[row] as number);
    this.#fewest[block] = fewest;
    return fewest;
  }

  /** Sets the free resources of a row. */
  setFree(row: number, capacity: Amounts, reserved: Amounts): void {
    for (const free of this.#free.values()) free[row] = 0;
    for (const [name, amount] of capacity) this.#columnOf(name)[row] = amount;
    for (const [name, amount] of reserved) (this.#columnOf(name)[row] as number) -= amount;
  }

  freeOf(row: number, name: string): number {
    return this.#free.get(name)?.[row] ?? 0;
  }

  hasFree(row: number, amounts: Amounts): boolean {
    for (const { free, amount } of this.#claimsOf(amounts)) if ((free[row] as number) < amount) return false;
    return true;
  }

  reserve(row: number, amounts: Amounts): void {
    for (const { free, amount } of this.#claimsOf(amounts))
      if (free !== this.#none) (free[row] as number) -= amount;
  }

  #claimsOf(amounts: Amounts): readonly Claim[] {
    if (amounts === this.#claimed) return this.#claims;
    let claims = this.#knownClaims.get(amounts);
    if (claims === undefined) {
      claims = [...amounts].map(([name, amount]) => ({ free: this.#free.get(name) ?? this.#none, amount }));
      this.#knownClaims.set(amounts, claims);
    }
    this.#claimed = amounts;
    this.#claims = claims;
    return claims;
  }

  #columnOf(name: string): Float64Array {
    const known = this.#free.get(name);
    if (known !== undefined) return known;
    const column = new Float64Array(this.tasks.length);
    this.#free.set(name, column);
    this.#claimed = undefined;
    this.#knownClaims = new WeakMap();
    return column;
  }
}
