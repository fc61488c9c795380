import test, { type ExecutionContext } from 'ava';
import { ImageFetches } from '#manager/deployments/images/fetches.ts';
import { countedUsage } from '#manager/leader/usage-counters.ts';
import type { ImageFetch } from '#manager/orchestrator/controller.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { nullLog } from '#proto/base/log.ts';
import { seededRandom } from '#proto/base/random.ts';
import type { FetchImageRequest } from '#proto/gen/shoal.ts';
import { openTestStoreWith } from '#test/support/local-log.ts';
import { nodeState } from '#test/support/store-changes.ts';
import { settlePromises } from '#test/support/virtual-clock.ts';
import { deploymentOf, dialerOf, putNode, specOf } from './image-nodes.ts';

const container = { image: 'web:2', registryAuth: { username: 'me' } };
const deployment = deploymentOf([specOf('shop_web', '', { mode: { kind: 'global' }, task: { container } })]);
const FETCHED = { error: '', maySucceedLater: false };

/** Begins to fetch on the nodes `a` and `b`. Node `a` succeeds at once; `b` answers with `ofB`. */
async function fetch(t: ExecutionContext, ofB: () => Promise<object>) {
  const opened = await openTestStoreWith([putNode('a'), putNode('b'), { kind: 'putDeployment', deployment }]);
  const { store, clock } = opened;
  const calls: string[] = [];
  const dialer = dialerOf('fetch', (node, { image, auth }: FetchImageRequest) => {
    calls.push(`${node} ${image} ${auth?.username}`);
    return node === 'a' ? Promise.resolve(FETCHED) : ofB();
  });
  const usage = await countedUsage(store.view());
  const fetches = new ImageFetches({
    store,
    clock,
    dialer,
    usage: () => usage,
    random: seededRandom(1),
    log: nullLog,
  });
  let wakes = 0;
  const unsubscribe = fetches.subscribe(() => wakes++);
  t.teardown(async () => {
    unsubscribe();
    await opened[Symbol.asyncDispose]();
  });
  const state = (): ImageFetch | undefined => fetches.observations().imageFetches.get(deployment.id);
  state();
  await settlePromises();
  return { store, clock, calls, state, wakes: () => wakes };
}

function never(): Promise<never> {
  return new Promise(() => undefined);
}

function failed(cause: string): ImageFetch {
  return { state: 'failed', service: 'shop_web', message: `node b cannot fetch image web:2: ${cause}` };
}

test('nodes fetch with the credentials of the spec, and the last answer wakes the leader at once', async (t) => {
  const { calls, state, wakes } = await fetch(t, async () => FETCHED);
  t.deepEqual([state(), wakes(), calls], [{ state: 'done' }, 1, ['a web:2 me', 'b web:2 me']]);
});

test('a failure names the node and the cause, without control characters', async (t) => {
  const { state, wakes } = await fetch(t, async () => ({ error: 'pull access\n\u001bdenied' }));
  t.deepEqual([state(), wakes()], [failed('pull access denied'), 1]);
});

test('a failure that may pass is tried three times', async (t) => {
  const { state, clock, calls } = await fetch(t, async () => ({ error: 'busy', maySucceedLater: true }));
  t.is(state()?.state, 'pending');
  await clock.advance(10_000);
  t.deepEqual([state(), calls.length], [failed('busy'), 4]);
});

test('a node that cannot be reached holds nothing up', async (t) => {
  const { state } = await fetch(t, () => Promise.reject(new ShoalError('UNAVAILABLE', 'refused')));
  t.deepEqual(state(), { state: 'done' });
});

test('a node that goes down during its fetch holds nothing up', async (t) => {
  const { state, store, wakes } = await fetch(t, never);
  t.deepEqual(state(), {
    state: 'pending',
    waitingFor: [{ service: 'shop_web', image: 'web:2', node: 'b' }],
  });
  await store.update({ changes: [nodeState('b', 'down')] });
  await settlePromises();
  t.deepEqual([state(), wakes()], [{ state: 'done' }, 1]);
});

test('a fetch that does not end fails at the time limit', async (t) => {
  const { state, clock } = await fetch(t, never);
  await clock.advance(30 * 60_000);
  t.deepEqual(state(), failed('it has not arrived in 30 minutes'));
});

test('a deployment that leaves the stage ends its fetches', async (t) => {
  const { state, store, clock, calls } = await fetch(t, async () => ({
    error: 'busy',
    maySucceedLater: true,
  }));
  const status = { ...deployment.status, result: 'aborted' } as const;
  await store.update({ changes: [{ kind: 'setDeploymentStatus', deploymentId: deployment.id, status }] });
  t.is(state(), undefined);
  await clock.advance(10_000);
  t.is(calls.length, 2);
});
