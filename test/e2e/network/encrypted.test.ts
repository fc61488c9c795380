import test, { type ExecutionContext } from 'ava';
import type { E2eCluster } from '#test/support/e2e/e2e-cluster.ts';
import { createWeb } from '#test/support/e2e/e2e-tasks.ts';
import { withSharedPair } from '#test/support/e2e/shared-cluster.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';
import { Capture } from '#test/support/net/capture.ts';
import { waitFor } from '#test/support/wait-for.ts';

const TEXT = 'planted-text';

test.serial(
  'encrypted network: services and containers reach each other, and nothing is readable between the nodes',
  async (t) => {
    await withSharedPair(t, async (cluster) => {
      await buildWebImage(cluster, 'm1', '1');
      const create = ['network', 'create', '-d', 'overlay', '--attachable'];
      await cluster.docker('m1', ...create, '--opt', 'encrypted', 'secure');
      await createWeb(cluster, 2, ['--network', 'secure', '--replicas-max-per-node', '1']);
      const serve = `echo ${TEXT} > index.html; exec httpd -f -p 80 -h /www`;
      await cluster.docker(
        'm1',
        'run',
        '-d',
        '--name',
        'one',
        '--network',
        'secure',
        'web:1',
        'sh',
        '-c',
        serve,
      );
      await isReadableNowhere(t, cluster);
      const [network] = JSON.parse(await cluster.docker('m1', 'network', 'inspect', 'secure'));
      t.is(network.Options.encrypted, '');
      t.notRegex(JSON.stringify(network), /userspace|secret/);
      t.is(await cluster.shoal('m1', ['network', 'rotate-keys', 'secure']), network.Id);
    });
  },
);

async function isReadableNowhere(t: ExecutionContext, cluster: E2eCluster): Promise<void> {
  const [task = ''] = await cluster.lines('w1', 'ps', '-q', '--filter', 'name=web');
  using capture = new Capture(`/run/netns/${cluster.namespace('m1')}`);
  const answer = await waitFor('the container answers the task on the other node', () =>
    cluster.docker('w1', 'exec', task, 'timeout', '5', 'wget', '-qO-', 'http://one/'),
  );
  t.is(answer, TEXT);
  const { bytes, withText } = capture.take(TEXT);
  t.true(bytes > TEXT.length, 'the capture works');
  t.is(withText, 0);
}
