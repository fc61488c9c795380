import { hash } from 'node:crypto';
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

async function select(patterns: readonly string[], names: readonly string[]): Promise<readonly string[]> {
  return await selectByRegExp(names, parse({ name: patterns }), 'name', (name) => [name]);
}

async function matches(pattern: string, text = 'web-1'): Promise<boolean> {
  return (await select([pattern], [text])).length > 0;
}

const MANY_NAMES = Array.from({ length: 1_000 }, (_, index) => `shop_web.${index}.${'x'.repeat(25)}`);

test('filters: a regular expression matches any part of a text; an invalid one matches nothing', async (t) => {
  for (const pattern of ['eb', '^web-\\d$', '(?i)^WEB', '(?P<kind>web|db)-[0-9]{1,64}'])
    t.true(await matches(pattern), pattern);
  for (const pattern of ['^eb', '(', 'w{99999}']) t.false(await matches(pattern), pattern);
});

test('filters: a regular expression that would backtrack without end gets its result', async (t) => {
  for (const pattern of ['(.*)*[xy]', `${'.*a'.repeat(20)}[xy]`]) {
    t.false(await matches(pattern, 'a'.repeat(64)));
    t.true(await matches(pattern, `${'a'.repeat(64)}x`));
  }
});

test('filters: a regular expression has the syntax of Go', async (t) => {
  for (const pattern of ['^[[:alpha:]]+-\\pN\\z', 'w(?i)EB', '^[\\pL\\pN-]{1,255}$'])
    t.true(await matches(pattern), pattern);
  t.false(await matches('web(?=-)'));
});

test('filters: a hundred names are found among many, while other work goes on', async (t) => {
  const wanted = MANY_NAMES.slice(0, 100);
  for (const patterns of [wanted, [`^(${wanted.join('|')})$`]]) {
    let hasPaused = false;
    setImmediate(() => (hasPaused = true));
    t.deepEqual(await select(patterns, MANY_NAMES), wanted);
    t.true(hasPaused);
  }
});

test('filters: a hundred ids may be alternatives', async (t) => {
  const ids = Array.from({ length: 100 }, (_, index) => hash('sha256', String(index)));
  t.deepEqual(await select([`^(${ids.join('|')})$`], [...ids, 'other']), ids);
});

test('filters: a regular expression is refused if it is long, or its repetitions or classes make it so', async (t) => {
  const patterns = [
    'a'.repeat(11_000),
    '.{0,999}'.repeat(500),
    `(${'ab'.repeat(500)}){1000}`,
    '((a|bc|def|ghijk){30}){30}',
    `(?i)${'[\\pL\\P{Lu}]'.repeat(100)}`,
    `(?i)[${'B-\u{1e942}'.repeat(100)}]`,
  ];
  for (const pattern of patterns)
    await t.throwsAsync(matches(pattern), { code: 'INVALID_ARGUMENT', message: /^.{0,100} is too large/ });
});

test('filters: too much work is refused, for one name and for all together', async (t) => {
  const refusal = { code: 'INVALID_ARGUMENT', message: /too much work/ };
  await t.throwsAsync(matches('[ab]{999}x', 'a'.repeat(10_000)), refusal);
  const patterns = Array.from({ length: 10 }, (_, index) => `[ab]{999}${index}`);
  await t.throwsAsync(select(patterns, MANY_NAMES), refusal);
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
