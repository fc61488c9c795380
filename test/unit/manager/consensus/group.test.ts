import test from 'ava';
import { allHave, Group } from './support/group.ts';

const NAMES = ['m1', 'm2', 'm3'];

test('one manager: leads at once, and keeps acknowledged writes after a power failure', async (t) => {
  const group = new Group();
  await group.bootstrap('m1');
  const written = await group.writeAll('w', 5);
  t.deepEqual(group.manager('m1').journal.lines, written);
  group.kill('m1', true);
  await group.restart('m1');
  await group.until(() => group.leader()?.name === 'm1', 'm1 leads again');
  t.deepEqual(group.manager('m1').journal.lines, written);
  await group.close();
});

test('three managers: all apply the writes of one in the same order', async (t) => {
  const group = await Group.of(3);
  const written = await group.writeAll('w', 20);
  await t.notThrowsAsync(allHave(group, written));
  await group.close();
});

test('propose: a follower refuses, and nothing is written', async (t) => {
  const group = await Group.of(3);
  const follower = NAMES.find((name) => name !== group.leader()?.name) as string;
  await t.throwsAsync(group.resolved(group.raftLog(follower).propose(Buffer.from('x'))), {
    code: 'UNAVAILABLE',
  });
  await group.write('y');
  await t.notThrowsAsync(allHave(group, ['y']));
  await group.close();
});

test('propose: a too large entry is refused with the limit', async (t) => {
  const group = await Group.of(1);
  const tooLarge = group.raftLog('m1').propose(Buffer.alloc(1536 * 1024 + 1));
  await t.throwsAsync(tooLarge, { code: 'INVALID_ARGUMENT', message: /at most 1572864 are allowed/ });
  await group.close();
});

test('propose: proposals above the limit are refused, waiting ones are written', async (t) => {
  const group = await Group.of(1, { limits: { proposalsWaitingMax: 10 } });
  const proposals = Array.from({ length: 11 }, (_, at) => group.raftLog('m1').propose(Buffer.from(`p${at}`)));
  await t.throwsAsync(proposals[10] as Promise<unknown>, { code: 'RESOURCE_EXHAUSTED' });
  await group.resolved(Promise.all(proposals.slice(0, 10)));
  t.is(group.manager('m1').journal.lines.length, 10);
  await group.close();
});

test('propose: proposals made together share one disk write', async (t) => {
  const group = await Group.of(1);
  await group.write('first');
  const { disk } = group.manager('m1');
  const before = disk.syncs;
  const proposals = Array.from({ length: 100 }, (_, at) =>
    group.raftLog('m1').propose(Buffer.from(`p${at}`)),
  );
  await group.resolved(Promise.all(proposals));
  t.is(disk.syncs - before, 1);
  await group.close();
});

test('outcome: an isolated leader learns that its proposal is lost, and no manager has applied it', async (t) => {
  const group = await Group.of(3);
  const old = await group.awaitLeader();
  group.network.cutOff(`node-${old.name}`);
  const lost = group.raftLog(old.name).propose(Buffer.from('lost'));
  const rejected = t.throwsAsync(group.resolved(lost), { code: 'UNAVAILABLE', message: /was not made/ });
  await group.until(() => group.leader() !== undefined && group.leader()?.name !== old.name, 'another leads');
  await group.write('kept');
  group.network.heal(`node-${old.name}`);
  await rejected;
  await t.notThrowsAsync(allHave(group, ['kept']));
  await group.close();
});

test('outcome: a replicated proposal is resolved even if its leader loses leadership', async (t) => {
  const group = await Group.of(3);
  const old = await group.awaitLeader();
  const proposed = group.raftLog(old.name).propose(Buffer.from('kept'));
  await group.clock.advance(2);
  group.network.cutOff(`node-${old.name}`);
  await group.until(() => group.leader() !== undefined && group.leader()?.name !== old.name, 'another leads');
  group.network.heal(`node-${old.name}`);
  await t.notThrowsAsync(group.resolved(proposed));
  await t.notThrowsAsync(allHave(group, ['kept']));
  await group.close();
});

test('partition: a leader without quorum steps down, the others continue, and all agree afterwards', async (t) => {
  const group = await Group.of(3);
  const before = await group.writeAll('before', 3);
  const old = await group.awaitLeader();
  group.network.cutOff(`node-${old.name}`);
  await group.until(() => !group.consensus(old.name).leadership().leading, 'the old leader steps down');
  const during = await group.writeAll('during', 3);
  group.network.heal(`node-${old.name}`);
  const after = await group.writeAll('after', 3);
  await t.notThrowsAsync(allHave(group, [...before, ...during, ...after]));
  await group.close();
});

test('partition: a follower that returns does not replace the leader', async (t) => {
  const group = await Group.of(3);
  const leader = await group.awaitLeader();
  const { term } = group.consensus(leader.name).leadership();
  const follower = NAMES.find((name) => name !== leader.name) as string;
  group.network.cutOff(`node-${follower}`);
  await group.clock.advance(2_000);
  group.network.heal(`node-${follower}`);
  await group.clock.advance(2_000);
  t.is(group.leader()?.name, leader.name);
  t.is(group.consensus(leader.name).leadership().term, term);
  await group.close();
});

test('failover: the leader is killed, another leads within 50 ms because the connections break', async (t) => {
  for (let seed = 1; seed <= 5; seed += 1) {
    const group = await Group.of(3, { seed });
    const killedAtMs = group.clock.monotonicMs();
    group.kill((await group.awaitLeader()).name);
    await group.awaitLeader();
    t.true(group.clock.monotonicMs() - killedAtMs <= 50, `seed ${seed}`);
    await group.close();
  }
});

test('grace: a leader that is silent for a moment stays, and a killed one is still replaced within 50 ms', async (t) => {
  const group = await Group.of(3);
  const { name } = await group.awaitLeader();
  const { term } = group.consensus(name).leadership();
  for (const each of NAMES) group.membership(each).setLeaderGrace(1_000);
  group.network.cutOff(`node-${name}`);
  await group.clock.advance(800);
  group.network.heal(`node-${name}`);
  await group.write('kept');
  t.like(group.consensus(name).leadership(), { term, leading: true });
  const killedAtMs = group.clock.monotonicMs();
  group.kill(name);
  await group.awaitLeader();
  t.true(group.clock.monotonicMs() - killedAtMs <= 50);
  await group.close();
});

test('stop: a leader transfers leadership before it stops', async (t) => {
  const group = await Group.of(3);
  const old = await group.awaitLeader();
  const { term } = group.consensus(old.name).leadership();
  await group.stop(old.name);
  const next = await group.awaitLeader();
  t.not(next.name, old.name);
  t.is(group.consensus(next.name).leadership().term, term + 1);
  await group.write('after');
  await t.notThrowsAsync(allHave(group, ['after']));
  await group.close();
});

test('transfer: another voter leads, and no entry is lost', async (t) => {
  const group = await Group.of(3);
  const before = await group.writeAll('b', 3);
  const old = await group.awaitLeader();
  await group.resolved(group.membership(old.name).transferLeadership());
  await group.until(() => group.leader() !== undefined, 'somebody leads');
  t.not(group.leader()?.name, old.name);
  const after = await group.writeAll('a', 3);
  await t.notThrowsAsync(allHave(group, [...before, ...after]));
  await group.close();
});

test('transfer: refused without another voter', async (t) => {
  const group = await Group.of(1);
  await t.throwsAsync(group.resolved(group.membership('m1').transferLeadership()), { code: 'UNAVAILABLE' });
  t.true(group.consensus('m1').leadership().leading);
  await group.close();
});

test('restart: every manager restarts with all acknowledged entries', async (t) => {
  const group = await Group.of(3);
  const written = await group.writeAll('w', 10);
  for (const name of NAMES) group.kill(name, true);
  for (const name of NAMES) await group.restart(name);
  const more = await group.writeAll('m', 2);
  await t.notThrowsAsync(allHave(group, [...written, ...more]));
  t.is(group.consensus('m1').members().length, 3);
  await group.close();
});

test('restart: the state directory of another manager is refused', async (t) => {
  const group = await Group.of(1);
  group.kill('m1');
  await t.throwsAsync(group.start('m1', { kind: 'bootstrap' }), { message: /already holds the Raft state/ });
  await t.throwsAsync(group.restart('m9'), { code: 'FAILED_PRECONDITION', message: /keys\.json is missing/ });
  await group.close();
});

test('members: a manager that joins later receives all entries, and votes once it has caught up', async (t) => {
  const group = await Group.of(1, { limits: { snapshotEveryEntries: 20, logEntriesForSlowFollowers: 5 } });
  const written = await group.writeAll('w', 50);
  const member = await group.join('m2');
  t.true(member.learner, 'it was let in as learner');
  await t.notThrowsAsync(allHave(group, written));
  await group.until(() => group.consensus('m2').members().length === 2, 'm2 knows both');
  await group.close();
});

test('members: a repeated join before the first message gets the same answer, a later one is refused', async (t) => {
  const group = await Group.of(1);
  const add = () => group.resolved(group.membership('m1').addMember(group.identity('m2')));
  const first = await add();
  t.deepEqual(await add(), first);
  await group.start('m2', { kind: 'join', raftId: first.raftId, members: [] });
  await group.until(() => group.isVoter(first.raftId), 'm2 votes');
  await t.throwsAsync(add(), { code: 'CONFLICT', message: /is a manager of this cluster already/ });
  await group.close();
});

test('members: a removed manager is informed and refused, and its id is never reused', async (t) => {
  const group = await Group.of(3);
  const removed = group.manager('m3');
  if (group.leader()?.name === 'm3') await group.resolved(group.membership('m3').transferLeadership());
  const leader = await group.awaitLeader();
  await group.resolved(group.membership(leader.name).removeMember(removed.raftId));
  await group.until(() => group.membership('m3').isRemoved(), 'm3 knows');
  const again = await group.join('m4');
  t.true(again.raftId > removed.raftId);
  await group.write('after');
  t.false(removed.journal.lines.includes('after'));
  await group.close();
});

test('members: a manager removed while it was down learns it after the restart', async (t) => {
  const group = await Group.of(3);
  const away = NAMES.find((name) => name !== group.leader()?.name) as string;
  const { raftId } = group.manager(away);
  group.kill(away);
  await group.resolved(group.membership((await group.awaitLeader()).name).removeMember(raftId));
  await group.restart(away);
  await group.until(() => group.membership(away).isRemoved(), `${away} knows`);
  t.deepEqual(group.consensus(away).members(), []);
  await group.write('after');
  t.false(group.manager(away).journal.lines.includes('after'));
  await group.close();
});

test('members: all managers are killed, each is still a member after the restart', async (t) => {
  const group = await Group.of(3);
  await group.writeAll('w', 3);
  for (const name of NAMES) group.kill(name, true);
  await Promise.all(NAMES.map((name) => group.restart(name)));
  await group.write('after');
  t.deepEqual(
    NAMES.filter((name) => group.membership(name).isRemoved()),
    [],
  );
  await group.close();
});

test('members: a removal is refused if the remaining members would have no reachable quorum', async (t) => {
  const group = await Group.of(3);
  const leader = await group.awaitLeader();
  const [gone, there] = NAMES.filter((name) => name !== leader.name) as [string, string];
  group.kill(gone);
  await group.clock.advance(1_000);
  const remove = (name: string) =>
    group.resolved(group.membership(leader.name).removeMember(group.manager(name).raftId));
  await t.throwsAsync(remove(there), { code: 'FAILED_PRECONDITION', message: /loss of quorum/ });
  await t.notThrowsAsync(remove(gone));
  await t.notThrowsAsync(remove(there));
  await t.throwsAsync(remove(leader.name), { code: 'FAILED_PRECONDITION' });
  await group.close();
});

test('members: a removed leader steps down, and another takes over', async (t) => {
  const group = await Group.of(3);
  const old = await group.awaitLeader();
  await group.resolved(group.membership(old.name).removeMember(old.raftId));
  await group.until(() => group.leader() !== undefined && group.leader()?.name !== old.name, 'another leads');
  await group.write('after');
  t.false(group.consensus(old.name).leadership().leading);
  await group.close();
});

test('members: two managers, the leader is removed by the other one, which can then elect itself', async (t) => {
  const group = await Group.of(3);
  const old = await group.awaitLeader();
  const [first, second] = NAMES.filter((name) => name !== old.name) as [string, string];
  const remove = (by: string, name: string) =>
    group.resolved(group.membership(by).removeMember(group.manager(name).raftId));
  await remove(old.name, first);
  await t.throwsAsync(remove(old.name, old.name), {
    code: 'UNAVAILABLE',
    message: /repeat the request on the new leader/,
  });
  await group.until(() => group.leader()?.name === second, 'the other leads');
  await remove(second, old.name);
  group.kill(old.name);
  await group.write('alone');
  await group.close();
});

test('members: proposals waiting on a removed leader are rejected with an unknown outcome', async (t) => {
  const group = await Group.of(3);
  const old = await group.awaitLeader();
  const removed = group.membership(old.name).removeMember(old.raftId);
  await group.clock.advance(1);
  const proposed = group.raftLog(old.name).propose(Buffer.from('who knows'));
  await t.throwsAsync(group.resolved(proposed), {
    code: 'DEADLINE_EXCEEDED',
    message: /the outcome of the change is unknown/,
  });
  await group.resolved(removed);
  await group.close();
});

test('members: listeners are called for each change until they unsubscribe', async (t) => {
  const group = await Group.of(1);
  const counts: number[] = [];
  const stop = group.consensus('m1').onMembers((members) => counts.push(members.length));
  await group.join('m2');
  stop();
  await group.join('m3');
  t.deepEqual([...new Set(counts)], [2]);
  await group.close();
});

test('new cluster: the last manager continues alone with all entries, and others can join it', async (t) => {
  const group = await Group.of(3);
  const written = await group.writeAll('w', 5);
  for (const name of NAMES) group.kill(name, true);
  await group.start('m2', { kind: 'restart' }, { forceNewCluster: true });
  await group.until(() => group.leader()?.name === 'm2', 'm2 leads');
  t.is(group.consensus('m2').members().length, 1);
  const more = await group.writeAll('m', 2);
  t.deepEqual(group.manager('m2').journal.lines, [...written, ...more]);
  const member = await group.join('m4');
  t.true(member.raftId > 3);
  await group.close();
});

test('reads: a barrier resolves once everything committed before it is applied locally', async (t) => {
  const group = await Group.of(3);
  for (let count = 0; count < 10; count += 1) {
    await group.write(`w${count}`);
    for (const name of NAMES) {
      await group.resolved(group.raftLog(name).readBarrier());
      t.is(group.manager(name).journal.lines.length, count + 1, `on ${name}`);
    }
  }
  await group.close();
});

test('apply: under steady writes a follower receives committed entries in fewer batches than the leader', async (t) => {
  const group = await Group.of(3);
  const leader = (await group.awaitLeader()).name;
  const pieces = new Map<string, number>(NAMES.map((name) => [name, 0]));
  for (const name of NAMES) {
    const { journal } = group.manager(name);
    const apply = journal.apply.bind(journal);
    journal.apply = (entries) => {
      pieces.set(name, (pieces.get(name) as number) + 1);
      apply(entries);
    };
  }
  const written = Array.from({ length: 40 }, (_, at) => `w${at}`);
  const proposed: Promise<unknown>[] = [];
  for (const text of written) {
    proposed.push(group.raftLog(leader).propose(Buffer.from(text)));
    await group.clock.advance(0.5);
  }
  await group.resolved(Promise.all(proposed));
  await group.clock.advance(10);
  for (const name of NAMES) {
    t.deepEqual(group.manager(name).journal.lines, written);
    if (name !== leader) t.true((pieces.get(name) as number) < (pieces.get(leader) as number) / 2, name);
  }
  await group.close();
});

test('reads: without a quorum a barrier is rejected after a timeout', async (t) => {
  const group = await Group.of(3, { limits: { requestTimeoutMs: 3_000 } });
  const alone = await group.awaitLeader();
  group.network.cutOff(`node-${alone.name}`);
  const barrier = group.resolved(group.raftLog(alone.name).readBarrier());
  await t.throwsAsync(barrier, { code: 'UNAVAILABLE' });
  await group.close();
});

test('reads: a cancelled read ends at once', async (t) => {
  const group = await Group.of(3);
  const alone = await group.awaitLeader();
  group.network.cutOff(`node-${alone.name}`);
  const cancel = new AbortController();
  const barrier = group.raftLog(alone.name).readBarrier(cancel.signal);
  cancel.abort(new Error('changed my mind'));
  await t.throwsAsync(barrier, { message: 'changed my mind' });
  await group.close();
});

test('disk full: the leader refuses writes and transfers leadership, and continues when there is space', async (t) => {
  const group = await Group.of(3);
  const old = await group.awaitLeader();
  old.disk.roomBytes = 0;
  const proposed: Promise<unknown>[] = [];
  while (group.consensus(old.name).leadership().leading) {
    proposed.push(group.raftLog(old.name).propose(Buffer.from(`w${proposed.length}`)));
    await group.clock.advance(5);
  }
  await group.until(() => group.leader() !== undefined, 'another leads');
  t.not(group.leader()?.name, old.name);
  await group.write('during');
  t.is(old.failure, undefined);
  old.disk.roomBytes = Number.POSITIVE_INFINITY;
  const outcomes = await group.resolved(Promise.allSettled(proposed));
  const made = outcomes.flatMap((outcome, at) => (outcome.status === 'fulfilled' ? [`w${at}`] : []));
  await t.notThrowsAsync(allHave(group, [...made, 'during']));
  await group.close();
});

test('failure: another disk error stops the manager, and waiting calls are rejected', async (t) => {
  const group = await Group.of(1);
  const manager = group.manager('m1');
  const { consensus, raftLog } = group.raftModules('m1');
  manager.disk.failure = new Error('EIO');
  await t.throwsAsync(raftLog.propose(Buffer.from('x')), { message: 'EIO' });
  t.is(manager.failure?.message, 'EIO');
  t.false(consensus.leadership().leading);
  await t.throwsAsync(raftLog.propose(Buffer.from('x')), { code: 'UNAVAILABLE' });
  await group.close();
});

test('one manager: hardly wakes while nothing is written, and then takes a second manager at once', async (t) => {
  const group = await Group.of(1);
  await group.clock.advance(2_000);
  const firedBefore = group.clock.fired;
  await group.clock.advance(10_000);
  t.true(group.clock.fired - firedBefore < 100, `${group.clock.fired - firedBefore} timers`);
  const { term } = await group.resolved(group.consensus('m1').status());
  const { raftId } = await group.join('m2');
  await group.until(() => group.isVoter(raftId), 'm2 votes', 500);
  await group.clock.advance(5_000);
  await allHave(group, await group.writeAll('w', 3));
  t.is((await group.resolved(group.consensus('m1').status())).term, term);
  await group.close();
});
