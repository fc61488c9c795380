import test from 'ava';
import { readVolumes } from '#deploy/cli/progress/volume-status.ts';
import { followDrain } from '#deploy/cli/volume/drain.ts';
import { followOperation, followRemoval } from '#deploy/cli/volume/follow.ts';
import { ApiError } from '#proto/api/client.ts';
import type { OperationView } from '#proto/api/volumes.ts';
import { AT, outcome, replying, volumeView } from './support.ts';

const STARTED = { Volume: 'data', OperationID: 7, Together: [] };
const MOVE: OperationView = {
  ID: 1,
  Kind: 'move',
  Step: 'copy',
  Node: 'w2',
  Reason: 'node w3 is drained',
  StartedAt: AT,
  StepStartedAt: AT,
  CopiedBytes: 0,
  TotalBytes: 0,
};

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

test('drain: a move that fails is an error, unless no service uses the volume', async (t) => {
  const failed = volumeView({ Outcomes: [outcome('move', 'no room')] });
  await t.throwsAsync(followDrain(replying([failed]), [volumeView()]), {
    message: /^volume data is still on w1: no room/,
  });
  const unused = volumeView({ Users: [] });
  await t.notThrowsAsync(followDrain(replying([{ ...failed, Users: [] }]), [unused]));
});

test('drain: waits for a volume that is queued behind a long move from another node, also an unused one', async (t) => {
  const other = volumeView({ Name: 'other', NodeID: 'id-w3', Operation: MOVE });
  const drains = [volumeView(), volumeView({ Users: [] })].map(async (before) => {
    const queued = Array(30).fill([other, { ...before, CannotMove: 'other volumes move first' }]);
    const client = replying(...queued, [volumeView({ Node: 'w2', NodeID: 'id-w2', Users: [] })], []);
    await followDrain(client, [before]);
    t.deepEqual(await readVolumes(client), [], 'the drain has read all replies up to the move');
  });
  await Promise.all(drains);
});
