import { createHash } from 'node:crypto';
import type { Task } from '#proto/types/objects.ts';
import { NO_PARTS, type PendingParts } from './parts.ts';
import { TABLES, type TableName } from './schema.ts';
import { keyOf, type Tables } from './tables.ts';

/**
 * Returns a SHA-256 digest (hex) of all rows and pending transaction parts. Managers with equal state have equal
 * digests, whatever entries or snapshots they applied. The digest does not depend on how rows are encoded; an optional
 * field added by a later version changes it only where the field is set.
 */
export function stateHash(tables: Tables, { term, parts }: PendingParts = NO_PARTS): string {
  const hash = createHash('sha256');
  for (const table of TABLES) {
    for (const row of tables.all(table))
      hash.update(`${table} ${keyOf(table, row)} ${JSON.stringify(hashed(table, row), sorted)}\n`);
  }
  for (const { proposer, serial, number, count, data } of parts)
    hash.update(`part ${term} ${proposer} ${serial} ${number} ${count} ${data.length}\n`).update(data);
  return hash.digest('hex');
}

/** Leaves out the fields that managers of older releases drop without harm. */
function hashed(table: TableName, row: object): object {
  if (table === 'task') return { ...row, status: { ...(row as Task).status, fault: undefined } };
  return table === 'revision' ? { ...row, author: undefined, verdict: undefined } : row;
}

/** Sorts the keys of objects for JSON.stringify; arrays keep their order. */
function sorted(_key: string, value: unknown): unknown {
  if (value instanceof Uint8Array) return createHash('sha256').update(value).digest('hex');
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return value;
  return Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)));
}
