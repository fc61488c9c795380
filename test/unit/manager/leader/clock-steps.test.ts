import test from 'ava';
import { shiftOutOfFuture } from '#manager/leader/clock-steps.ts';

const HOUR_MS = 3_600_000;
const NOW_MS = 10_000 * HOUR_MS;
const hours = (...list: number[]): number[] => list.map((count) => NOW_MS + count * HOUR_MS);

test('clock steps: times that are at most seconds ahead are not shifted', (t) => {
  t.is(shiftOutOfFuture([], NOW_MS, NOW_MS), undefined);
  t.is(shiftOutOfFuture([NOW_MS - HOUR_MS, NOW_MS + 5_000], NOW_MS, NOW_MS), undefined);
});

test('clock steps: times from before the clock was wrong stay', (t) => {
  t.like(shiftOutOfFuture(hours(-5, 4_800, 4_801), NOW_MS, NOW_MS), {
    byMs: -4_801 * HOUR_MS,
    afterMs: NOW_MS,
  });
});

test('clock steps: all times are shifted if their order would change otherwise', (t) => {
  t.like(shiftOutOfFuture(hours(-0.5, 0.5, 2), NOW_MS, NOW_MS), { byMs: -2 * HOUR_MS, afterMs: 0 });
});
