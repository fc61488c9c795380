import type { Stored } from '#proto/types/objects.ts';

/** Removes the fields that the store sets itself. */
export function withoutStoredFields<Row extends Stored>(row: Row): Omit<Row, keyof Stored> {
  const { version: _version, createdAtMs: _createdAtMs, updatedAtMs: _updatedAtMs, ...rest } = row;
  return rest;
}
