import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';

/**
 * Part of every key. Raise it when an unchanged input gives other files than before, so that the results of earlier releases
 * no longer match.
 */
const KEY_FORMAT = 2;

/** A part of an instruction's input that its cache key leaves out. */
export class Unkeyed<T> {
  readonly value: T;

  constructor(value: T) {
    this.value = value;
  }
}

/**
 * Leaves a value out of the cache key. The caller must have a reason: the value cannot affect the instruction's files, or a digest
 * beside it identifies it, or Docker defines that it does not count.
 */
export function unkeyed<T>(value: T): Unkeyed<T> {
  return new Unkeyed(value);
}

/**
 * Returns the cache key of a plain value as 64 hex digits. Every part counts that is not `unkeyed`; the order of properties
 * does not, and an undefined property equals a missing one. Pure.
 */
export function keyOf(input: object): string {
  return createHash('sha256')
    .update(JSON.stringify([KEY_FORMAT, canonical(input)]))
    .digest('hex');
}

function canonical(value: unknown): unknown {
  if (value instanceof Unkeyed || value === undefined) return undefined;
  if (value === null || ['string', 'boolean'].includes(typeof value) || Number.isFinite(value)) return value;
  if (Array.isArray(value)) return value.map(canonical);
  // JSON would turn a Map, a Set or a function into an empty value, and different inputs would share a key.
  assert.ok(isPlainObject(value), 'the input of a build instruction must be a plain value');
  const names = Object.keys(value).sort();
  return Object.fromEntries(names.map((name) => [name, canonical(value[name])]));
}

function isPlainObject(value: unknown): value is Readonly<Record<string, unknown>> {
  const prototype: unknown = typeof value === 'object' ? Object.getPrototypeOf(value) : undefined;
  return prototype === Object.prototype || prototype === null;
}
