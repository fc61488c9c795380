import test from 'ava';
import {
  EMPTY_LOG,
  type Log,
  type LogSearch,
  logsQuery,
  olderThan,
  shortTaskName,
  shownLog,
  skipOf,
  splitAtMatches,
  unixSeconds,
  withEntries,
} from '#deploy/console/model/logs.ts';
import { prepared } from '#proto/api/client.ts';
import { type FoundLine, unknownNameWarning } from '#proto/types/log-search.ts';

const NOW_MS = Date.parse('2026-01-31T13:00:00Z');

function line(text: string, time = '2026-01-31T12:59:58.999999999Z'): FoundLine {
  return {
    time,
    text,
    node: 'w1',
    service: 'web',
    task: 'web.1.k3v9x0q1m7ab5c8d2e4f6g1h0',
    stream: 'stdout',
  };
}

function queryOf(path: string): string[] {
  return [...new URLSearchParams(path.split('?')[1])].map((pair) => pair.join('='));
}

function logsPath(...args: Parameters<typeof logsQuery>): string {
  return prepared('GET /shoal/logs', { query: logsQuery(...args) }).path;
}

test('a log keeps its newest lines, each warning once, and the error', (t) => {
  const first = withEntries(EMPTY_LOG, [line('a'), { warning: 'w2 is down' }, line('b')], 3);
  const log = withEntries(first, [line('c'), { warning: 'w2 is down' }, line('d'), { error: 'too slow' }], 3);
  t.deepEqual(
    log.lines.map(({ number, text }) => `${number}${text}`),
    ['2b', '3c', '4d'],
  );
  t.like(log, { warnings: ['w2 is down'], error: 'too slow' });
});

test('control characters become text, and a long line is cut', (t) => {
  const lines = [line('\x1b[31m<b>\tred\u202e\x9b\r'), line('x'.repeat(4_002))];
  t.deepEqual(
    withEntries(EMPTY_LOG, lines, 2).lines.map(({ text }) => text),
    ['<b>\tred\\u202e\\x9b', `${'x'.repeat(4_000)}… (2 more characters)`],
  );
});

test('a search names its range, and asks for marks if it follows', (t) => {
  const search = { names: ['a&b', 'c'], text: 'status>=500', match: 'field', since: '1h', tail: 10 };
  const common = ['tail=10', 'field=status>=500', 'ignore-case=true'];
  t.deepEqual(queryOf(logsPath(search, NOW_MS, false)), [
    ...common,
    'since=1769860800',
    'name=a&b',
    'name=c',
  ]);
  t.deepEqual(queryOf(logsPath({ ...search, names: [] }, NOW_MS, true)), [
    ...common,
    'since=1769860800',
    'follow=true',
    'marks=true',
  ]);
  t.is(unixSeconds('2026-01-31T13:00:00.000000007Z', 0), '1769864400.000000007');
  t.is(unixSeconds('yesterday', NOW_MS), 'yesterday');
});

test('matches are literal, in any case, and bounded without a loss of text', (t) => {
  t.deepEqual(splitAtMatches('A.b axb a.B', 'a.b'), ['', 'A.b', ' axb ', 'a.B', '']);
  const parts = splitAtMatches('a'.repeat(100), 'a');
  t.is(parts.length, 21);
  t.is(parts.join(''), 'a'.repeat(100));
  t.is(shortTaskName(line('').task), 'web.1.k3v9x');
});

test('older lines: each line is shown once, also if more than a page of them have one time', (t) => {
  const all = [1, 2, 2, 2, 2, 2, 2, 2, 2, 3, 3].map((second, at) =>
    line(`${at}`, `2026-01-31T12:00:0${second}Z`),
  );
  const page = (search: LogSearch): Log => {
    const tail = Number(/tail=(\d+)/.exec(logsPath(search, NOW_MS, false))?.[1]);
    const found = all.filter(({ time }) => time <= (search.until ?? time));
    return shownLog(withEntries(EMPTY_LOG, found, tail), search);
  };
  let search: LogSearch = { names: [], tail: 3 };
  const pages = Array.from({ length: 4 }, () => {
    const log = page(search);
    search = { ...search, ...olderThan(log, search) };
    return log.lines.map(({ text }) => text).join();
  });
  t.deepEqual(pages, ['8,9,10', '5,6,7', '2,3,4', '0,1']);
  const queries = [{ skip: '7' }, ...['7', '-1', '9'.repeat(30)].map((skip) => ({ before: '1h', skip }))];
  t.deepEqual(queries.map(skipOf), [0, 7, 0, 90_000]);
});

test('a name is called unknown only if it has no line', (t) => {
  const warning = unknownNameWarning('web');
  const warningsWith = (...lines: FoundLine[]): readonly string[] =>
    shownLog(withEntries(EMPTY_LOG, [...lines, { warning }], 5), { names: ['web'], tail: 5 }).warnings;
  t.deepEqual([warningsWith(), warningsWith(line('a'))], [[warning], []]);
});
