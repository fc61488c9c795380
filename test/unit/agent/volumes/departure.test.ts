import test from 'ava';
import { announceAbsence } from '#agent/volumes/departure.ts';
import { nullConditions } from '#proto/base/conditions.ts';
import { nullLog } from '#proto/base/log.ts';
import { untilAborted } from '#proto/rpc/streams.ts';
import type { AssignedVolume, Departure } from '#proto/types/volumes/assigned.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

const NOTED = { isNoted: true, isMoving: false };

/** Returns after how many seconds of a virtual clock the node goes. */
async function secondsUntilGone(
  answer: (seconds: number, signal: AbortSignal) => Departure | Promise<Departure>,
  { policy = 'standby', fencedSeconds = 0 } = {},
): Promise<number> {
  const clock = new VirtualClock();
  const startMs = clock.monotonicMs();
  const seconds = (): number => Math.floor((clock.monotonicMs() - startMs) / 1_000);
  const volume: AssignedVolume = { id: 'db', users: [], settings: { 'shoal.volume.on-node-loss': policy } };
  const gone = announceAbsence('DaemonStopped', {
    ...{ clock, log: nullLog, conditions: nullConditions },
    assigned: () => ({ volumes: new Map([['db', volume]]) }),
    leases: {
      get hasFences() {
        return seconds() < fencedSeconds;
      },
    },
    ask: async (signal) => await answer(seconds(), signal),
  }).then(seconds);
  await clock.advance(600_000);
  return await gone;
}

test('departure: waits for the leader, for moves, and until the fences are gone', async (t) => {
  t.is(await secondsUntilGone((at) => ({ ...NOTED, isNoted: at >= 3 })), 3);
  t.is(await secondsUntilGone((at) => ({ ...NOTED, isMoving: at < 100 })), 100);
  t.is(await secondsUntilGone(() => NOTED, { fencedSeconds: 4 }), 4);
});

test('departure: neither silent managers nor an endless move keep the node', async (t) => {
  const silent = (_at: number, signal: AbortSignal) =>
    untilAborted(new Promise<Departure>(() => undefined), signal);
  t.is(await secondsUntilGone(silent), 15);
  t.is(await secondsUntilGone(silent, { policy: 'wait' }), 0);
  t.is(await secondsUntilGone(() => ({ ...NOTED, isMoving: true })), 300);
});
