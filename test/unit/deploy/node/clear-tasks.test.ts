import test from 'ava';
import { clearTasks } from '#deploy/node/swarm/agent.ts';
import { nullLog } from '#proto/base/log.ts';

test('leaving: a container that can’t be removed or disconnected does not keep the node in the swarm', async (t) => {
  const records = new Map([['t1', { task: { id: 't1' } }]]);
  const tasks = { all: () => [...records.values()], delete: (id: string) => records.delete(id) };
  const applied: unknown[] = [];
  const kept = new Set(['sha256:1']);
  let hasEvents = true;
  const machine = {
    images: { kept: { releaseAll: async () => kept.clear() } },
    ingress: { folder: '/nonexistent', group: '' },
    leaseKeeper: { instance: '', execRoot: '/nonexistent', dataRoot: '/nonexistent' },
    engine: {
      modules: {
        state: { tasks, facts: new Map() },
        keptEvents: { forgetCluster: () => (hasEvents = false) },
      },
      membership: { leaveCluster: () => Promise.reject(new Error('it did not leave')) },
    },
    network: { applyCluster: async (state: unknown) => void applied.push(state) },
  };
  const executor = { sweep: () => Promise.reject(new Error('it did not end')) };
  await clearTasks(executor, { machine: machine as never, log: nullLog }, new AbortController().signal);
  t.is(records.size, 0, 'no task is remembered');
  t.false(hasEvents);
  t.is(kept.size, 0, 'no image is kept for its services');
  t.deepEqual(applied, [undefined], 'nothing is left of its networks');
});
