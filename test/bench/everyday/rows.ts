/**
 * How a command reaches Shoal: by the socket of the manager, by that of the worker, by HTTPS to the manager, or with the
 * session of a browser. The peer has one node: its socket stands for both sockets, and its TLS port for the other two.
 */
export type Way = 'manager' | 'worker' | 'https' | 'console';

/** What the console's feed is timed for. */
export interface FeedWait {
  readonly feed: 'snapshot' | 'change';
}

/** One command. Its scripts are for bash; `prelude.sh` has their variables and functions. */
export interface Row {
  readonly name: string;
  readonly ways: readonly Way[];
  /** The timed command. Its output goes to the file `out`. */
  readonly run: string | FeedWait;
  /** Fails unless the command has had its effect. Runs on both sides. */
  readonly check: string;
  /** The peer's command, if it is another one; false if nothing compares. */
  readonly peer?: string | false;
  /** Runs before each turn, on both sides, so that the row depends on no other. */
  readonly before?: string;
  /** The output is the same at both sizes. */
  readonly isConstant?: true;
}

export type Input = 'lines' | 'big' | 'tree';

/** Rows that work on the same objects. */
export interface Group {
  readonly name: string;
  /** The usual size, in `unit`. */
  readonly size: number;
  readonly unit: string;
  readonly input?: Input;
  /** Defines functions for the scripts of the group. */
  readonly functions?: string;
  /** Creates the objects on one side. */
  readonly prepare: string;
  readonly rows: readonly Row[];
  /** Runs only if `--slice` names the group. */
  readonly isOnRequest?: true;
}

/** Each row runs at these multiples of the usual size. */
export const SCALES = [1, 10] as const;
export type Scale = (typeof SCALES)[number];

export const ON_MANAGER: readonly Way[] = ['manager', 'https'];
/** For a task of the worker, to which the manager relays. */
export const ON_TASK: readonly Way[] = ['worker', 'https'];
export const IN_CONSOLE: readonly Way[] = ['console'];
export const CONSTANT = { isConstant: true } as const;

type Details = Omit<Row, 'name' | 'ways' | 'run' | 'check'>;

/** Returns a function that makes rows with these ways. */
export function rowsBy(
  ways: readonly Way[],
): (name: string, run: Row['run'], check: string, details?: Details) => Row {
  return (name, run, check, details) => ({ name, ways, run, check, ...details });
}

export function labelOf(group: Group, row: Row, way: Way): string {
  return `${group.name}/${row.name}@${way}`;
}

export function figureOf(label: string, what: Scale | 'ping'): string {
  return what === 'ping' ? `${label}:ping` : `${label}:${what}x`;
}

/**
 * Returns the groups with only the rows and ways that a slice names: GROUP, ROW or GROUP/ROW, each with an optional @WAY,
 * or @WAY alone. Throws if a slice names none.
 */
export function selected(groups: readonly Group[], slices: readonly string[]): Group[] {
  const unknown = slices.find((slice) => matching(groups, [slice]).length === 0);
  if (unknown === undefined) return matching(groups, slices.length === 0 ? [''] : slices);
  const known = groups.map(({ name, rows }) => `  ${name}: ${rows.map((row) => row.name).join(' ')}`);
  throw new Error(
    `there is no slice ${unknown}: expected GROUP, ROW or GROUP/ROW, with an optional @WAY:\n${known.join('\n')}`,
  );
}

function matching(groups: readonly Group[], slices: readonly string[]): Group[] {
  return groups
    .map((group) => ({
      ...group,
      rows: group.rows
        .map((row) => ({
          ...row,
          ways: row.ways.filter((way) => slices.some((slice) => matches(slice, group, row, way))),
        }))
        .filter(({ ways }) => ways.length > 0),
    }))
    .filter(({ rows }) => rows.length > 0);
}

function matches(slice: string, group: Group, row: Row, way: Way): boolean {
  const [path = '', namedWay = way] = slice.split('@');
  const paths = [group.name, `${group.name}/${row.name}`, ...(group.isOnRequest ? [] : [row.name, ''])];
  return namedWay === way && paths.includes(path);
}
