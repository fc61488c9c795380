import { maybeParseJson } from '#proto/base/json.ts';
import { parseUserPattern } from '#proto/base/user-pattern.ts';
import {
  type FieldCondition,
  type LineConditions,
  parseFieldCondition,
  withoutColours,
} from '#proto/types/log-search.ts';
import { type Line, textOf } from './line-parser.ts';

export type LineFilter = (line: Line) => boolean;

const INTEGER = /^-?\d{1,100}$/;

/** Returns the test of lines for all conditions. It makes the cheap tests first. */
export function lineFilter({ text, pattern, ignoresCase = false, fields = [] }: LineConditions): LineFilter {
  const conditions = fields.map(parseFieldCondition);
  const filters = [
    ...(text === undefined ? [] : [ignoresCase ? matching(RegExp.escape(text), true) : containing(text)]),
    // JSON writers escape none of these characters, so most lines need not be parsed. A fraction has several spellings.
    ...conditions.flatMap(({ operator, value }) =>
      operator === '=' && /^[\w .:-]+$/.test(value) && !/^-?\d+[.e]/i.test(value) ? [containing(value)] : [],
    ),
    ...(pattern === undefined ? [] : [matching(pattern, ignoresCase)]),
    ...(conditions.length === 0 ? [] : [withFields(conditions)]),
  ];
  const meetsAll = filters.reduce<LineFilter>(
    (before, filter) => (line) => before(line) && filter(line),
    () => true,
  );
  return (line) =>
    meetsAll(line) ||
    (line.bytes.includes('\x1b') && meetsAll({ ...line, bytes: withoutColours(line.bytes) }));
}

function containing(text: string): LineFilter {
  const wanted = Buffer.from(text).toString('latin1');
  return ({ bytes }) => bytes.includes(wanted);
}

function matching(source: string, ignoresCase: boolean): LineFilter {
  const given = parseUserPattern(source);
  const pattern = ignoresCase && !given.ignoreCase ? new RegExp(given, `${given.flags}i`) : given;
  return (line) => pattern.test(textOf(line));
}

function withFields(conditions: readonly FieldCondition[]): LineFilter {
  return (line) => {
    if (!line.bytes.trimStart().startsWith('{')) return false;
    const text = textOf(line);
    const object = maybeParseJson(text);
    return conditions.every((condition) => {
      const found = fieldOf(object, condition.key);
      const isExact = typeof found !== 'number' || Math.abs(found) <= Number.MAX_SAFE_INTEGER;
      return meets(isExact ? found : fieldOf(withLongIntegers(text), condition.key), condition);
    });
  };
}

/** Parses JSON whose integers may have more than the 53 bits of a number, as ids do. */
function withLongIntegers(text: string): unknown {
  return JSON.parse(text, (_key, value: unknown, { source = '' }: { source?: string } = {}) =>
    typeof value === 'number' && INTEGER.test(source) ? BigInt(source) : value,
  );
}

/** At each level, a key with dots names a field of that name, as some loggers write it, or else a nested one. */
function fieldOf(object: unknown, key: string): unknown {
  if (typeof object !== 'object' || object === null) return undefined;
  if (Object.hasOwn(object, key)) return (object as Record<string, unknown>)[key];
  for (const [name, inner] of Object.entries(object)) {
    const found = key.startsWith(`${name}.`) ? fieldOf(inner, key.slice(name.length + 1)) : undefined;
    if (found !== undefined) return found;
  }
  return undefined;
}

/** A line without the field meets no condition. */
function meets(found: unknown, { operator, value }: FieldCondition): boolean {
  if (found === undefined) return false;
  const isNumber = typeof found === 'number' || typeof found === 'bigint';
  const text = typeof found === 'string' || isNumber ? String(found) : JSON.stringify(found);
  const difference = differenceOf(text, value);
  const isEqual = text === value || (isNumber && difference === 0);
  return {
    '=': isEqual,
    '!=': !isEqual,
    '<': difference < 0,
    '<=': difference <= 0,
    '>': difference > 0,
    '>=': difference >= 0,
  }[operator];
}

/** Returns NaN unless both are numbers. */
function differenceOf(a: string, b: string): number {
  if (INTEGER.test(a) && INTEGER.test(b)) return Number(BigInt(a) - BigInt(b));
  return a.trim() === '' || b.trim() === '' ? Number.NaN : Number(a) - Number(b);
}
