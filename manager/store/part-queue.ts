import { encodePart } from './log-entry.ts';
import type { TransactionName } from './parts.ts';

/** A transaction that does not fit in one log entry. */
export interface LargeTransaction {
  readonly serial: number;
  /** Encoded by encodeTransaction(). */
  readonly bytes: Uint8Array;
}

/** A log entry with the next part of a large transaction. */
export interface NextPart<Large> {
  readonly from: Large;
  readonly entry: Uint8Array;
  readonly isLast: boolean;
}

/** Splits large transactions into log entries, one transaction at a time, parts in order. */
export class PartQueue<Large extends LargeTransaction> {
  readonly #proposer: number;
  readonly #partBytes: number;
  #queue: Large[] = [];
  /** How many parts of the first queued transaction next() has returned. */
  #partsTaken = 0;
  #bytes = 0;

  constructor(proposer: number, partBytes: number) {
    this.#proposer = proposer;
    this.#partBytes = partBytes;
  }

  get length(): number {
    return this.#queue.length;
  }

  /** Total size of the queued transactions. */
  get bytes(): number {
    return this.#bytes;
  }

  add(large: Large): void {
    this.#queue.push(large);
    this.#bytes += large.bytes.length;
  }

  /** Returns the next part. Propose the parts in this order. A transaction leaves the queue with its last part. */
  next(): NextPart<Large> | undefined {
    const from = this.#queue[0];
    if (from === undefined) return undefined;
    const start = this.#partsTaken * this.#partBytes;
    const data = from.bytes.subarray(start, start + this.#partBytes);
    const count = Math.ceil(from.bytes.length / this.#partBytes);
    const number = this.#partsTaken + 1;
    this.#partsTaken = number;
    const isLast = number === count;
    if (isLast) this.#removeAt(0);
    return { from, entry: encodePart({ ...this.#nameOf(from), number, count, data }), isLast };
  }

  /**
   * Removes a transaction before its last part was returned. If some parts may be in the log already, returns an entry
   * that tells the managers to discard them.
   */
  remove(large: Large): Uint8Array | undefined {
    const at = this.#queue.indexOf(large);
    const given = at === 0 ? this.#partsTaken : 0;
    this.#removeAt(at);
    if (given === 0) return undefined;
    return encodePart({ ...this.#nameOf(large), number: given + 1, count: 0, data: new Uint8Array() });
  }

  #removeAt(at: number): void {
    const [large] = this.#queue.splice(at, 1);
    this.#bytes -= large?.bytes.length ?? 0;
    if (at === 0) this.#partsTaken = 0;
  }

  #nameOf({ serial }: Large): TransactionName {
    return { proposer: this.#proposer, serial };
  }
}
