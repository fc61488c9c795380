import { setImmediate as nextTurn } from 'node:timers/promises';
import test from 'ava';
import { WakeQueue } from '#manager/dispatcher/wake-queue.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

function queue(sessions: number) {
  const clock = new VirtualClock();
  const session = {
    woken: 0,
    wake() {
      this.woken++;
    },
  };
  return { clock, session, wakeQueue: new WakeQueue(clock, { size: sessions }, () => false) };
}

test('wake queue: several changes in one turn, the session wakes once after it', async (t) => {
  const { session, wakeQueue } = queue(10_000);
  wakeQueue.soon(session);
  wakeQueue.soon(session);
  t.is(session.woken, 0);
  await nextTurn();
  t.is(session.woken, 1);
});

test('wake queue: news of other nodes wait for more, the longer the more sessions there are', async (t) => {
  for (const { sessions, waitMs } of [
    { sessions: 10, waitMs: 10 },
    { sessions: 10_000, waitMs: 1_000 },
  ]) {
    const { clock, session, wakeQueue } = queue(sessions);
    wakeQueue.later(session);
    await clock.advance(waitMs * 0.9);
    wakeQueue.later(session);
    t.is(session.woken, 0);
    await clock.advance(waitMs * 0.1);
    t.is(session.woken, 1);
    await clock.advance(waitMs * 2);
    t.is(session.woken, 1);
  }
});

test('wake queue: disposed, wakes nobody later', async (t) => {
  const { clock, session, wakeQueue } = queue(10);
  wakeQueue.later(session);
  wakeQueue[Symbol.dispose]();
  await clock.advance(1_000);
  t.is(session.woken, 0);
});

/** Gives a new task to each of 2,000 sessions. */
function pacedQueue(isMassChange: () => boolean) {
  const clock = new VirtualClock();
  const woken: number[] = [];
  const sessions = Array.from({ length: 2_000 }, (_, at) => ({ wake: () => void woken.push(at) }));
  const wakeQueue = new WakeQueue(clock, { size: sessions.length }, isMassChange);
  for (const session of sessions) wakeQueue.paced(session);
  const after = async (ms: number) => {
    await clock.advance(ms);
    await nextTurn();
    return woken.length;
  };
  return { wakeQueue, sessions, woken, after };
}

test('wake queue: new tasks in a mass start, sessions take turns, and catch up when it ends', async (t) => {
  let isMassChange = true;
  const { sessions, woken, after } = pacedQueue(() => isMassChange);
  t.is(await after(0), 1_000);
  t.is(await after(1_000), 1_100);
  isMassChange = false;
  await after(1_000);
  t.deepEqual(woken, [...sessions.keys()]);
});

test('wake queue: another change for a session that waits for its turn, wakes it at once and only once', async (t) => {
  const { wakeQueue, sessions, after } = pacedQueue(() => true);
  for (const session of sessions.slice(-1)) wakeQueue.soon(session);
  t.is(await after(0), 1_001);
  t.is(await after(60_000), 2_000);
});
