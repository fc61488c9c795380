/** A check runs a program; finding one bad part among 1,000 takes about 20. Parts still unchecked are refused. */
const CHECKS_MAX = 100;

export interface Bisected<Part> {
  readonly accepted: readonly Part[];
  /** The error for each other part. */
  readonly refused: ReadonlyMap<Part, string>;
}

/**
 * Finds by halving the parts that make a check of the whole fail. `check` returns the error, if any. The groups are added
 * in their order, and of two conflicting parts the earlier one stays.
 */
export async function bisect<Part>(
  groups: readonly (readonly Part[])[],
  check: (parts: readonly Part[]) => Promise<string | undefined>,
): Promise<Bisected<Part>> {
  const accepted: Part[] = [];
  const refused = new Map<Part, string>();
  let checks = 0;
  const add = async (parts: readonly Part[]): Promise<void> => {
    if (parts.length === 0) return;
    const isSpent = ++checks > CHECKS_MAX;
    const error = isSpent ? 'too many other parts were refused' : await check([...accepted, ...parts]);
    if (error === undefined) accepted.push(...parts);
    else if (parts.length === 1 || isSpent) for (const part of parts) refused.set(part, error);
    else for (const half of halves(parts)) await add(half);
  };
  for (const group of groups) await add(group);
  return { accepted, refused };
}

function halves<T>(list: readonly T[]): (readonly T[])[] {
  const middle = list.length >> 1;
  return [list.slice(0, middle), list.slice(middle)];
}
