import test from 'ava';
import { suspend } from '#agent/core/containers/suspension.ts';

function world(status: 'running' | 'paused') {
  const calls: string[] = [];
  const group = {
    freeze: async () => calls.push('freeze') > 0,
    thaw: () => void calls.push('thaw'),
  };
  return {
    calls,
    group,
    container: { suspensions: 0, timesSuspended: 0, run: { status } as never, setRun: () => undefined },
  };
}

test('suspend: the processes continue when the last of several operations ends', async (t) => {
  const { calls, group, container } = world('running');
  const first = await suspend(container, group);
  const second = await suspend(container, group);
  first[Symbol.dispose]();
  t.deepEqual(calls, ['freeze', 'freeze']);
  second[Symbol.dispose]();
  t.deepEqual(calls, ['freeze', 'freeze', 'thaw']);
});

test('suspend: a paused container stays paused', async (t) => {
  const { calls, group, container } = world('paused');
  (await suspend(container, group))[Symbol.dispose]();
  t.deepEqual(calls, ['freeze']);
});

test('suspend: the processes continue if they cannot be suspended in time', async (t) => {
  const { calls, group, container } = world('running');
  const freeze = () => Promise.reject(new Error('its processes will not freeze'));
  await t.throwsAsync(suspend(container, { ...group, freeze }));
  t.deepEqual(calls, ['thaw']);
  t.is(container.suspensions, 0);
});
