import test from 'ava';
import { followDrain } from '#deploy/cli/drain.ts';
import type { DrainView, RemainderView } from '#proto/api/fleet.ts';
import { replying } from './volume/support.ts';

const W1 = { id: 'id-w1', name: 'w1', volumes: [] };
const NO_TASKS: readonly unknown[] = [];
const MOVING: RemainderView = { Kind: 'volume', Name: 'files', Reason: 'it moves', Blocked: false };
const STUCK: RemainderView = { Kind: 'task', Name: 'web', Reason: 'web has nowhere to go', Blocked: true };

function draining(...Remainders: RemainderView[]): DrainView {
  return { State: 'draining', Remainders };
}

test('drain: fails with what cannot leave, once nothing else is on its way', async (t) => {
  const client = replying(NO_TASKS, draining(MOVING, { ...STUCK, Reason: 'early' }), draining(STUCK));
  await t.throwsAsync(followDrain(client, W1), { message: /running:\n- web has nowhere to go\nThe node/ });
});

test('drain: succeeds when the node is drained, or has only what may stay', async (t) => {
  const drained: DrainView = { State: 'drained', Remainders: [] };
  await t.notThrowsAsync(followDrain(replying(NO_TASKS, draining(MOVING, STUCK), drained), W1));
  await t.notThrowsAsync(followDrain(replying(NO_TASKS, draining(STUCK)), { ...W1, mayStay: () => true }));
});

test('drain: fails if the node is activated meanwhile', async (t) => {
  const client = replying(NO_TASKS, draining(MOVING), { Remainders: [] });
  await t.throwsAsync(followDrain(client, W1), { message: /^w1 was activated or paused/ });
});
