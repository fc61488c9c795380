/** Maps `length` ids of a user namespace, beginning with `inside`, to host ids beginning with `outside`. */
export interface IdRange {
  readonly inside: number;
  readonly outside: number;
  readonly length: number;
}

/** The host ids of the users and groups in containers. */
export interface IdMaps {
  readonly users: readonly IdRange[];
  readonly groups: readonly IdRange[];
}

/** The id that the kernel shows for owners without an id in the namespace. */
const OVERFLOW_ID = 65_534;

/** Returns the host id for an id of the namespace; undefined if it has none. */
export function toHostId(map: readonly IdRange[], id: number): number | undefined {
  const range = map.find(({ inside, length }) => id >= inside && id < inside + length);
  return range && range.outside + id - range.inside;
}

/** Returns the namespace's id for a host id; OVERFLOW_ID if it has none. */
export function toContainerId(map: readonly IdRange[], id: number): number {
  const range = map.find(({ outside, length }) => id >= outside && id < outside + length);
  return range ? range.inside + id - range.outside : OVERFLOW_ID;
}

export function idCount(map: readonly IdRange[]): number {
  return map.reduce((sum, { length }) => sum + length, 0);
}

/** Renders a map in the format of /proc/PID/uid_map. */
export function formatIdMap(map: readonly IdRange[]): string {
  return map.map(({ inside, outside, length }) => `${inside} ${outside} ${length}\n`).join('');
}

/**
 * Returns the id ranges that a file such as /etc/subuid (lines `NAME:FIRST:COUNT`) gives to one of these names, as
 * a map that begins at 0, lowest host ids first. Throws an error with Docker's message for an invalid file.
 */
export function subordinateIds(text: string, path: string, names: readonly string[]): IdRange[] {
  const own = text
    .split('\n')
    .map((line) => line.trim())
    .filter((line) => line !== '' && !line.startsWith('#'))
    .map((line) => parsedRange(line, path))
    .filter(({ name }) => name === 'ALL' || names.includes(name))
    .sort((a, b) => a.first - b.first);
  let inside = 0;
  return own.map(({ first, count }) => {
    const range = { inside, outside: first, length: count };
    inside += count;
    return range;
  });
}

function parsedRange(line: string, path: string): { name: string; first: number; count: number } {
  const [name = '', first = '', count = '', ...more] = line.split(':');
  if (count === '' || more.length > 0)
    throw new Error(`Cannot parse subuid/gid information: Format not correct for ${path} file`);
  if (!/^\d{1,10}$/.test(first) || !/^[1-9]\d{0,9}$/.test(count))
    throw new Error(`String to int conversion failed during subuid/gid parsing of ${path}: ${line}`);
  return { name, first: Number(first), count: Number(count) };
}
