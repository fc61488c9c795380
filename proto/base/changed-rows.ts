import { VersionedTable } from './versioned-table.ts';

/** The rows that differ between two versions of a table. Unchanged rows are the same objects in both. */
export interface ChangedRows<Key, Value> {
  /** New and changed rows. */
  readonly put: readonly (readonly [Key, Value])[];
  readonly removed: readonly (readonly [Key, Value])[];
}

type Table = ReadonlyMap<unknown, unknown>;

interface Comparison {
  /** Weak: each version's comparison refers to its predecessor, so strong references would keep all versions in memory. */
  readonly before: WeakRef<Table>;
  readonly rows: ChangedRows<unknown, unknown>;
}

/** Caches the last comparison, keyed by the newer table: several parts of the data plane request it after each change. */
const known = new WeakMap<Table, Comparison>();

/** Tables with fewer rows are copied, which takes less than 0.1 ms. */
const COPIED_MAX = 500;

/** Returns a new version of a table and caches the difference for changedRows(). Rows must not be undefined. */
export function tableWith<Key, Value>(
  before: ReadonlyMap<Key, Value>,
  put: readonly (readonly [Key, Value])[],
  remove: readonly Key[],
): ReadonlyMap<Key, Value> {
  if (put.length === 0 && remove.length === 0) return before;
  const after =
    before.size < COPIED_MAX ? copyWith(before, put, remove) : VersionedTable.after(before, put, remove);
  const removed = remove.flatMap((key): [Key, Value][] => {
    const value = before.get(key);
    return value === undefined || after.has(key) ? [] : [[key, value]];
  });
  // If `put` has a key twice, the last row wins.
  const rows = [...new Map(put)];
  known.set(after, { before: new WeakRef(before), rows: { put: rows, removed } });
  return after;
}

function copyWith<Key, Value>(
  before: ReadonlyMap<Key, Value>,
  put: readonly (readonly [Key, Value])[],
  remove: readonly Key[],
): ReadonlyMap<Key, Value> {
  const after = new Map(before);
  for (const key of remove) after.delete(key);
  for (const [key, value] of put) after.set(key, value);
  return after;
}

/** Compares two versions of a table. */
export function changedRows<Key, Value>(
  before: ReadonlyMap<Key, Value>,
  after: ReadonlyMap<Key, Value>,
): ChangedRows<Key, Value> {
  if (before === after) return { put: [], removed: [] };
  const last = known.get(after);
  if (last?.before.deref() === before) return last.rows as ChangedRows<Key, Value>;
  const rows = compare(before, after);
  known.set(after, { before: new WeakRef(before), rows });
  return rows;
}

/** A cluster has thousands of rows, so this creates objects only for those that changed. */
function compare<Key, Value>(
  before: ReadonlyMap<Key, Value>,
  after: ReadonlyMap<Key, Value>,
): ChangedRows<Key, Value> {
  const put: [Key, Value][] = [];
  const removed: [Key, Value][] = [];
  let kept = 0;
  for (const [key, value] of after) {
    const old = before.get(key);
    if (old !== undefined) kept++;
    if (old !== value) put.push([key, value]);
  }
  if (kept < before.size) for (const [key, value] of before) if (!after.has(key)) removed.push([key, value]);
  return { put, removed };
}
