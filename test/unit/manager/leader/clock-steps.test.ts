import test from 'ava';
import { ClockSteps, shiftOutOfFuture } from '#manager/leader/clock-steps.ts';
import { nullLog } from '#proto/base/log.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { openTestStore } from '#test/support/local-log.ts';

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

test('clock steps: the phase of a reboot is shifted', async (t) => {
  const { store } = openTestStore();
  const node = {
    id: 'w1' as NodeId,
    role: 'worker',
    spec: { role: 'worker', availability: 'active' },
    status: { state: 'ready' },
    reboot: { step: 'queued', sinceMs: NOW_MS, bootId: 'first' },
  } as const;
  await store.update({ changes: [{ kind: 'putNode', node }] });
  const clock = { wallMs: () => NOW_MS + HOUR_MS, startedAtMs: 0, takeMachineTime: () => HOUR_MS };
  await new ClockSteps({ store, clock, log: nullLog }).maybeShift();
  t.is(store.view().nodes.get(node.id)?.reboot?.sinceMs, NOW_MS + HOUR_MS);
});
