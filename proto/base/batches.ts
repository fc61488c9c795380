/** Splits items, in order, into batches whose sizes add up to at most `sizeMax`. A larger item gets a batch of its own. */
export function inBatches<T>(items: Iterable<T>, sizeMax: number, sizeOf: (item: T) => number): T[][] {
  const batches: T[][] = [];
  let free = Number.NEGATIVE_INFINITY;
  for (const item of items) {
    const size = sizeOf(item);
    if (free < size) {
      batches.push([]);
      free = sizeMax;
    }
    batches.at(-1)?.push(item);
    free -= size;
  }
  return batches;
}
