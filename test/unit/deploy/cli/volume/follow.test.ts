import test from 'ava';
import { ApiError } from '#deploy/cli/engine-client.ts';
import { followDrain } from '#deploy/cli/volume/drain.ts';
import { followOperation, followRemoval } from '#deploy/cli/volume/follow.ts';
import { chooseBackup } from '#deploy/cli/volume/restore.ts';
import { StartWatch, type WatchedTask } from '#deploy/cli/volume/start-watch.ts';
import type { BackupView } from '#manager/api/volumes/backup-replies.ts';
import { AT, outcome, replying, volumeView } from './support.ts';

const STARTED = { Volume: 'data', OperationID: 7, Together: [] };

test('operation: the command waits through an election and a restart of the daemon', async (t) => {
  const moved = volumeView({ Outcomes: [outcome('move')] });
  const client = replying(new ApiError(503, 'no leader'), new Error('connect ENOENT'), moved);
  t.is(await followOperation(client, 'move', STARTED), moved);
});

test('operation: a failure, a removed volume and an unknown result are errors', async (t) => {
  for (const [reply, message] of [
    [volumeView({ Outcomes: [outcome('move', 'no room')] }), 'volume data: the move has failed: no room'],
    [new ApiError(404, 'not found'), 'volume data was removed during its move'],
    [volumeView({ Outcomes: [{ ...outcome('move'), ID: 8 }] }), /a later move has replaced the result/],
  ] as const)
    await t.throwsAsync(followOperation(replying(reply), 'move', STARTED), { message });
});

test('removal: succeeds when the volume is gone, and fails with the error of its node', async (t) => {
  await t.notThrowsAsync(followRemoval(replying(new ApiError(404, 'not found')), STARTED));
  const kept = volumeView({ Outcomes: [outcome('remove', 'a container uses it')] });
  await t.throwsAsync(followRemoval(replying(kept), STARTED), { message: /a container uses it$/ });
});

test('drain: a move that fails is an error; a volume without users stays without one', async (t) => {
  const failed = volumeView({ Outcomes: [outcome('move', 'no room')] });
  await t.throwsAsync(followDrain(replying([failed]), [volumeView()]), {
    message: /^volume data is still on w1: no room/,
  });
  const unused = volumeView({ Users: [] });
  await t.notThrowsAsync(followDrain(replying([unused]), [unused]));
});

function task(ID: string, State: string, changes: Partial<WatchedTask> = {}): WatchedTask {
  const DesiredState = State === 'failed' ? 'shutdown' : 'running';
  const Status = { State, Timestamp: AT, ...(State !== 'running' && { Err: `cause of ${ID}` }) };
  return { ID, Slot: 1, NodeID: 'w2', DesiredState, Status, ...changes };
}

const watchSlot = (bound: number): StartWatch =>
  new StartWatch({
    nodeId: 'w2',
    replicas: 1,
    isBound: (slot) => slot === bound,
    startedIds: new Set(['known']),
  });

test('start: a task counts when it has run for a second on the node of the data', (t) => {
  const watch = watchSlot(1);
  const earlier = [task('a', 'failed'), task('b', 'running', { NodeID: 'w1' })];
  t.is(watch.next(earlier, 0).state, 'starting');
  t.is(watch.next(earlier, 2_000).state, 'starting');
  t.is(watch.next([...earlier, task('c', 'running')], 3_000).state, 'starting');
  t.is(watch.next([...earlier, task('c', 'running')], 4_000).state, 'running');
});

test('start: a task that fails, or finds no node in time, gives its cause', (t) => {
  const crashing = watchSlot(1);
  crashing.next([task('a', 'running')], 0);
  t.like(crashing.next([task('a', 'failed')], 500), { cause: 'its task has the state failed: cause of a' });
  const waiting = watchSlot(1);
  const pending = [task('a', 'pending', { NodeID: '' })];
  t.is(waiting.next(pending, 0).state, 'starting');
  t.like(waiting.next(pending, 31_000), { cause: 'its task has the state pending: cause of a' });
});

test('start: nothing is awaited if no replica uses the volume, or its task is known to run', (t) => {
  t.is(watchSlot(2).next([task('a', 'running')], 0).state, 'needless');
  t.is(watchSlot(1).next([task('known', 'running')], 0).state, 'needless');
  t.is(watchSlot(1).next([], 0).state, 'starting');
});

test('restore: chooses the newest backup of this cluster, or the one whose id starts as given', (t) => {
  const backup = (ID: string, Origin: BackupView['Origin']): BackupView => ({
    ID,
    At: AT,
    ClusterID: 'cluster',
    VolumeUID: 'uid',
    Generation: 1,
    Origin,
  });
  const backups = [
    backup('aa11', 'this volume'),
    backup('aa22', 'this volume'),
    backup('bb33', 'other cluster'),
  ];
  t.is(chooseBackup('data', backups).ID, 'aa22');
  t.is(chooseBackup('data', backups, 'b').ID, 'bb33');
  t.is(chooseBackup('data', backups, 'aa11ffff').ID, 'aa11');
  t.throws(() => chooseBackup('data', backups, 'aa'), { message: /several backups/ });
  t.throws(() => chooseBackup('data', backups, ''), { message: /no backup whose id/ });
  t.throws(() => chooseBackup('data', backups.slice(2)), { message: /of other clusters/ });
  t.throws(() => chooseBackup('data', []), { message: /has no backup in/ });
});
