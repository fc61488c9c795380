import test from 'ava';
import { isoTimeOf, zonedTimeOf } from '#deploy/cli/volume/restore-options.ts';

test('--at: takes a duration or a time, and refuses a bare number', (t) => {
  const nowMs = Date.parse('2026-01-31T13:00:00Z');
  for (const text of ['2h', '2026-01-31T12:00:00+01:00'])
    t.is(isoTimeOf(text, nowMs), '2026-01-31T11:00:00.000Z');
  for (const text of ['2', '2027', '20260131', '1.5'])
    t.throws(() => isoTimeOf(text, nowMs), { message: /Expected a unit/ });
});

test('--at: a plan shows the milliseconds up to which commits are replayed', (t) => {
  t.regex(zonedTimeOf('2026-01-31T13:00:07.700Z'), /^\S+ \d\d:\d\d:07\.700 /);
  t.notRegex(zonedTimeOf('2026-01-31T13:00:07.000Z'), /\./);
});

test('--at: a time of day is the last one that the local clock has shown', (t) => {
  const local = (text: string): string => new Date(text).toISOString();
  const nowMs = Date.parse('2026-01-31T14:30:00');
  t.is(isoTimeOf('14:02', nowMs), local('2026-01-31T14:02:00'));
  t.is(isoTimeOf('9:02:59', nowMs), local('2026-01-31T09:02:59'));
  t.is(isoTimeOf('23:50', nowMs), local('2026-01-30T23:50:00'));
  for (const text of ['24:00', '14:2', '14:02:60']) t.throws(() => isoTimeOf(text, nowMs));
});
