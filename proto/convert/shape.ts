import { assert } from '../base/assert.ts';
import { invalid, type ShoalError } from '../base/errors.ts';
import type { StringList, StringMap } from '../gen/shoal.ts';
import type { LabelMap } from '../types/specs.ts';
import { isOlder, type Need, newestNeed, SHOAL_VERSION } from '../types/version.ts';

/*
 * Building blocks for converters between domain values and wire messages. One definition serves both directions, and
 * the compiler reports every missing field.
 *
 * Both directions check what wire types cannot express (known words, whole numbers, required messages), so that every
 * encoded message can be decoded. Decoded values are deeply frozen.
 */

/** Converts one value in both directions. Throws INVALID_ARGUMENT for values that the other side cannot represent. */
export interface Converter<Domain, Wire> {
  toWire(value: Domain): Wire;
  fromWire(wire: Wire): Domain;
  /**
   * Returns the newest feature that a value uses and the oldest release that can read it. Absent if the previous release
   * can read all values.
   */
  needOf?(value: Domain): Need | undefined;
}

/**
 * Marks a converter's values as needing `need.release`, because the previous release drops or refuses them. If `applies` is given,
 * only values for which it returns true are marked.
 */
export function since<Domain, Wire>(
  need: Need,
  converter: Converter<Domain, Wire>,
  applies: (value: Domain) => boolean = () => true,
): Converter<Domain, Wire> {
  assert(!isOlder(SHOAL_VERSION, need.release), `${need.what}: this release cannot read its own values`);
  return {
    ...converter,
    needOf: (value) => newestNeed([applies(value) ? need : undefined, converter.needOf?.(value)]),
  };
}

/** An optional field: null or missing on the wire, a missing key in the domain type. */
export interface OptionalField<Domain, Wire> extends Converter<Domain, Wire> {
  readonly optional: true;
}

type Present<T> = Exclude<T, null | undefined>;
type IsOptional<T, Key extends keyof T> = Record<never, never> extends Pick<T, Key> ? true : false;

/** A converter for each field of the domain type and of the message. */
export type Fields<Domain, Wire> = {
  readonly [Key in keyof Domain | keyof Wire]-?: Key extends keyof Domain & keyof Wire
    ? IsOptional<Domain, Key> extends true
      ? OptionalField<Present<Domain[Key]>, Present<Wire[Key]>>
      : Converter<Domain[Key], Present<Wire[Key]>>
    : never;
};

type Bag = Record<string, unknown>;

/** Returns the converter of a message whose fields have the same names as in the domain type. Errors contain `name`. */
export function messageConverter<Domain extends object, Wire extends object>(
  name: string,
  fields: Fields<Domain, Wire>,
): Converter<Domain, Wire> {
  const list = Object.entries(fields) as [string, Converter<unknown, unknown> & { optional?: true }][];
  const needing = list.filter(([, field]) => field.needOf !== undefined);
  const needOf = (value: Domain): Need | undefined =>
    newestNeed(
      needing.map(([key, field]) => {
        const found = (value as Bag)[key];
        return found === undefined ? undefined : field.needOf?.(found);
      }),
    );
  return {
    ...(needing.length > 0 && { needOf }),
    toWire(value) {
      const wire: Bag = {};
      for (const [key, field] of list) {
        const found = (value as Bag)[key];
        if (found !== undefined) wire[key] = field.toWire(found);
        else if (!field.optional) throw missing(name, key);
      }
      return wire as Wire;
    },
    fromWire(wire) {
      const value: Bag = {};
      for (const [key, field] of list) {
        const found = (wire as Bag)[key];
        if (found !== undefined && found !== null) value[key] = field.fromWire(found);
        else if (!field.optional) throw missing(name, key);
      }
      return Object.freeze(value) as Domain;
    },
  };
}

function missing(name: string, key: string): ShoalError {
  return invalid(`${name}: ${key} is missing`);
}

export function optional<Domain, Wire>(field: Converter<Domain, Wire>): OptionalField<Domain, Wire> {
  return { ...field, optional: true };
}

/** Converts each object only once, for immutable values that are sent to many nodes. */
export function memoized<Domain extends object, Wire>(
  converter: Converter<Domain, Wire>,
): Converter<Domain, Wire> {
  const known = new WeakMap<Domain, Wire>();
  return {
    ...converter,
    toWire(value) {
      if (!known.has(value)) known.set(value, converter.toWire(value));
      return known.get(value) as Wire;
    },
  };
}

function same<T>(): Converter<T, T> {
  return { toWire: (value) => value, fromWire: (wire) => wire };
}

export const text: Converter<string, string> = same();
export const flag: Converter<boolean, boolean> = same();
export const fraction: Converter<number, number> = same();

/** Bytes. Decoding copies them, because a view would keep the whole message in memory. Typed arrays cannot be frozen. */
export const ownBytes: Converter<Uint8Array, Uint8Array> = {
  toWire: (value) => value,
  fromWire: (wire) => new Uint8Array(wire),
};

/** An id. On the wire it is a plain string. */
export function id<Id extends string>(): Converter<Id, string> {
  return { toWire: (value) => value, fromWire: (wire) => wire as Id };
}

function integer(name: string, min: number, max: number): Converter<number, number> {
  const check = (value: number): number => {
    if (Number.isInteger(value) && value >= min && value <= max) return value;
    throw invalid(`${value} is no ${name}: expected ${min} to ${max}`);
  };
  return { toWire: check, fromWire: check };
}

export const uint32 = integer('32-bit count', 0, 2 ** 32 - 1);
export const int32 = integer('32-bit number', -(2 ** 31), 2 ** 31 - 1);
/** A uint64 of the wire as a number, which is exact up to 2^53. */
export const uint64 = integer('count', 0, Number.MAX_SAFE_INTEGER);
export const int64 = integer('whole number', Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER);
/** A duration in nanoseconds. Above 2^53, which is 104 days, only whole seconds are exact. */
export const longDuration = integer('duration in nanoseconds', Number.MIN_SAFE_INTEGER, 2 ** 63 - 1_024);

/**
 * Returns the converter of a string with a fixed set of values. They are the keys of an object, so that the compiler
 * reports missing ones.
 */
export function word<Word extends string>(
  name: string,
  words: Readonly<Record<Word, unknown>>,
): Converter<Word, string> {
  const known = new Map(Object.keys(words).map((each) => [each, each as Word]));
  const check = (value: string): Word => {
    const found = known.get(value);
    if (found !== undefined) return found;
    throw invalid(`unknown ${name} ${JSON.stringify(value)}: expected ${[...known.keys()].join(', ')}`);
  };
  return { toWire: check, fromWire: check };
}

/** Returns the converter of a number with a fixed set of values. */
export function code<Code extends number>(name: string, codes: readonly Code[]): Converter<Code, number> {
  const known = new Map<number, Code>(codes.map((each) => [each, each]));
  const check = (value: number): Code => {
    const found = known.get(value);
    if (found !== undefined) return found;
    throw invalid(`unknown ${name} ${value}: expected ${codes.join(', ')}`);
  };
  return { toWire: check, fromWire: check };
}

/** A required list. On the wire an empty list equals a missing one. */
export function list<Domain, Wire>(each: Converter<Domain, Wire>): Converter<readonly Domain[], Wire[]> {
  const { needOf } = each;
  return {
    ...(needOf && { needOf: (values) => newestNeed(values.map(needOf)) }),
    toWire: (values) => values.map(each.toWire),
    fromWire: (wires) => Object.freeze(wires.map(each.fromWire)),
  };
}

/** An optional list. It is wrapped in a message, so that an empty list differs from a missing one. */
export function optionalList<Domain, Wire>(
  each: Converter<Domain, Wire>,
): Converter<readonly Domain[], { items: Wire[] }> {
  const plain = list(each);
  return {
    ...plain,
    toWire: (values) => ({ items: plain.toWire(values) }),
    fromWire: (wire) => plain.fromWire(wire.items),
  };
}

export const optionalTextList: Converter<readonly string[], StringList> = optionalList(text);

/**
 * An optional map, wrapped in a message. The order of its keys is kept, except for integer keys, which objects sort
 * first.
 */
export const textMap: Converter<LabelMap, StringMap> = {
  toWire: (map) => ({ entries: map }),
  fromWire: (wire) => Object.freeze(wire.entries),
};
