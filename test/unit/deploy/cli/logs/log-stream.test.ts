import test from 'ava';
import { unixSecondsOf } from '#deploy/cli/logs/log-stream.ts';

test('route logs: a time is a duration before now, a date with a time, or Unix seconds', (t) => {
  t.is(unixSecondsOf('1m30s', 100_500), '10.500');
  t.is(unixSecondsOf('2d', 172_801_000), '1.000');
  t.is(unixSecondsOf('1h', 100_500), '0.000');
  t.is(unixSecondsOf('1970-01-02T01:00:00+01:00', 0), '86400.000');
  t.is(unixSecondsOf('2026-01-31', 0), unixSecondsOf('2026-01-31T00:00:00', 0));
  t.is(unixSecondsOf('1700000000.5', 0), '1700000000.5');
  for (const text of ['', 'yesterday', '2026-13-45', 'May 5'])
    t.throws(() => unixSecondsOf(text, 0), { message: /Expected a duration/ });
});

test('a time can be pasted from psql, from the log of a database, and from a plan', (t) => {
  for (const text of ['01:00:00.250999+01', '00:00:00.250 UTC', '05:30:00.25+05:30', '01:00:00.25 +0100'])
    t.is(unixSecondsOf(`1970-01-02 ${text}`, 0), '86400.250');
  t.is(Number(unixSecondsOf('2026-01-31 13:02', 0)), new Date(2026, 0, 31, 13, 2).getTime() / 1_000);
  for (const text of ['13:00:00 CST', '25:00', '13:00:00+99'])
    t.throws(() => unixSecondsOf(`2026-01-31 ${text}`, 0), { message: /Expected a duration/ });
});

test('a day that its month lacks is refused', (t) => {
  t.throws(() => unixSecondsOf('2026-02-30', 0));
});
