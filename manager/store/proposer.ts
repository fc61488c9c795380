import type { Clock } from '#proto/base/clock.ts';
import { codeOf, invalid, messageOf, ShoalError } from '#proto/base/errors.ts';
import { LIMITS } from '#proto/base/limits.ts';
import { type Random, randomInt } from '#proto/base/random.ts';
import type { Consensus, RaftLog } from '../consensus/consensus.ts';
import type { Transaction } from './changes.ts';
import {
  ENTRY_HEADER_BYTES,
  encodeTransaction,
  entryOfTransactions,
  largestChangeBytes,
  releaseNeededByChanges,
} from './log-entry.ts';
import type { StoreMachine, TransactionResult } from './machine.ts';
import { type NextPart, PartQueue } from './part-queue.ts';
import { nodeWithManagerRole, refuseOldPromotions, refuseUnreadable } from './releases.ts';

export interface ProposerOpts {
  /** Size of a log entry. A larger transaction is split into parts. */
  readonly entryBytesMax: number;
  /** Size of one change. Rows are sent to agents and written to snapshots in one piece. */
  readonly changeBytesMax: number;
  readonly transactionBytesMax: number;
  readonly transactionChangesMax: number;
  /** Size of one part of a large transaction. Smaller transactions are proposed between two parts. */
  readonly partBytes: number;
  /** Parts that were proposed but are not committed yet. */
  readonly partsInFlightMax: number;
  /**
   * Changes combined into one entry. An entry is applied without yielding to the event loop, and up to `inFlightMax`
   * entries can be applied in a row, so this limits how long the loop is blocked.
   */
  readonly entryChangesMax: number;
  /** Entries that were proposed but are not committed yet. Further transactions wait and share the next entry. */
  readonly inFlightMax: number;
  /** Transactions that wait to be proposed. */
  readonly waitingMax: number;
  readonly waitingBytesMax: number;
  /** Bytes of large transactions that wait to be proposed. */
  readonly largeWaitingBytesMax: number;
  readonly timeoutMs: number;
}

export const PROPOSER_OPTS: ProposerOpts = {
  entryBytesMax: LIMITS.raftEntryBytesMax,
  changeBytesMax: LIMITS.raftEntryBytesMax,
  transactionBytesMax: LIMITS.transactionBytesMax,
  transactionChangesMax: LIMITS.transactionChangesMax,
  partBytes: 256 * 1024,
  partsInFlightMax: 2,
  entryChangesMax: 500,
  inFlightMax: 4,
  waitingMax: LIMITS.proposalsWaitingMax,
  waitingBytesMax: LIMITS.raftInflightBytesMax,
  largeWaitingBytesMax: 2 * LIMITS.transactionBytesMax,
  timeoutMs: LIMITS.requestTimeoutMs,
};

export interface ProposerModules {
  readonly consensus: Pick<Consensus, 'leadership'>;
  readonly raftLog: Pick<RaftLog, 'propose'>;
  readonly machine: Pick<StoreMachine, 'onResult' | 'version' | 'view'>;
  readonly clock: Clock;
  readonly random: Random;
}

/** A transaction whose caller waits for the outcome. */
interface PendingTransaction {
  readonly serial: number;
  readonly bytes: Uint8Array;
  readonly changes: number;
  /** True if the transaction is split into parts. */
  readonly isLarge: boolean;
  /**
   * True once the whole transaction was proposed. From then on it can be committed even if the proposal reports an error.
   */
  proposed: boolean;
  readonly settle: (result: number | ShoalError) => void;
}

/**
 * Proposes transactions as Raft log entries. Transactions submitted in the same tick, or while `inFlightMax` entries
 * are uncommitted, share an entry: the slower the log, the larger its entries. A transaction that is larger than an
 * entry is sent in parts and applied with the last part; until then it can be cancelled.
 */
export class Proposer {
  readonly #opts: ProposerOpts;
  readonly #modules: ProposerModules;
  /**
   * Identifies this proposer in the log. Chosen at random on each start, so that outcomes of transactions proposed before a
   * restart are ignored.
   */
  readonly #name: number;
  /** Transactions without an outcome, by serial number. */
  readonly #pending = new Map<number, PendingTransaction>();
  readonly #unsubscribe: () => void;
  readonly #large: PartQueue<PendingTransaction>;
  #queue: PendingTransaction[] = [];
  #queuedBytes = 0;
  #inFlight = 0;
  #partsInFlight = 0;
  #serial = 0;
  #flushing = false;
  #stopped = false;

  constructor(opts: ProposerOpts, modules: ProposerModules) {
    this.#opts = opts;
    this.#modules = modules;
    this.#name = randomInt(modules.random, 2 ** 32) * 2 ** 20 + randomInt(modules.random, 2 ** 20);
    this.#large = new PartQueue(this.#name, opts.partBytes);
    this.#unsubscribe = modules.machine.onResult((result) => this.#onResult(result));
  }

  /** Resolves with the version of the applied entry. Store.update lists the errors. */
  async submit(transaction: Transaction): Promise<number> {
    this.#refuseUnlessLeading();
    this.#refuseTooMany(transaction);
    const { changes } = transaction;
    if (releaseNeededByChanges(changes) !== undefined) this.#refuseUnreadable(transaction);
    if (changes.some(nodeWithManagerRole)) refuseOldPromotions(changes, this.#modules.machine.view());
    const serial = ++this.#serial;
    const bytes = encodeTransaction({ ...transaction, proposer: this.#name, serial });
    const isLarge = ENTRY_HEADER_BYTES + bytes.length > this.#opts.entryBytesMax;
    if (isLarge) this.#refuseTooLarge(transaction, bytes.length);
    this.#refuseFull(isLarge, bytes.length);
    return new Promise((resolve, reject) => {
      this.#enqueue({ serial, bytes, changes: changes.length, isLarge }, (result) =>
        typeof result === 'number' ? resolve(result) : reject(result),
      );
    });
  }

  /** Whether a large transaction waits. Transactions that are submitted now would be applied before it. */
  get hasLarge(): boolean {
    return this.#large.length > 0;
  }

  /** Fails all pending transactions. */
  stop(): void {
    this.#stopped = true;
    this.#unsubscribe();
    for (const pending of [...this.#pending.values()])
      pending.settle(unknownOutcome(pending, 'this manager is stopping'));
  }

  #refuseUnlessLeading(): void {
    if (this.#stopped) throw new ShoalError('UNAVAILABLE', 'this manager is stopping');
    const { leading, leader } = this.#modules.consensus.leadership();
    if (leading) return;
    if (leader !== undefined)
      throw new ShoalError('UNAVAILABLE', `this manager does not lead the swarm: node ${leader.nodeId} does`);
    throw new ShoalError(
      'UNAVAILABLE',
      "The swarm does not have a leader. It's possible that too few managers are online. Make sure more than half of the managers are online.",
    );
  }

  #refuseUnreadable(transaction: Transaction): void {
    const { consensus, machine } = this.#modules;
    refuseUnreadable(transaction, machine.view(), consensus.leadership().leader?.nodeId);
  }

  #refuseTooMany({ changes }: Transaction): void {
    const { transactionChangesMax } = this.#opts;
    if (changes.length > transactionChangesMax)
      throw invalid(
        `this transaction has ${changes.length} changes, and one may have ${transactionChangesMax}: make it in several`,
      );
  }

  #refuseTooLarge({ changes }: Transaction, bytes: number): void {
    const { changeBytesMax, transactionBytesMax } = this.#opts;
    const largest = largestChangeBytes(changes);
    if (largest > changeBytesMax)
      throw invalid(
        `this change takes ${largest} bytes, and one change may take ${changeBytesMax}: make it smaller`,
      );
    if (bytes > transactionBytesMax)
      throw invalid(
        `this transaction takes ${bytes} bytes, and one may take ${transactionBytesMax}: make it in several`,
      );
  }

  #refuseFull(isLarge: boolean, bytes: number): void {
    const { waitingMax, waitingBytesMax, largeWaitingBytesMax } = this.#opts;
    const waiting = this.#queue.length + this.#large.length;
    const isFull = isLarge
      ? this.#large.bytes + bytes > largeWaitingBytesMax
      : this.#queuedBytes + bytes > waitingBytesMax;
    if (isFull || waiting >= waitingMax)
      throw new ShoalError('UNAVAILABLE', `too many changes are waiting (${waiting}): try again later`);
  }

  #enqueue(
    given: Pick<PendingTransaction, 'serial' | 'bytes' | 'changes' | 'isLarge'>,
    done: (result: number | ShoalError) => void,
  ): void {
    const { serial } = given;
    const cancelTimeout = this.#modules.clock.timer(this.#opts.timeoutMs, () =>
      pending.settle(
        unknownOutcome(pending, `the swarm did not commit the change within ${this.#opts.timeoutMs} ms`),
      ),
    );
    const pending: PendingTransaction = {
      ...given,
      proposed: false,
      settle: (result) => {
        if (!this.#pending.delete(serial)) return;
        cancelTimeout();
        if (!pending.proposed) this.#leaveQueue(pending);
        done(result);
      },
    };
    this.#pending.set(serial, pending);
    this.#joinQueue(pending);
    this.#flushSoon();
  }

  #joinQueue(pending: PendingTransaction): void {
    if (pending.isLarge) return this.#large.add(pending);
    this.#queue.push(pending);
    this.#queuedBytes += pending.bytes.length;
  }

  #leaveQueue(pending: PendingTransaction): void {
    if (pending.isLarge) return this.#abandonParts(pending);
    this.#queue.splice(this.#queue.indexOf(pending), 1);
    this.#queuedBytes -= pending.bytes.length;
  }

  /**
   * Tells the managers to discard the parts that are already in the log. If this entry is lost, they discard them at
   * the next term.
   */
  #abandonParts(pending: PendingTransaction): void {
    const entry = this.#large.remove(pending);
    if (entry !== undefined && !this.#stopped) this.#modules.raftLog.propose(entry).catch(() => undefined);
  }

  /** Flushes in a microtask, so that all transactions submitted in this tick share an entry. */
  #flushSoon(): void {
    if (this.#flushing) return;
    this.#flushing = true;
    queueMicrotask(() => {
      this.#flushing = false;
      this.#flush();
    });
  }

  #flush(): void {
    while (this.#inFlight < this.#opts.inFlightMax && this.#queue.length > 0) {
      void this.#proposeBatch(this.#takeBatch());
    }
    while (this.#partsInFlight < this.#opts.partsInFlightMax) {
      const part = this.#large.next();
      if (part === undefined) return;
      void this.#proposePart(part);
    }
  }

  /**
   * Takes transactions in order until the entry is full. The first one is always taken, even if it exceeds
   * `entryChangesMax`.
   */
  #takeBatch(): PendingTransaction[] {
    const { entryBytesMax, entryChangesMax } = this.#opts;
    let entryBytes = ENTRY_HEADER_BYTES;
    let entryChanges = 0;
    let count = 0;
    for (const { bytes, changes } of this.#queue) {
      const isFull = entryBytes + bytes.length > entryBytesMax || entryChanges + changes > entryChangesMax;
      if (isFull && count > 0) break;
      entryBytes += bytes.length;
      entryChanges += changes;
      count++;
    }
    this.#queuedBytes -= entryBytes - ENTRY_HEADER_BYTES;
    return this.#queue.splice(0, count);
  }

  async #proposeBatch(batch: readonly PendingTransaction[]): Promise<void> {
    this.#inFlight++;
    for (const pending of batch) pending.proposed = true;
    const entry = entryOfTransactions(batch.map(({ bytes }) => bytes));
    await this.#propose(entry, { whole: batch, ofPart: [] });
    this.#inFlight--;
    this.#flush();
  }

  async #proposePart({ from, entry, isLast }: NextPart<PendingTransaction>): Promise<void> {
    this.#partsInFlight++;
    from.proposed = isLast;
    await this.#propose(entry, isLast ? { whole: [from], ofPart: [] } : { whole: [], ofPart: [from] });
    this.#partsInFlight--;
    this.#flush();
  }

  /**
   * Proposes an entry. `whole` lists the transactions that the entry completes. `ofPart` has the large transaction, if the
   * entry holds one of its parts other than the last.
   */
  async #propose(
    entry: Uint8Array,
    {
      whole,
      ofPart,
    }: { readonly whole: readonly PendingTransaction[]; readonly ofPart: readonly PendingTransaction[] },
  ): Promise<void> {
    try {
      const { index } = await this.#modules.raftLog.propose(entry);
      // Usually the outcome arrived when the entry was applied. If the index is already applied without an outcome, the
      // entry reached this manager in a snapshot.
      if (this.#modules.machine.version < index) return;
      for (const pending of whole)
        if (this.#pending.has(pending.serial))
          pending.settle(unknownOutcome(pending, 'the change was committed while a snapshot was installed'));
    } catch (error) {
      for (const pending of [...whole, ...ofPart]) pending.settle(failureOf(pending, error));
    }
  }

  #onResult({ proposer, serial, version, outcome }: TransactionResult): void {
    if (proposer !== this.#name) return;
    this.#pending.get(serial)?.settle('refused' in outcome ? outcome.refused : version);
  }
}

/** The error for a transaction that ends without a known outcome. */
function unknownOutcome({ proposed }: PendingTransaction, why: string, cause?: unknown): ShoalError {
  if (!proposed) return new ShoalError('UNAVAILABLE', `${why}: nothing was changed`, { cause });
  return new ShoalError('DEADLINE_EXCEEDED', `${why}: the outcome of the change is unknown`, {
    cause,
  });
}

/** Translates the error of a proposal for the caller. A transaction that misses a part changes nothing. */
function failureOf(pending: PendingTransaction, error: unknown): ShoalError {
  const code = codeOf(error);
  if (code === 'UNAVAILABLE' || code === 'RESOURCE_EXHAUSTED')
    return new ShoalError('UNAVAILABLE', messageOf(error), { cause: error });
  if (code === 'DEADLINE_EXCEEDED' && pending.proposed) return error as ShoalError;
  return unknownOutcome(pending, messageOf(error), error);
}
