import { ShoalError } from '#proto/base/errors.ts';
import { LIMITS } from '#proto/base/limits.ts';

/*
 * A transaction that is larger than a log entry is split into parts, one for each entry, and applied with its last
 * part. The leader sends one such transaction at a time. The parts received so far belong to the replicated state:
 * every manager has the same ones, and they are included in snapshots and in the state's hash.
 */

/** Identifies a transaction in the log. */
export interface TransactionName {
  readonly proposer: number;
  readonly serial: number;
}

/** Part `number` of `count`, starting at 1. A `count` of 0 cancels the transaction. */
export interface TransactionPart extends TransactionName {
  readonly number: number;
  readonly count: number;
  readonly data: Uint8Array;
}

/** The parts of one transaction received so far. They have no gaps, and all come from entries of `term`. */
export interface PendingParts {
  readonly term: number;
  readonly parts: readonly TransactionPart[];
}

export const NO_PARTS: PendingParts = { term: 0, parts: [] };

/** The result of applying one log entry to the pending parts. */
export interface PartsUpdate {
  readonly pending: PendingParts;
  /** All parts of the transaction that this entry completed. */
  readonly complete?: readonly TransactionPart[];
  /** Transactions that can no longer be completed. They have changed nothing. */
  readonly lost: readonly TransactionName[];
}

/**
 * Updates the pending parts. Call it for every log entry; `part` is undefined if the entry has none.
 *
 * A proposer sends each part once and in order; parts can be lost but not reordered. Pending parts are therefore
 * dropped when
 * - a part is missing, because it will not be sent again;
 * - an entry has another term, because the former leader may have lost parts;
 * - the first part of another transaction arrives, because the proposer has given up the previous one.
 */
export function updateParts(
  before: PendingParts,
  term: number,
  part: TransactionPart | undefined,
): PartsUpdate {
  const isStale = before.parts.length > 0 && before.term !== term;
  const pending = isStale ? NO_PARTS : before;
  const lost = isStale ? namesOf(before) : [];
  if (part === undefined) return { pending, lost };
  const added = addPart(pending, term, part);
  return { ...added, lost: [...lost, ...added.lost] };
}

function addPart(pending: PendingParts, term: number, part: TransactionPart): PartsUpdate {
  if (part.number === 1 && part.count > 1)
    return { pending: { term, parts: [part] }, lost: namesOf(pending) };
  const isSame = isNamed(pending, part);
  if (!isSame || part.number !== pending.parts.length + 1 || part.count !== pending.parts[0]?.count)
    return { pending: isSame ? NO_PARTS : pending, lost: [part] };
  const parts = [...pending.parts, part];
  checkSize(parts);
  return part.number === part.count
    ? { pending: NO_PARTS, complete: parts, lost: [] }
    : { pending: { term, parts }, lost: [] };
}

function isNamed({ parts: [first] }: PendingParts, { proposer, serial }: TransactionName): boolean {
  return first?.proposer === proposer && first.serial === serial;
}

function namesOf({ parts }: PendingParts): readonly TransactionName[] {
  return parts.slice(0, 1);
}

/**
 * Throws if the parts exceed the limit. Dropping them would make this manager's state differ from the others'; stopping
 * is safer.
 */
function checkSize(parts: readonly TransactionPart[]): void {
  const bytes = parts.reduce((sum, { data }) => sum + data.length, 0);
  if (bytes <= LIMITS.transactionBytesMax) return;
  throw new ShoalError(
    'INTERNAL',
    `log entries with ${bytes} bytes of one transaction: this version of Shoal keeps ${LIMITS.transactionBytesMax}, so a newer one is needed here`,
  );
}

/** The error for a transaction of which a part was lost. */
export function missingPartError(): ShoalError {
  return new ShoalError(
    'UNAVAILABLE',
    'not all log entries of this change were written: nothing was changed',
  );
}
