import { invalid, type ShoalError } from '#proto/base/errors.ts';
import { fieldNames, type JsonObject } from '#proto/http/json-names.ts';

/*
 * Checks the types of request bodies, because parts of them are stored and must be readable by later versions. null
 * counts as absent, and unknown fields are kept, as with Docker.
 */

/**
 * The expected type of a value. `words`: a list of strings, or a single string that becomes a list. `object`: a map
 * of which only the keys are used. `['list', kind]` and `['map', kind]`: a list or map whose items all have that
 * kind. A shape: an object with these fields, whose names are matched without regard to case.
 */
export type FieldType = keyof typeof SCALARS | readonly ['list' | 'map', FieldType] | BodyShape;
export interface BodyShape {
  readonly [field: string]: FieldType;
}

const isString = (value: unknown): boolean => typeof value === 'string';
const isObject = (value: unknown): value is JsonObject =>
  typeof value === 'object' && value !== null && !Array.isArray(value);
const isListOf = (value: unknown, is: (item: unknown) => boolean): boolean =>
  Array.isArray(value) && value.every(is);

/** `goType` is the type name in Docker's error messages. */
const SCALARS = {
  string: { goType: 'string', fits: isString },
  boolean: { goType: 'bool', fits: (value: unknown) => typeof value === 'boolean' },
  number: { goType: 'int64', fits: Number.isInteger },
  numbers: { goType: '[]int64', fits: (value: unknown) => isListOf(value, Number.isInteger) },
  strings: { goType: '[]string', fits: (value: unknown) => isListOf(value, isString) },
  words: { goType: '[]string', fits: (value: unknown) => isString(value) || isListOf(value, isString) },
  map: {
    goType: 'map[string]string',
    fits: (value: unknown) => isObject(value) && Object.values(value).every(isString),
  },
  object: { goType: 'struct', fits: isObject },
} as const;

/** Returns the value with normalized field names and lists. Throws INVALID_ARGUMENT for a field of another type. */
export function checkedBody<T>(value: T, shape: BodyShape, at = 'body'): T {
  return readObject(value, shape, at) as T;
}

const RENAMERS = new WeakMap<BodyShape, ReturnType<typeof fieldNames>>();

function readObject(value: unknown, shape: BodyShape, at: string): JsonObject {
  if (!isObject(value)) throw mismatch(value, at, 'struct');
  const rename = RENAMERS.getOrInsertComputed(shape, () => fieldNames(Object.keys(shape)));
  const found = rename(value);
  const read = Object.entries(shape).flatMap(([field, kind]) => {
    const given = found[field];
    return given === undefined || given === null ? [] : [[field, readValue(given, kind, `${at}.${field}`)]];
  });
  return { ...found, ...(Object.fromEntries(read) as JsonObject) };
}

function readValue(value: unknown, kind: FieldType, at: string): unknown {
  if (typeof kind === 'string') return readScalar(value, kind, at);
  if (!isCollection(kind)) return readObject(value, kind, at);
  const [collection, each] = kind;
  return collection === 'list' ? readList(value, each, at) : readMap(value, each, at);
}

function isCollection(kind: Exclude<FieldType, string>): kind is readonly ['list' | 'map', FieldType] {
  return Array.isArray(kind);
}

function readScalar(value: unknown, kind: keyof typeof SCALARS, at: string): unknown {
  if (!SCALARS[kind].fits(value)) throw mismatch(value, at, SCALARS[kind].goType);
  return kind === 'words' && isString(value) ? [value] : value;
}

function readList(value: unknown, each: FieldType, at: string): unknown[] {
  if (!Array.isArray(value)) throw mismatch(value, at, '[]struct');
  return value.map((item) => readValue(item, each, at));
}

function readMap(value: unknown, each: FieldType, at: string): JsonObject {
  if (!isObject(value)) throw mismatch(value, at, 'map[string]struct');
  return Object.fromEntries(
    Object.entries(value).map(([key, item]) => [key, item === null ? null : readValue(item, each, at)]),
  );
}

function mismatch(value: unknown, at: string, type: string): ShoalError {
  const found = Array.isArray(value) ? 'array' : typeof value === 'boolean' ? 'bool' : typeof value;
  return invalid(
    `json: cannot unmarshal ${value === null ? 'null' : found} into Go struct field ${at} of type ${type}`,
  );
}
