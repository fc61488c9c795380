import test from 'ava';
import { ContainerExecutor } from '#agent/exec/container/container-executor.ts';
import type { TaskKey } from '#agent/exec/executor.ts';
import { TASK_LABEL } from '#proto/types/specs.ts';

const FOREVER = new AbortController().signal;

test('sweep: removes containers of unknown tasks, also after one of them cannot be removed', async (t) => {
  const removed: string[] = [];
  const tasks = Array.from({ length: 40 }, (_, i) => `t${i}`);
  const containers = {
    withLabel: () => tasks.map((task) => ({ id: `container of ${task}`, labels: { [TASK_LABEL]: task } })),
    remove: async (id: string) => {
      if (id === 'container of t3') throw new Error('it did not end');
      removed.push(id);
    },
  };
  const executor = new ContainerExecutor({
    containers,
    instances: { removeUnused: () => Promise.resolve() },
  } as never);
  const swept = executor.sweep(new Set(['t0', 't39'] as TaskKey[]), FOREVER);
  await t.throwsAsync(swept, { message: 'it did not end' });
  const expected = tasks.filter((task) => !['t0', 't3', 't39'].includes(task));
  t.deepEqual(
    removed,
    expected.map((task) => `container of ${task}`),
  );
});
