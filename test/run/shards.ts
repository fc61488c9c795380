/* Divides the jobs of the release check among machines. */
import type { Timed } from './queue.ts';

export interface Shard {
  /** From 1. */
  readonly index: number;
  readonly count: number;
}

/** As many as a matrix of GitHub Actions may have. */
export const SHARDS_MAX = 256;

/** Reads `I/N`. Returns undefined if the text names no shard. */
export function parseShard(text: string): Shard | undefined {
  const [index = 0, count = 0] = /^(\d+)\/(\d+)$/.exec(text)?.slice(1).map(Number) ?? [];
  return index >= 1 && index <= count && count <= SHARDS_MAX ? { index, count } : undefined;
}

/**
 * Returns the names of a shard's jobs. The largest job goes first, each to the shard that has the least work so far. The
 * order of `jobs` has no effect.
 */
export function namesInShard(
  jobs: readonly (Timed & { readonly name: string })[],
  { index, count }: Shard,
): Set<string> {
  const shards = Array.from({ length: count }, () => ({ work: 0, names: new Set<string>() }));
  for (const job of jobs.toSorted((a, b) => workOf(b) - workOf(a) || (a.name < b.name ? -1 : 1))) {
    const least = shards.reduce((a, b) => (b.work < a.work ? b : a));
    least.work += workOf(job);
    least.names.add(job.name);
  }
  return shards[index - 1]?.names ?? new Set();
}

/** A job keeps its share of the CPUs in the queue even while it waits. */
function workOf({ load, wallMs }: Timed): number {
  return load.cpus * wallMs;
}

/** Returns the last line of a shard's run. `all` counts the jobs of the whole release check. */
export function shardLine(
  { index, count }: Shard,
  { passed, own, all }: Readonly<Record<'passed' | 'own' | 'all', number>>,
  code: string,
): string {
  const verdict = `Shard ${index}/${count} has ${passed === own ? 'passed' : 'not passed'}`;
  const rest = own < all ? ` It shows nothing about the other ${all - own} jobs of the release check.` : '';
  return `${verdict}: ${passed} of its ${own} jobs have passed with the code ${code}.${rest}`;
}
