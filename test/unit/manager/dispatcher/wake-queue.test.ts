import { setImmediate as nextTurn } from 'node:timers/promises';
import test from 'ava';
import { WakeQueue } from '#manager/dispatcher/wake-queue.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

/** Gives a paced change to each of `length` sessions. */
function queueOf(length: number) {
  const clock = new VirtualClock();
  const woken: number[] = [];
  const sessions = Array.from({ length }, (_, at) => ({ wake: () => void woken.push(at) }));
  const queue = new WakeQueue(clock);
  for (const session of sessions) queue.paced(session);
  /** Returns the number of wakes after this time, and after as many turns as wake sessions. */
  const after = async (ms: number): Promise<number> => {
    await clock.advance(ms);
    for (let before = -1; before < woken.length;) {
      before = woken.length;
      for (let turn = 0; turn < 20; turn++) await nextTurn();
    }
    return woken.length;
  };
  return { queue, sessions, woken, after };
}

test('wake queue: a session with several changes in one turn wakes once after it', async (t) => {
  const { queue, sessions, woken, after } = queueOf(1);
  for (const session of sessions) queue.urgent(session);
  t.is(woken.length, 0);
  t.is(await after(0), 1);
});

test('wake queue: the event loop runs before hundreds of sessions are all woken', async (t) => {
  const { woken, after } = queueOf(300);
  await nextTurn();
  t.true(woken.length > 0 && woken.length < 300);
  t.is(await after(0), 300);
});

test('wake queue: after a burst, sessions wake at a limited rate, in the order of their changes', async (t) => {
  const { sessions, woken, after } = queueOf(2_000);
  const burst = await after(0);
  t.is((await after(1_000)) - burst, 100);
  await after(10_000);
  t.deepEqual(woken, [...sessions.keys()]);
});

test('wake queue: an urgent change wakes a waiting session at once, and only once', async (t) => {
  const { queue, sessions, woken, after } = queueOf(2_000);
  await after(0);
  for (const session of sessions.slice(-1)) queue.urgent(session);
  await after(0);
  t.is(woken.at(-1), 1_999);
  t.is(await after(60_000), 2_000);
});

test('wake queue: after its disposal, waiting sessions are not woken', async (t) => {
  const { queue, after } = queueOf(2_000);
  const burst = await after(0);
  queue[Symbol.dispose]();
  t.is(await after(1_000), burst);
});
