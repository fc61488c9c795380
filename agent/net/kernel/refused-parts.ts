import { type TableContents, type WholeTable, wholeTableScript } from '../plan/table.ts';
import type { TryScript } from './probe.ts';

/** Each check runs `nft`; finding one bad fragment among 1,000 takes about 20. Fragments still unchecked are left out. */
const CHECKS_MAX = 100;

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
  const accepted: Part[] = [];
  const refused = new Map<string, string>();
  let checks = 0;
  const add = async (parts: readonly Part[]): Promise<void> => {
    if (parts.length === 0) return;
    const isSpent = ++checks > CHECKS_MAX;
    const error = isSpent
      ? 'too many other parts were refused'
      : await check(scriptOf([...accepted, ...parts]));
    if (error === undefined) accepted.push(...parts);
    else if (parts.length === 1 || isSpent) for (const [cause] of parts) refused.set(cause, error);
    else for (const half of halves(parts)) await add(half);
  };
  await add([...table.parts].filter(([cause]) => !suspects.has(cause)));
  await add([...table.parts].filter(([cause]) => suspects.has(cause)));
  return { script: scriptOf(accepted), refused };
}

function halves<T>(list: readonly T[]): (readonly T[])[] {
  const middle = list.length >> 1;
  return [list.slice(0, middle), list.slice(middle)];
}
