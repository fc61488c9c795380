import test from 'ava';
import { Managers } from '#agent/session/managers.ts';
import { Standby } from '#agent/session/standby.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { seededRandom } from '#proto/base/random.ts';
import type { CallOpts, RpcDialer } from '#proto/rpc/types.ts';
import { VirtualClock } from '../../../support/virtual-clock.ts';

const SPREAD_MS = 1_000;
const MINUTE_MS = 60_000;

function scene(addrs: readonly string[]) {
  const clock = new VirtualClock();
  const random = seededRandom(1);
  const known = addrs.map((addr) => ({ addr }));
  const managers = new Managers(known, { random, write: async () => undefined });
  const stopped = new Set<string>();
  const calls: { addr: string; atMs: number; opts: CallOpts }[] = [];
  const client = (_service: string, addr: string) => ({
    async standby(_request: object, opts: CallOpts) {
      calls.push({ addr, atMs: clock.monotonicMs(), opts });
      if (stopped.has(addr)) throw new ShoalError('UNAVAILABLE', 'connection refused');
    },
  });
  const standby = new Standby({ dialer: { client } as unknown as RpcDialer, managers, clock, random });
  standby.start('m1', SPREAD_MS);
  return { standby, clock, managers, stopped, calls };
}

test('standby: connects to one other manager in time, and calls it before the connection counts as unused', async (t) => {
  const { standby, clock, calls } = scene(['m1', 'm2', 'm3']);
  standby.start('m1', SPREAD_MS);
  await clock.advance(SPREAD_MS);
  t.is(calls.length, 1);
  await clock.advance(60 * MINUTE_MS);
  t.not(standby.addr, 'm1');
  t.deepEqual([...new Set(calls.map(({ addr }) => addr))], [standby.addr]);
  t.true(calls.length > 12);
  t.true(calls.every(({ atMs }, at) => atMs - (calls[at - 1]?.atMs ?? atMs) < 5 * MINUTE_MS));
});

test('standby: its manager stops, closes that connection and takes another manager', async (t) => {
  const { standby, clock, calls, stopped } = scene(['m1', 'm2', 'm3']);
  await clock.advance(SPREAD_MS);
  const first = standby.addr as string;
  stopped.add(first);
  await clock.advance(10 * MINUTE_MS);
  t.is(standby.addr, first === 'm2' ? 'm3' : 'm2');
  t.true(calls.every(({ opts }) => opts.closeOnFailure));
});

test('standby: its manager is demoted, takes another manager', async (t) => {
  const { standby, clock, managers } = scene(['m1', 'm2']);
  await clock.advance(SPREAD_MS);
  await managers.learn([{ addr: 'm1' }, { addr: 'm3' }]);
  await clock.advance(5 * MINUTE_MS);
  t.is(standby.addr, 'm3');
});

test('standby: the cluster has one manager, makes no call', async (t) => {
  const { standby, clock, calls } = scene(['m1']);
  await clock.advance(10 * MINUTE_MS);
  t.deepEqual([standby.addr, calls], [undefined, []]);
});

test('standby: the session ends, makes no further call and offers its manager once', async (t) => {
  const { standby, clock, calls } = scene(['m1', 'm2']);
  await clock.advance(SPREAD_MS);
  standby.stop();
  await clock.advance(10 * MINUTE_MS);
  t.deepEqual([calls.length, standby.take(), standby.take()], [1, 'm2', undefined]);
});
