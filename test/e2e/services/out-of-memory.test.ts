import test from 'ava';
import type { StatusView } from '#proto/api/observing.ts';
import { withSharedPair } from '#test/support/e2e/shared-cluster.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';
import { waitFor } from '#test/support/wait-for.ts';

test.serial(
  'out of memory: the status names a task that has lost a child process and keeps running',
  async (t) => {
    await withSharedPair(t, async (cluster) => {
      const image = await buildWebImage(cluster, 'm1', '1');
      const opts = ['--name', 'leaky', '--limit-memory', '16M', '--stop-signal', 'KILL'];
      const script = 'tail /dev/zero; sleep 1000';
      await cluster.docker('m1', 'service', 'create', '-d', '-q', ...opts, image, 'sh', '-c', script);
      const problem = await waitFor('the kill is a problem', async () => {
        const { Problems } = await cluster.get<StatusView>('m1', '/shoal/status');
        return Problems.find(({ Kind }) => Kind === 'out-of-memory');
      });
      t.is(problem.Summary, 'service leaky ran out of memory: it reached its own limit of 16MiB of memory');
      t.regex(problem.Cause, /^the kernel killed a process of task leaky\.1 on (m1|w1) /);
    });
  },
);
