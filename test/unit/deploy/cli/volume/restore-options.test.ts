import test from 'ava';
import { isoTimeOf } from '#deploy/cli/volume/restore-options.ts';

test('--at: takes a duration or a time, and refuses a bare number', (t) => {
  const nowMs = Date.parse('2026-01-31T13:00:00Z');
  for (const text of ['2h', '2026-01-31T12:00:00+01:00'])
    t.is(isoTimeOf(text, nowMs), '2026-01-31T11:00:00.000Z');
  for (const text of ['2', '2027', '20260131', '1.5'])
    t.throws(() => isoTimeOf(text, nowMs), { message: /Expected a unit/ });
});
