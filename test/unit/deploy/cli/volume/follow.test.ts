import test from 'ava';
import { followOperation, followRemoval } from '#deploy/cli/volume/follow.ts';
import { ApiError } from '#proto/api/client.ts';
import { outcome, replying, volumeView } from './support.ts';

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
