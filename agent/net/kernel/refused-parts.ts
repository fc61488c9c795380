import { bisect } from '../../core/bisect.ts';
import { type TableContents, type WholeTable, wholeTableScript } from '../plan/table.ts';
import type { TryScript } from './probe.ts';

type Part = readonly [cause: string, contents: TableContents];

export interface Sifted {
  /** The nft script of the table without the refused fragments. */
  readonly script: string;
  /** The error for each fragment that was left out, by cause. */
  readonly refused: ReadonlyMap<string, string>;
}

/**
 * Bisects a table to find the fragments that make the kernel refuse the whole transaction. Of two conflicting fragments the
 * earlier one stays; `suspects` are tried last. Returns undefined if even the table's fixed part does not load.
 */
export async function withoutRefusedFragments(
  table: WholeTable,
  suspects: ReadonlySet<string>,
  check: TryScript,
): Promise<Sifted | undefined> {
  const scriptOf = (parts: readonly Part[]): string => wholeTableScript({ ...table, parts: new Map(parts) });
  if ((await check(scriptOf([]))) !== undefined) return undefined;
  const isSuspect = ([cause]: Part): boolean => suspects.has(cause);
  const parts = [...table.parts];
  const groups = [parts.filter((part) => !isSuspect(part)), parts.filter(isSuspect)];
  const { accepted, refused } = await bisect(groups, (some) => check(scriptOf(some)));
  return {
    script: scriptOf(accepted),
    refused: new Map([...refused].map(([[cause], error]) => [cause, error])),
  };
}
