import { createHash } from 'node:crypto';

/** Returns a name that distinguishes daemons on one machine by their data root; empty for the default one. */
export function instanceOf(dataRoot: string): string {
  return dataRoot === '/var/lib/shoal' ? '' : createHash('sha256').update(dataRoot).digest('hex').slice(0, 4);
}

/**
 * Returns `wanted`, with a number appended if its instance is taken, and adds the instance to `taken`. Two daemons with one
 * instance would share a cgroup, and each would kill the other's containers as leftovers when it starts.
 */
export function takeDataRoot(wanted: string, taken: Set<string>): string {
  let dataRoot = wanted;
  for (let number = 2; taken.has(instanceOf(dataRoot)); number++) dataRoot = `${wanted}-${number}`;
  taken.add(instanceOf(dataRoot));
  return dataRoot;
}
