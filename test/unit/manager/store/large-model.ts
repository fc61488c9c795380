import type { CommittedEntry } from '#manager/consensus/consensus.ts';
import { decodeEntry, entryOfTransactions } from '#manager/store/log-entry.ts';
import type { TransactionPart } from '#manager/store/parts.ts';

/*
 * A second implementation of transaction parts, to check the store's: it starts at each last part and searches
 * backwards for the others.
 */

function partOf({ data }: CommittedEntry): TransactionPart | undefined {
  return data.length === 0 ? undefined : decodeEntry(data).part;
}

function isSame(a: TransactionPart, b: TransactionPart | undefined): boolean {
  return a.proposer === b?.proposer && a.serial === b.serial;
}

/** Returns all parts of the transaction that this entry completes, or undefined. */
function wholeAt(log: readonly CommittedEntry[], at: number): readonly TransactionPart[] | undefined {
  const last = partOf(log[at] as CommittedEntry);
  if (last === undefined || last.number !== last.count) return undefined;
  const begin = log.findIndex((entry) => isSame(last, partOf(entry)));
  const stretch = log.slice(begin, at + 1);
  const parts = stretch.map(partOf).filter((part) => part !== undefined);
  const own = parts.filter((part) => isSame(last, part));
  const isOneTerm = stretch.every(({ term }) => term === stretch[0]?.term);
  const isAlone = parts.every((part) => isSame(last, part) || part.number !== 1);
  const numbers = own.map(({ number }) => number);
  const isInOrder = numbers.every((number, i) => number === i + 1);
  return isOneTerm && isAlone && isInOrder && own.length === last.count ? own : undefined;
}

/** Returns the log with each large transaction in one entry, at the position of its last part. */
export function committedWhole(log: readonly CommittedEntry[]): CommittedEntry[] {
  return log.map((entry, at) => {
    if (partOf(entry) === undefined) return entry;
    const parts = wholeAt(log, at);
    const data = parts === undefined ? new Uint8Array() : entryOfTransactions(parts.map((part) => part.data));
    return { ...entry, data };
  });
}

/** Returns the transactions of a log with their number of occurrences. */
export function kindsIn(log: readonly CommittedEntry[]): string[] {
  return log.flatMap((entry, at) => {
    const part = partOf(entry);
    if (part === undefined) return [];
    if (part.count === 0) return ['given up'];
    const before = log[at - 1];
    const isApart = part.number > 1 && before !== undefined && partOf(before) === undefined;
    const between = isApart ? ['something between parts'] : [];
    if (part.number === part.count)
      return [...between, wholeAt(log, at) === undefined ? 'never whole' : 'whole'];
    return between;
  });
}
