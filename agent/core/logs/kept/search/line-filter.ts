import { maybeParseJson } from '#proto/base/json.ts';
import { parseUserPattern } from '#proto/base/user-pattern.ts';
import { type FieldCondition, type LineConditions, parseFieldCondition } from '#proto/types/log-search.ts';
import { type Line, textOf } from './line-parser.ts';

export type LineFilter = (line: Line) => boolean;

/** Returns the test of lines for all conditions. It makes the cheap tests first. */
export function lineFilter({ text, pattern, ignoresCase = false, fields = [] }: LineConditions): LineFilter {
  const conditions = fields.map(parseFieldCondition);
  const filters = [
    ...(text === undefined ? [] : [ignoresCase ? matching(escaped(text), true) : containing(text)]),
    // JSON writers escape none of these characters, so most lines need not be parsed.
    ...conditions.flatMap(({ operator, value }) =>
      operator === '=' && /^[\w .:-]+$/.test(value) ? [containing(value)] : [],
    ),
    ...(pattern === undefined ? [] : [matching(pattern, ignoresCase)]),
    ...(conditions.length === 0 ? [] : [withFields(conditions)]),
  ];
  return filters.reduce<LineFilter>(
    (before, filter) => (line) => before(line) && filter(line),
    () => true,
  );
}

function escaped(text: string): string {
  return text.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&');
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
    const object = maybeParseJson(textOf(line));
    return conditions.every((condition) => meets(fieldOf(object, condition.key), condition));
  };
}

/** A key with dots names a field of that name, as some loggers write it, or else a nested one. */
function fieldOf(object: unknown, key: string): unknown {
  const own = (of: unknown, name: string): unknown =>
    typeof of === 'object' && of !== null && Object.hasOwn(of, name)
      ? (of as Record<string, unknown>)[name]
      : undefined;
  const flat = own(object, key);
  return flat === undefined ? key.split('.').reduce(own, object) : flat;
}

/** A line without the field meets no condition. */
function meets(found: unknown, { operator, value }: FieldCondition): boolean {
  if (found === undefined) return false;
  const text = typeof found === 'string' ? found : JSON.stringify(found);
  const difference = (text.trim() === '' ? Number.NaN : Number(text)) - Number(value);
  switch (operator) {
    case '=':
      return text === value;
    case '!=':
      return text !== value;
    case '<':
      return difference < 0;
    case '<=':
      return difference <= 0;
    case '>':
      return difference > 0;
    case '>=':
      return difference >= 0;
  }
}
