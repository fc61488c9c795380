import test from 'ava';
import { type FailoverModules, failoverRunners } from '#agent/volumes/database/replay/failover-phases.ts';
import { BrokenLogError } from '#agent/volumes/database/replay/replay-log.ts';
import type { PhaseJob } from '#agent/volumes/phase-runner.ts';
import { nullLog } from '#proto/base/log.ts';
import type { LogReplay } from '#proto/types/volumes/database-log.ts';
import { SELF } from '#test/support/agent-tasks.ts';
import { dataOf, OTHER, operationOf, stampOf } from '#test/support/volumes/assigned-volumes.ts';
import { FollowerLab, KEY, nameOf, rowOf, SEGMENT_BYTES } from './lab.ts';

const KNOWN = { copies: [{ chainId: 'a', nodeId: SELF.nodeId }] };
const LEASE_MS = 27_000;

async function following(): Promise<FollowerLab> {
  const lab = new FollowerLab();
  await lab.assign(rowOf());
  await lab.receive(5);
  return lab;
}

test('follower: runs from the setup on, follows a new address, and stops for a closed chain', async (t) => {
  const lab = new FollowerLab();
  await lab.assign(rowOf({ log: { source: { term: 1 } } }));
  t.deepEqual([lab.running, lab.stored, lab.followers.report('db')], [undefined, undefined, []]);
  await lab.assign(rowOf());
  t.deepEqual([lab.running?.task.address, lab.followers.report('db')], ['10.0.0.2', [{ chainId: 'a' }]]);
  await lab.assign(rowOf({ address: '10.0.0.3' }));
  t.is(lab.running?.task.address, '10.0.0.3');
  await lab.assign(rowOf({ chain: { isClosed: true } }));
  t.is(lab.running, undefined);
});

test('follower: outlives its daemon, and is started again without new assignments', async (t) => {
  const lab = await following();
  await lab.restartDaemon(rowOf({ log: KNOWN }));
  t.deepEqual(lab.followers.report('db'), [{ chainId: 'a' }]);
  lab.running = undefined;
  await lab.clock.advance(1_000);
  t.truthy(lab.running);
});

test('follower: never runs after a replay has begun, whatever the assignments say', async (t) => {
  const lab = await following();
  await lab.followers.close(KEY);
  t.is(lab.running, undefined);
  await lab.restartDaemon(rowOf());
  t.is(lab.running, undefined);
});

test('follower: a failure is reported when it has lasted, and with its first text', async (t) => {
  const lab = await following();
  lab.error = 'refused';
  await lab.clock.advance(20_000);
  t.is(lab.followers.report('db')[0]?.error, undefined);
  lab.error = 'timeout';
  await lab.clock.advance(20_000);
  t.is(lab.followers.report('db')[0]?.error, 'refused');
  lab.error = undefined;
  await lab.clock.advance(6_000);
  t.deepEqual(lab.followers.report('db'), [{ chainId: 'a' }]);
});

for (const lost of [1, 3, 5])
  test(`chain: without segment ${lost} of 5 it is broken, and its follower stops`, async (t) => {
    const lab = await following();
    lab.segments = lab.segments.filter((number) => number !== lost);
    await lab.clock.advance(6_000);
    t.like(lab.followers.report('db')[0], { isBroken: true });
    t.regex(lab.followers.report('db')[0]?.error ?? '', new RegExp(nameOf(lost)));
    t.is(lab.running, undefined);
  });

test('chain: a directory that is gone is broken, and is not begun again', async (t) => {
  const lab = await following();
  lab.stored = undefined;
  await lab.clock.advance(6_000);
  t.like(lab.followers.report('db')[0], { isBroken: true });
  await lab.restartDaemon(rowOf({ log: KNOWN }));
  t.like(lab.followers.report('db')[0], { isBroken: true });
  t.deepEqual([lab.stored, lab.running], [undefined, undefined]);
});

for (const [completed, isBroken] of [
  [4, undefined],
  [5, true],
  [9, true],
] as const)
  test(`chain: a follower that fails in segment 5, and has confirmed segment ${completed}`, async (t) => {
    const lab = await following();
    [lab.error, lab.completed] = ['cannot stream', nameOf(completed)];
    await lab.clock.advance(12_000);
    t.is(lab.followers.report('db')[0]?.isBroken, isBroken);
    t.is(lab.running === undefined, isBroken === true);
  });

test('chain: one that begins after its standby copy is broken', async (t) => {
  const lab = new FollowerLab();
  lab.segments = [2];
  await lab.assign(rowOf());
  t.like(lab.followers.report('db')[0], { isBroken: true });
});

test('retention: keeps what the recorded standby copy or the archive needs', async (t) => {
  const lab = await following();
  const row = rowOf();
  lab.copy = { id: 2, needsFrom: 4 };
  lab.archiveNeedsFrom = nameOf(3);
  await lab.clock.advance(6_000);
  t.deepEqual(lab.segments, [1, 2, 3, 4, 5]);
  await lab.assign({ ...row, ...(row.standby && { standby: { ...row.standby, id: 2 } }) });
  t.deepEqual(lab.segments, [3, 4, 5]);
  lab.archiveNeedsFrom = undefined;
  await lab.receive(8);
  t.deepEqual([lab.segments, lab.followers.report('db')], [[4, 5, 6, 7, 8], [{ chainId: 'a' }]]);
});

test("retention: on the data's node, only the segment from which the follower continues stays", async (t) => {
  const lab = new FollowerLab();
  await lab.assign({ ...rowOf(), data: dataOf(1) });
  await lab.receive(5);
  t.deepEqual(lab.segments, [4, 5]);
});

test('retention: a log that takes half of the space pauses its follower until the next copy', async (t) => {
  const lab = await following();
  const row = rowOf();
  lab.freeBytes = 4 * SEGMENT_BYTES;
  await lab.clock.advance(6_000);
  t.deepEqual([lab.running, lab.segments.length], [undefined, 5]);
  t.regex(lab.followers.report('db')[0]?.error ?? '', /half of the free disk/);
  lab.copy = { id: 2, needsFrom: 9 };
  await lab.assign({ ...row, ...(row.standby && { standby: { ...row.standby, id: 2 } }) });
  t.deepEqual([lab.running !== undefined, lab.segments], [true, [4, 5]]);
});

test('retention: an ended chain is removed when the archive has it', async (t) => {
  const lab = await following();
  lab.archiveNeedsFrom = nameOf(5);
  await lab.assign({ ...rowOf(), data: dataOf(2) });
  t.deepEqual([lab.running, lab.segments], [undefined, [5]]);
  lab.archiveNeedsFrom = undefined;
  await lab.clock.advance(6_000);
  t.deepEqual([lab.stored, lab.followers.report('db')], [undefined, []]);
});

test('retention: managers that may have gone back in time end no chain of a standby copy', async (t) => {
  const lab = await following();
  await lab.assign(undefined);
  await lab.assign({
    ...rowOf({ chain: { id: '9', nodeId: OTHER } }),
    data: dataOf(1, { isUnconfirmed: true }),
  });
  t.deepEqual([lab.running, lab.segments.length], [undefined, 5]);
});

/** Returns the phases of a failover, and the calls that they make. */
function phasesOn(
  lab: FollowerLab,
  replay: Partial<LogReplay> | undefined,
  waitOut?: FailoverModules['waitOut'],
) {
  const calls: string[] = [];
  const standby = { id: 1, kind: 'standby', stamp: stampOf(1), isComplete: true } as const;
  const paths = { dataPath: '', stagingPath: '', workPath: '', standbyPath: '/standby' };
  const runners = failoverRunners({
    waitOut: waitOut ?? (({ signal }) => lab.clock.sleep(LEASE_MS, signal).then(() => ({}))),
    followers: lab.followers,
    folders: { logPathOf: () => '/log' },
    driver: {
      tidy: async () => void calls.push('tidy'),
      async replay({ beforeChange }) {
        await beforeChange?.();
        calls.push(lab.running ? 'replay beside the follower' : 'replay');
        return { asOfMs: 7 };
      },
    },
    disk: { read: async () => ({ asides: [], standby }), stagingPaths: () => paths },
    forgetListings: async (name) => void calls.push(`forget ${name}`),
    clock: lab.clock,
    log: nullLog,
  });
  const operation = operationOf('failover', 'replay', replay && { replay: { ...KEY, ...replay } });
  const job: PhaseJob = {
    ...paths,
    volume: rowOf(),
    operation,
    onProgress: () => undefined,
    signal: new AbortController().signal,
  };
  return { calls, replay: () => runners.replay(job), outlast: () => runners['outlast-lease'](job) };
}

for (const [what, change, mayHurry, isEarly] of [
  ['has lost its server', { hasContact: false }, true, true],
  ['has lost its server, but other tasks write', { hasContact: false }, false, false],
  ['still reaches its server', {}, true, false],
  ['does not try to connect', { hasContact: false, isTrying: false }, true, false],
] as const)
  test(`outlast-lease: ${isEarly ? 'ends early' : 'waits'} if the follower ${what}`, async (t) => {
    const lab = Object.assign(await following(), change);
    const state = { isDone: false };
    void phasesOn(lab, { mayHurry })
      .outlast()
      .then(() => Object.assign(state, { isDone: true }));
    await lab.clock.advance(9_000);
    t.false(state.isDone);
    await lab.clock.advance(3_000);
    t.is(state.isDone, isEarly);
    await lab.clock.advance(LEASE_MS);
    t.true(state.isDone);
  });

test('outlast-lease: never ends early without a stored refusal of leases', async (t) => {
  const lab = Object.assign(await following(), { hasContact: false });
  await lab.clock.advance(20_000);
  const phases = phasesOn(lab, { mayHurry: true }, () => Promise.reject(new Error('the disk is full')));
  await t.throwsAsync(phases.outlast(), { message: 'the disk is full' });
});

test('outlast-lease: a copy that is taken without a replay loses its slot', async (t) => {
  const phases = phasesOn(await following(), undefined, async () => ({}));
  await phases.outlast();
  t.deepEqual(phases.calls, ['tidy']);
});

test('replay: stops the follower and forgets the listings first; other volumes only wait', async (t) => {
  const lab = await following();
  const [other, own] = [phasesOn(lab, { volume: 'other' }), phasesOn(lab, { isComplete: true })];
  t.deepEqual([await other.replay(), other.calls], [{}, []]);
  t.deepEqual([await own.replay(), own.calls], [{ asOfMs: 7 }, ['forget db', 'replay']]);
});

test('replay: a log that has lost its last segment fails, and changes nothing', async (t) => {
  const lab = await following();
  const phases = phasesOn(lab, { isComplete: true });
  lab.segments.pop();
  await t.throwsAsync(phases.replay(), { instanceOf: BrokenLogError, message: new RegExp(nameOf(5)) });
  t.deepEqual(phases.calls, []);
});
