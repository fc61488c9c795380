import test from 'ava';
import { MessageType } from 'raft-ts';
import { Group } from '../support/group.ts';

/* Timeouts in a group of three, on a simulated clock. */

const NAMES = ['m1', 'm2', 'm3'];

async function groupAt(roundTripMs: number): Promise<Group> {
  const group = await Group.of(3);
  group.network.delayMs = roundTripMs / 2;
  await group.clock.advance(4_000);
  return group;
}

async function timed(group: Group, work: () => Promise<unknown>): Promise<number> {
  const beganMs = group.clock.monotonicMs();
  await work();
  return group.clock.monotonicMs() - beganMs;
}

/** Silences the leader and returns the time until another one leads. */
async function failoverMs(group: Group): Promise<number> {
  const leader = await group.awaitLeader();
  group.network.cutOff(`node-${leader.name}`);
  const isReplaced = (): boolean => (group.leader() ?? leader) !== leader;
  const ms = await timed(group, () => group.until(isReplaced, 'another manager leads'));
  group.network.heal(`node-${leader.name}`);
  return ms;
}

for (const roundTripMs of [200, 330])
  test(`round trips of ${roundTripMs} ms: every manager reads within two, and a failover takes one term`, async (t) => {
    const group = await groupAt(roundTripMs);
    t.teardown(() => group.close());
    const { term } = group.consensus('m1').leadership();
    for (const name of NAMES)
      t.true(
        (await timed(group, () => group.resolved(group.raftLog(name).readBarrier()))) < 2 * roundTripMs + 20,
      );
    t.true((await failoverMs(group)) < 10 * roundTripMs);
    t.is(group.consensus((await group.awaitLeader()).name).leadership().term, term + 1);
  });

test('LAN: failovers stay as fast after earlier ones, and after a time far apart', async (t) => {
  const group = await groupAt(330);
  t.teardown(() => group.close());
  group.network.delayMs = 1;
  await group.clock.advance(21_000);
  for (let count = 0; count < 5; count += 1) {
    t.true((await failoverMs(group)) < 350);
    await group.clock.advance(100);
  }
});

test('silent leader: its followers and the leader itself notice it before their grace is over', async (t) => {
  const group = await groupAt(2);
  t.teardown(() => group.close());
  for (const name of NAMES) group.membership(name).setLeaderGrace(20_000);
  const flags = () => NAMES.map((name) => group.consensus(name).leadership().isOutOfContact);
  group.network.cutOff('node-m1');
  await group.clock.advance(1_000);
  t.deepEqual(flags(), [true, true, true]);
  group.network.heal('node-m1');
  await group.clock.advance(100);
  t.deepEqual(flags(), [undefined, undefined, undefined]);
});

test('silent leader: a connection that times out does not end its grace', async (t) => {
  const group = await groupAt(2);
  t.teardown(() => group.close());
  for (const name of NAMES) group.membership(name).setLeaderGrace(12_000);
  group.network.cutOff('node-m1');
  await group.clock.advance(8_000);
  group.network.gone(group.peer(group.manager('m1')));
  await group.clock.advance(3_000);
  t.is(group.consensus('m2').leadership().leader?.nodeId, group.identity('m1').nodeId);
  await group.until(
    () => group.leader()?.name !== 'm1' && group.leader() !== undefined,
    'another manager leads',
  );
});

test('heartbeats: become rare only when every member waits that long, and the leader stays', async (t) => {
  const group = await groupAt(2);
  t.teardown(() => group.close());
  const heartbeatsIn = async (ms: number): Promise<number> => {
    await group.clock.advance(1_000);
    let count = 0;
    group.network.onSend = ({ type, to }) => {
      if (type === MessageType.Heartbeat && to === 2) count += 1;
    };
    await group.clock.advance(ms);
    return count;
  };
  const { term } = group.consensus('m1').leadership();
  for (const name of ['m1', 'm2']) group.membership(name).setLeaderGrace(5_000, 2_000);
  t.is(await heartbeatsIn(1_000), 20);
  group.membership('m3').setLeaderGrace(5_000, 2_000);
  t.is(await heartbeatsIn(6_000), 3);
  t.deepEqual(
    NAMES.map((name) => group.consensus(name).leadership().term),
    [term, term, term],
  );
  t.true((await group.resolved(group.consensus('m1').status())).members.every(({ reachable }) => reachable));
});

test('slow transfer of leadership: a write is refused only once it can go to the new leader', async (t) => {
  const group = await groupAt(330);
  t.teardown(() => group.close());
  const { name } = await group.awaitLeader();
  const transferred = group.membership(name).transferLeadership();
  await group.clock.advance(10);
  await t.throwsAsync(group.resolved(group.raftLog(name).propose(Buffer.from('a'))), { code: 'UNAVAILABLE' });
  t.false(group.consensus(name).leadership().leading);
  await group.resolved(transferred);
});
