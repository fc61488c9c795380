import test from 'ava';
import { TaskState } from '#proto/types/states.ts';
import type { AssignedVolume } from '#proto/types/volumes/assigned.ts';
import type { ClaimState, DatabaseLog, LogSource } from '#proto/types/volumes/database-log.ts';
import { assignedTask } from '#test/support/agent-tasks.ts';
import { dataOf, OTHER, operationOf, stampOf, volumeOf } from '#test/support/volumes/assigned-volumes.ts';
import { FakeServer } from '#test/support/volumes/fake-databases.ts';
import { NodeLab } from '../../node-lab.ts';

const TASK = assignedTask('t1');
const MB = 2 ** 20;

function rowOf(state: ClaimState, term: number, chainId = 'a'): AssignedVolume {
  const claim = { state, term, sinceMs: 0, ...(state !== 'async' && { taskId: TASK.id }) };
  const chain = { id: chainId, nodeId: OTHER, stamp: stampOf(1), sinceMs: 0 };
  const log = { kind: 'postgres', serviceId: TASK.serviceId, claim, chain, copies: [] } as const;
  return volumeOf(dataOf(1), { log, settings: { 'shoal.volume.standby': '1m' } });
}

class Lab extends NodeLab {
  readonly server = new FakeServer('db', TASK);

  /** Returns a node whose server is set up in term 1, and is `sync` in term 2. */
  static async in(state: 'async' | 'sync'): Promise<Lab> {
    const lab = await new Lab().withData([TASK]);
    lab.databases.servers.set('db', lab.server);
    await lab.row(rowOf('async', 1));
    if (state === 'sync') for (const each of ['joining', 'sync'] as const) await lab.row(rowOf(each, 2));
    return lab;
  }

  get source(): LogSource | undefined {
    return this.reported?.logSource;
  }

  async row(volume: AssignedVolume): Promise<void> {
    await this.assign(volume, [TASK]);
    await this.clock.advance(1_000);
  }
}

test('log source: confirms a term only when the follower has all earlier commits', async (t) => {
  await using lab = await Lab.in('async');
  t.like(lab.source, { term: 1, followedTaskId: 't1', setup: { chainId: 'a', volumes: ['db'] } });
  lab.server.position = 200;
  await lab.row(rowOf('joining', 2));
  t.deepEqual([lab.server.waitsFor, lab.source?.term, lab.source?.confirmedTerm], ['a', 2, undefined]);
  lab.server.slots.set('a', 200);
  await lab.clock.advance(1_000);
  t.is(lab.source?.confirmedTerm, 2);
});

test('log source: asks to leave within 5 s of a stall, and releases commits only with the next term', async (t) => {
  await using lab = await Lab.in('sync');
  lab.server.position++;
  await lab.clock.advance(3_900);
  t.is(lab.source?.leave, undefined);
  await lab.clock.advance(1_100);
  t.deepEqual(lab.source?.leave, { term: 2, cause: 'stalled' });
  await lab.clock.advance(60_000);
  t.is(lab.server.waitsFor, 'a');
  await lab.assign(rowOf('async', 3), [TASK]);
  await lab.clock.advance(100);
  t.deepEqual([lab.server.waitsFor, lab.source?.term, lab.source?.leave], [undefined, 3, undefined]);
});

test('log source: a follower that is slow, or absent while nothing is written, ends no claim', async (t) => {
  await using lab = await Lab.in('sync');
  lab.server.isStreaming = false;
  await lab.clock.advance(60_000);
  lab.server.isStreaming = true;
  lab.server.position += 1_000;
  for (let second = 1; second <= 60; second++) {
    lab.server.slots.set('a', 100 + second);
    await lab.clock.advance(1_000);
  }
  t.deepEqual([lab.source?.leave, lab.source?.followedTaskId], [undefined, undefined]);
});

test('log source: a pause does not count as a stall', async (t) => {
  await using lab = await Lab.in('sync');
  lab.server.position++;
  await lab.clock.advance(2_000);
  lab.server.isPaused = true;
  await lab.clock.advance(60_000);
  lab.server.isPaused = false;
  await lab.clock.advance(2_000);
  t.is(lab.source?.leave, undefined);
  await lab.clock.advance(3_000);
  t.is(lab.source?.leave?.cause, 'stalled');
});

test('log source: steady commits do not change the report', async (t) => {
  await using lab = await Lab.in('sync');
  const before = lab.source;
  for (let second = 0; second < 20; second++) {
    lab.server.slots.set('a', lab.server.position);
    lab.server.position += 1_000;
    await lab.clock.advance(1_000);
    t.deepEqual(lab.source, before);
  }
});

test('log source: with a disk that fails, neither asks to leave nor applies a term', async (t) => {
  await using lab = await Lab.in('sync');
  lab.databases.writeError = new Error('EIO');
  lab.server.error = new Error('the server has crashed');
  await lab.clock.advance(60_000);
  t.is(lab.source?.leave, undefined);
  await lab.row(rowOf('async', 3));
  t.deepEqual([lab.server.waitsFor, lab.source?.term], ['a', 2]);
});

test('log source: without a connection, asks to leave, and releases the commits by a signal', async (t) => {
  await using lab = await Lab.in('sync');
  lab.server.error = new Error('password authentication failed');
  await lab.clock.advance(5_000);
  t.like(lab.source, { leave: { cause: 'obstacle' }, obstacle: 'password authentication failed' });
  await lab.row(rowOf('async', 3));
  t.deepEqual([lab.server.waitsFor, lab.source?.term], [undefined, 3]);
});

test('log source: a new daemon keeps the term, the password and the waiting', async (t) => {
  await using lab = await Lab.in('sync');
  const setup = lab.source?.setup;
  await lab.restart();
  await lab.row(rowOf('async', 1));
  t.deepEqual([lab.server.waitsFor, lab.source?.term, lab.source?.setup], ['a', 2, setup]);
});

test('log source: managers from before the label get the commits released', async (t) => {
  await using lab = await Lab.in('sync');
  await lab.restart();
  await lab.row(volumeOf(dataOf(1)));
  t.deepEqual([lab.server.waitsFor, lab.source, lab.databases.records.size], [undefined, undefined, 0]);
});

test('log source: the gate holds another task of the server until async', async (t) => {
  await using lab = await Lab.in('sync');
  lab.databases.servers.clear();
  await lab.assign(rowOf('sync', 2), ['t2']);
  await lab.clock.advance(10_000);
  t.not(lab.statusOf('t2')?.state, TaskState.Running);
  t.deepEqual(lab.source?.leave, { term: 2, cause: 'new-task' });
  await lab.assign(rowOf('async', 3), ['t2']);
  t.is(lab.statusOf('t2')?.state, TaskState.Running);
});

test('log source: drops its slot at 4 GB, and the next chain gets a new one', async (t) => {
  await using lab = await Lab.in('async');
  lab.server.position += 4_095 * MB;
  await lab.clock.advance(1_000);
  t.is(lab.source?.isBroken, undefined);
  lab.server.position += MB;
  await lab.clock.advance(10_000);
  t.deepEqual([lab.source?.isBroken, lab.server.slots.size], [true, 0]);
  await lab.row(rowOf('async', 2, 'b'));
  t.deepEqual([lab.source?.isBroken, [...lab.server.slots.keys()]], [undefined, ['b']]);
});

test('log source: drops its slot at half the free disk', async (t) => {
  await using lab = await Lab.in('async');
  lab.databases.freeBytes = 200 * MB;
  lab.server.position += 100 * MB;
  await lab.clock.advance(1_000);
  t.deepEqual([lab.source?.isBroken, lab.server.slots.size], [true, 0]);
});

test('log source: 512 MB of log outgrow a standby copy, and so does a restart of the daemon', async (t) => {
  await using lab = await Lab.in('async');
  const copy = async (id: number): Promise<AssignedVolume> => {
    await lab.row({
      ...rowOf('async', 1),
      operation: operationOf('standby', 'copy', { id, stamp: stampOf(1) }),
    });
    const row = { ...rowOf('async', 1), standby: { id, nodeId: OTHER, atMs: 0, chainId: 'a' } };
    await lab.row(row);
    return row;
  };
  await copy(1);
  lab.server.position += 511 * MB;
  await lab.clock.advance(1_000);
  t.is(lab.source?.outgrownCopyId, undefined);
  lab.server.position += MB;
  await lab.clock.advance(1_000);
  t.is(lab.source?.outgrownCopyId, 1);
  const row = await copy(2);
  t.is(lab.source?.outgrownCopyId, undefined);
  await lab.restart();
  await lab.row(row);
  t.is(lab.source?.outgrownCopyId, 2);
});

test('log source: a setting that only concerns the claim is no obstacle without a standby copy', async (t) => {
  await using lab = await Lab.in('async');
  lab.server.facts = { claimObstacle: 'fsync is off' };
  await lab.clock.advance(6_000);
  t.deepEqual([lab.source?.obstacle, lab.source?.followedTaskId], ['fsync is off', undefined]);
  await lab.row({ ...rowOf('async', 1), settings: {} });
  t.is(lab.source?.obstacle, undefined);
});

/** Returns a node whose daemon has started without a server, and the rows with which its follower responds. */
async function rebooted(): Promise<[Lab, (tail: string, question?: number) => Promise<void>]> {
  const lab = await Lab.in('async');
  const assign = async (copies: DatabaseLog['copies'], source = lab.source): Promise<void> => {
    const row = rowOf('async', 1);
    await lab.assign({ ...row, log: { ...row.log, source, copies } as DatabaseLog }, ['t2']);
    await lab.clock.advance(10_000);
  };
  const before = lab.source;
  lab.databases.servers.clear();
  lab.databases.logEnd = 100;
  await lab.restart();
  await assign([], before);
  const answer = (tail: string, question = lab.source?.question ?? 0): Promise<void> =>
    assign([{ chainId: 'a', nodeId: OTHER, answer: { question, tail } }]);
  return [lab, answer];
}

test('log source: after a reboot, the server starts only with the answer to its own question', async (t) => {
  const [opened, answer] = await rebooted();
  await using lab = opened;
  await answer('100', (lab.source?.question ?? 0) + 1);
  t.not(lab.statusOf('t2')?.state, TaskState.Running);
  await answer('100');
  t.deepEqual([lab.statusOf('t2')?.state, lab.source?.question], [TaskState.Running, undefined]);
});

test("log source: data that lacks the end of the follower's log is outdated, and starts no server", async (t) => {
  const [opened, answer] = await rebooted();
  await using lab = opened;
  await answer('101');
  t.true(lab.source?.isBehind);
  await answer('101');
  t.true(lab.reported?.folder?.isOutdated);
  t.not(lab.statusOf('t2')?.state, TaskState.Running);
});
