import { invalid, ShoalError } from '../../base/errors.ts';
import { isJsonObject } from '../../base/json.ts';
import { fieldNames, type JsonObject } from '../../http/json-names.ts';
import type { LabelMap } from '../../types/specs.ts';

/*
 * Building blocks for converting between the Engine API's JSON and Shoal's types. One definition describes both
 * directions, and the compiler reports missing fields. Where the API omits zero values, zero and absent are equal and
 * stored as absent, so a spec that a client reads and sends back is unchanged.
 */

/** Converts one JSON value. */
export interface Field<T> {
  /** Returns undefined for an absent value. Throws INVALID_ARGUMENT with `path` for a value of the wrong type. */
  decode(json: unknown, path: string): T | undefined;
  /** Returns undefined to omit the key. */
  encode(value: T | undefined): unknown;
}

/** A field that always has a value. */
export interface RequiredField<T> extends Field<T> {
  decode(json: unknown, path: string): T;
}

type Bag = Record<string, unknown>;

function mismatch(path: string, expected: string, found: unknown): ShoalError {
  const what = path === '' ? 'the body' : path;
  return invalid(`invalid JSON: ${what} must be ${expected}, not ${kindOf(found)}`);
}

function kindOf(json: unknown): string {
  if (json === null || json === undefined) return 'nothing';
  if (Array.isArray(json)) return 'a list';
  if (typeof json === 'object') return 'an object';
  return typeof json === 'string' ? 'a string' : String(json);
}

function isAbsent(json: unknown): json is null | undefined {
  return json === null || json === undefined;
}

/** Converts a value of one JSON type. The API omits `zero`. */
function plain<T>(
  expected: string,
  is: (json: unknown) => json is T,
  isZero: (value: T) => boolean,
): Field<T> {
  return {
    decode(json, path) {
      if (isAbsent(json)) return undefined;
      if (!is(json)) throw mismatch(path, expected, json);
      return isZero(json) ? undefined : json;
    },
    encode: (value) => value,
  };
}

const isText = (json: unknown): json is string => typeof json === 'string';
const isFlag = (json: unknown): json is boolean => typeof json === 'boolean';
const isNumber = (json: unknown): json is number => typeof json === 'number';
const isAnyWhole = (json: unknown): json is number => Number.isInteger(json);
const isWhole = (json: unknown): json is number => Number.isSafeInteger(json);
const isCount = (json: unknown): json is number => Number.isSafeInteger(json) && (json as number) >= 0;
const isTextMap = (json: unknown): json is LabelMap =>
  isJsonObject(json) && Object.values(json).every(isText);
const isZero = (value: number): boolean => value === 0;
const never = (): boolean => false;

const WHOLE = 'a whole number below 2^53';
const COUNT = 'a count below 2^53';

export const textField = plain('a string', isText, (value) => value === '');
export const booleanField = plain('true or false', isFlag, (value) => !value);
/** Also accepts numbers from 2^53 on, which are rounded: a duration in nanoseconds reaches it after 104 days. */
export const durationField = plain('a whole number', isAnyWhole, isZero);
export const integerField = plain(WHOLE, isWhole, isZero);
export const countField = plain(COUNT, isCount, isZero);
export const fractionField = plain('a number', isNumber, isZero);
/** A 64-bit counter that is only compared for changes. Values above 53 bits wrap around. */
export const wrappingCountField: Field<number> = {
  decode(json, path) {
    const isLarge = Number.isInteger(json) && (json as number) > Number.MAX_SAFE_INTEGER;
    return countField.decode(isLarge ? (json as number) % 2 ** 53 : json, path);
  },
  encode: countField.encode,
};
/** A boolean for which the API distinguishes false from absent. */
export const givenTextField = plain('a string', isText, never);
export const givenBooleanField = plain('true or false', isFlag, never);
export const givenIntegerField = plain(WHOLE, isWhole, never);
export const givenCountField = plain(COUNT, isCount, never);
export const textMapField = plain(
  'an object of strings',
  isTextMap,
  (value) => Object.keys(value).length === 0,
);
export const givenTextMapField = plain('an object of strings', isTextMap, never);

/** Converts a list. An empty list is stored as absent. */
export function listField<T>(each: Field<T>): Field<readonly T[]> {
  return {
    decode(json, path) {
      if (isAbsent(json)) return undefined;
      if (!Array.isArray(json)) throw mismatch(path, 'a list', json);
      const items = json.map((item, at) => {
        const value = each.decode(item, `${path}[${at}]`);
        // Inside a list the empty string is a regular value.
        if (value === undefined && item !== '') throw mismatch(`${path}[${at}]`, 'something', item);
        return value ?? (item as T);
      });
      return items.length === 0 ? undefined : items;
    },
    encode: (items) => items?.map((item) => each.encode(item)),
  };
}

export const textListField = listField(textField);

/** Converts a string from a fixed set. `refusal` creates Docker's error message for other strings. */
export function word<Word extends string>(
  words: readonly Word[],
  refusal: (given: string) => string,
): Field<Word> {
  return {
    decode(json, path) {
      const given = textField.decode(json, path);
      const found = words.find((each) => each === given);
      if (given !== undefined && found === undefined) throw invalid(refusal(given));
      return found;
    },
    encode: (value) => value,
  };
}

/** Stores `value` if the field is absent, as the API would return it. */
export function withDefault<T>(field: Field<T>, value: T): RequiredField<T> {
  return {
    decode: (json, path) => field.decode(json, path) ?? value,
    encode: (given) => field.encode(given ?? value),
  };
}

/** Shows an absent value as `json`, and reads `json` as absent. */
export function absentEncodedAs<T>(field: Field<T>, json: unknown): Field<T> {
  return { decode: field.decode, encode: (value) => field.encode(value) ?? json };
}

/** Converts a value that has another representation in the API. */
export function mappedField<T, Json>(
  field: Field<Json>,
  ways: { readonly decode: (json: Json, path: string) => T; readonly encode: (value: T) => Json },
): Field<T> {
  return {
    decode(json, path) {
      const inner = field.decode(json, path);
      return inner === undefined ? undefined : ways.decode(inner, path);
    },
    encode: (value) => (value === undefined ? undefined : field.encode(ways.encode(value))),
  };
}

type IsOptional<T, Key extends keyof T> = Record<never, never> extends Pick<T, Key> ? true : false;

/** The API name and the converter of each field. */
export type FieldConverters<T, Name = string> = {
  readonly [Key in keyof T]-?: readonly [
    name: Name,
    field: IsOptional<T, Key> extends true ? Field<Exclude<T[Key], undefined>> : RequiredField<T[Key]>,
  ];
};

export interface ObjectOpts {
  /**
   * Known fields that are not supported yet, with a description for the error message. They are refused instead of
   * ignored.
   */
  readonly refused?: Readonly<Record<string, string>>;
  /** Fields that the API always returns with the same value. */
  readonly constant?: Readonly<Record<string, unknown>>;
}

/** Converts an object. As in Docker, field names are case-insensitive and unknown fields are ignored. `Json` has the names. */
export function objectField<T extends object, Json = Bag>(
  keys: FieldConverters<T, keyof Json>,
  opts: ObjectOpts = {},
): Field<T> {
  const fields = Object.entries(keys) as [string, readonly [string, Field<unknown>]][];
  const spelled = fieldNames([...fields.map(([, [name]]) => name), ...Object.keys(opts.refused ?? {})]);
  return {
    decode(given, path) {
      if (isAbsent(given)) return undefined;
      if (!isJsonObject(given)) throw mismatch(path, 'an object', given);
      const json = spelled(given);
      refuse(json, path, opts.refused ?? {});
      const value: Bag = {};
      for (const [key, [name, field]] of fields) {
        const found = field.decode(json[name], path === '' ? name : `${path}.${name}`);
        if (found !== undefined) value[key] = found;
      }
      return value as T;
    },
    encode(value) {
      if (value === undefined) return undefined;
      const json: Bag = { ...opts.constant };
      for (const [key, [name, field]] of fields) {
        const found = field.encode((value as Bag)[key]);
        if (found !== undefined) json[name] = found;
      }
      return json;
    },
  };
}

const empty = objectField<Record<never, never>>({});

/** Converts an object without fields, whose presence alone has a meaning. */
export const flagObject: Field<boolean> = {
  decode: (json, path) => (empty.decode(json, path) === undefined ? undefined : true),
  encode: (value) => (value ? {} : undefined),
};

function refuse(json: JsonObject, path: string, refused: Readonly<Record<string, string>>): void {
  for (const [name, what] of Object.entries(refused)) {
    if (isEmptyJson(json[name])) continue;
    const where = path === '' ? name : `${path}.${name}`;
    throw new ShoalError('NOT_IMPLEMENTED', `${where}: ${what} are not supported yet`);
  }
}

/** Returns whether the value is null, zero, empty, or consists only of such values. */
export function isEmptyJson(json: unknown): boolean {
  if (typeof json === 'object' && json !== null) return Object.values(json).every(isEmptyJson);
  return json === undefined || json === null || json === false || json === 0 || json === '';
}

/** Decodes a request body, which must be a JSON object. */
export function decodeBody<T>(field: Field<T>, json: unknown): T {
  const value = field.decode(json, '');
  if (value === undefined) throw mismatch('', 'an object', json);
  return value;
}

/** Converts one of some words. */
export function oneOf<Word extends string>(what: string, words: readonly Word[]): Field<Word> {
  return word(words, () => `unknown ${what}: expected one of ${words.join(', ')}`);
}
