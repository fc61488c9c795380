import test from 'ava';
import { LIMITS } from '#proto/base/limits.ts';
import { TaskState } from '#proto/types/states.ts';
import { lead, quiet, service, tasks, WEB, web } from './leading.ts';
import { nodeRow } from './rows.ts';

test('leader loop: when a spec changes before the plan is committed, the loop discards the plan and plans again', async (t) => {
  let others = 1;
  const led = await lead({}, [web(5)], async ({ store }) => {
    if (others-- > 0) await store.update({ changes: [web(1)] });
  });
  t.is(tasks(led).length, 1);
  t.is(led.opened.store.view().services.get(WEB)?.tasksMade, 1);
  await led.stop();
});

test('leader loop: when a service is scaled up again before the plan that stops its tasks is committed, the loop stops none', async (t) => {
  let others = 0;
  const led = await lead({}, [web(5)], async ({ store }) => {
    if (others-- > 0) await store.update({ changes: [web(5)] });
  });
  others = 1;
  await led.opened.store.update({ changes: [web(0)] });
  await quiet();
  t.true(others < 1, 'a plan to stop them was made');
  t.is(tasks(led).filter(({ desired }) => desired === TaskState.Running).length, 5);
  t.is(led.opened.store.view().services.get(WEB)?.tasksMade, 5, 'no task had to be replaced');
  await led.stop();
});

test('leader loop: when the plan conflicts in one service, the loop plans the other services again too', async (t) => {
  let others = 0;
  const led = await lead({}, [web(1), service('db', 1)], async ({ store }) => {
    if (others-- > 0) await store.update({ changes: [web(3)] });
  });
  others = 1;
  await led.opened.store.update({ changes: [web(2), service('db', 2)] });
  await quiet();
  t.is(tasks(led).length, 3);
  t.is(led.opened.store.view().tasks.size, 5);
  await led.stop();
});

test('leader loop: when a write is lost with the leadership, the loop plans the same changes again', async (t) => {
  let losses = 2;
  const led = await lead({}, [web(4)], async ({ log }) => {
    if (losses-- > 0) log.loseLeadership();
  });
  t.is(tasks(led).length, 0);
  led.opened.log.lead();
  await led.opened.clock.advance(5_000);
  await quiet();
  led.opened.log.lead();
  await led.opened.clock.advance(20_000);
  t.is(tasks(led).length, 4);
  t.is(led.opened.store.view().services.get(WEB)?.tasksMade, 4);
  await led.stop();
});

test('leader loop: when a write is committed only after its time limit, it is not planned a second time', async (t) => {
  let slow = 1;
  const led = await lead({}, [web(4)], async ({ log }) => {
    if (slow-- > 0) log.hold();
  });
  await led.opened.clock.advance(LIMITS.requestTimeoutMs + 1_000);
  t.is(tasks(led).length, 0);
  await led.opened.log.release();
  await led.opened.clock.advance(20_000);
  t.is(tasks(led).length, 4);
  await led.stop();
});

test('leader loop: when a node reports a folder before the plan that gives the volume another node is committed, the folder wins', async (t) => {
  const b = nodeRow('b');
  const mounts = [{ type: 'volume', source: 'data', target: '/data' }] as const;
  const spec = {
    name: 'web',
    task: { container: { image: 'web:1', mounts } },
    mode: { kind: 'replicated', replicas: 1 },
  } as const;
  const volume = { id: 'data', users: [], outcomes: [], copies: [{ nodeId: b.id, folder: {}, asides: [] }] };
  let others = 1;
  const changes = [
    { kind: 'putNode', node: b },
    { kind: 'putService', service: { id: WEB, spec } },
  ] as const;
  const led = await lead({}, changes, async ({ store }) => {
    if (others-- > 0) await store.update({ changes: [{ kind: 'putVolume', volume }] });
  });
  t.like(led.opened.store.view().volumes.get('data'), { data: { state: 'found', nodeId: b.id } });
  t.deepEqual(
    tasks(led).map(({ nodeId }) => nodeId),
    [b.id],
  );
  await led.stop();
});
