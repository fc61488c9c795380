import test from 'ava';
import {
  flagFilter,
  lacksLabels,
  matchesFilter,
  matchesLabels,
  parseFilters,
  parseMoment,
  pruneFilter,
  selectByRegExp,
} from '#proto/http/filters.ts';

const parse = (filters: unknown, keys = ['label', 'name', 'dangling']) =>
  parseFilters(new URLSearchParams({ filters: JSON.stringify(filters) }), keys);

test('filters: the list form and the older map form are equivalent', (t) => {
  t.deepEqual(parse({ name: ['a', 'b'] }).get('name'), ['a', 'b']);
  t.deepEqual(parse({ name: { a: true, b: false } }).get('name'), ['a']);
  t.is(parseFilters(new URLSearchParams(), []).size, 0);
});

test('filters: unknown keys and malformed filters are refused', (t) => {
  t.throws(() => parse({ nosuch: ['x'] }), { message: "invalid filter 'nosuch'" });
  t.throws(() => parseFilters(new URLSearchParams({ filters: '[' }), []), { message: /invalid filter/ });
  t.throws(() => parse({ name: 'x' }), { message: /invalid filter/ });
});

test('filters: one value of a key must match, but all labels must match', (t) => {
  const filters = parse({ name: ['a', 'b'], label: ['x', 'y=1'] });
  t.true(matchesFilter(filters, 'name', (value) => value === 'b'));
  t.false(matchesFilter(filters, 'name', (value) => value === 'c'));
  t.true(matchesFilter(filters, 'absent', () => false));
  t.true(matchesLabels(filters, { x: '', y: '1' }));
  t.false(matchesLabels(filters, { x: '', y: '2' }));
  t.false(matchesLabels(filters, null));
  const without = parse({ 'label!': ['x=1'] }, ['label!']);
  t.true(lacksLabels(without, { x: '2' }));
  t.false(lacksLabels(without, { x: '1' }));
});

function matches(pattern: string, text = 'web-1'): boolean {
  return selectByRegExp([text], parse({ name: [pattern] }), 'name', (name) => [name]).length > 0;
}

test('filters: a regular expression matches any part of a text; an invalid one matches nothing', (t) => {
  for (const pattern of ['eb', '^web-\\d$', '(?i)^WEB', '(?P<kind>web|db)-[0-9]{1,64}'])
    t.true(matches(pattern), pattern);
  for (const pattern of ['^eb', '(']) t.false(matches(pattern), pattern);
});

test('filters: a regular expression that would backtrack without end gets its result', (t) => {
  for (const pattern of ['(.*)*[xy]', `${'.*a'.repeat(20)}[xy]`]) {
    t.false(matches(pattern, 'a'.repeat(64)));
    t.true(matches(pattern, `${'a'.repeat(64)}x`));
  }
});

test('filters: a regular expression has the syntax of Go', (t) => {
  for (const pattern of ['^[[:alpha:]]+-\\pN\\z', 'w(?i)EB']) t.true(matches(pattern), pattern);
  t.false(matches('web(?=-)'));
});

test('prune filters: a second time limit is refused', (t) => {
  const query = new URLSearchParams({ filters: '{"until":["1h","2h"]}' });
  t.throws(() => pruneFilter(query, 0), { message: 'more than one until filter specified' });
});

test('filters: boolean values are parsed, others refused', (t) => {
  t.true(flagFilter(parse({ dangling: ['true'] }), 'dangling'));
  t.false(flagFilter(parse({ dangling: ['0'] }), 'dangling'));
  t.is(flagFilter(parse({}), 'dangling'), undefined);
  t.throws(() => flagFilter(parse({ dangling: ['maybe'] }), 'dangling'));
});

test('times: seconds, durations before now, and dates are parsed', (t) => {
  t.is(parseMoment('1700000000.5', 0), 1_700_000_000_500);
  t.is(parseMoment('1h30m', 10_000_000), 10_000_000 - 5_400_000);
  t.is(parseMoment('2026-01-01T00:00:00Z', 0), Date.UTC(2026, 0, 1));
  t.throws(() => parseMoment('soon', 0), { message: /failed to parse/ });
});
