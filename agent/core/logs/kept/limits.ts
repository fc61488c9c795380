const MIB = 1024 * 1024;

/** Limits of the kept logs of one node. Sizes are those on disk. */
export interface KeptLogLimits {
  readonly ageMsMax: number;
  /** With 0, nothing is kept. */
  readonly bytesMax: number;
  readonly serviceBytesMax: number;
}

/** Fills in the defaults. A service may by default take a quarter of the room. */
export function keptLogLimits({
  ageMsMax = 7 * 24 * 3_600_000,
  bytesMax = 1024 * MIB,
  serviceBytesMax = bytesMax / 4,
}: { readonly [Key in keyof KeptLogLimits]?: number | undefined } = {}): KeptLogLimits {
  return { ageMsMax, bytesMax, serviceBytesMax };
}

/**
 * Returns the size to which all larger services are reduced. The room that small services leave is divided evenly among the
 * others (max-min fairness), so a service with at most an even share never loses a block to another.
 */
export function fairShareBytes(
  sizes: readonly number[],
  { bytesMax, serviceBytesMax }: KeptLogLimits,
): number {
  let left = bytesMax;
  for (const [index, size] of sizes.toSorted((a, b) => a - b).entries()) {
    const even = left / (sizes.length - index);
    if (size > even) return Math.min(even, serviceBytesMax);
    left -= size;
  }
  return serviceBytesMax;
}

/** Returns how many uncompressed bytes of one service may wait. */
export function waitingBytesMax({ bytesMax }: KeptLogLimits): number {
  return Math.max(bytesMax, 256 * MIB);
}
