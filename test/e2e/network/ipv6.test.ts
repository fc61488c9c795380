import { execFileSync } from 'node:child_process';
import type { ExecutionContext } from 'ava';
import type { E2eCluster } from '#test/support/e2e/e2e-cluster.ts';
import { createWeb } from '#test/support/e2e/e2e-tasks.ts';
import { withSharedPair } from '#test/support/e2e/shared-cluster.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';
import { releaseTest } from '#test/support/suite.ts';
import { waitFor } from '#test/support/wait-for.ts';

const NODES = { m1: 'fd00:90::1', w1: 'fd00:90::2' } as const;

releaseTest(
  'IPv6: services and containers reach each other, and nodes publish ports at their addresses',
  async (t) => {
    await withSharedPair(t, async (cluster) => {
      using added = new DisposableStack();
      for (const [name, address] of Object.entries(NODES)) {
        inNode(cluster, name, 'ip', 'addr', 'add', `${address}/64`, 'dev', 'eth0', 'nodad');
        added.defer(() => void inNode(cluster, name, 'ip', 'addr', 'del', `${address}/64`, 'dev', 'eth0'));
      }
      await buildWebImage(cluster, 'm1', '1');
      const create = [
        'network',
        'create',
        '-d',
        'overlay',
        '--attachable',
        '--ipv6',
        '--subnet',
        'fd00:6::/64',
      ];
      await cluster.docker('m1', ...create, 'six');
      await createWeb(cluster, 2, ['--network', 'six', '--replicas-max-per-node', '1']);
      await reachesService(t, cluster);
      await isPublished(t, cluster);
    });
  },
);

async function reachesService(t: ExecutionContext, cluster: E2eCluster): Promise<void> {
  const run = [
    'run',
    '-d',
    '--name',
    'client',
    '--network',
    'six',
    '--ip6',
    'fd00:6::50',
    'web:1',
    'sleep',
    '600',
  ];
  await cluster.docker('w1', ...run);
  const [container] = JSON.parse(await cluster.docker('w1', 'inspect', 'client'));
  t.is(container.NetworkSettings.Networks.six.GlobalIPv6Address, 'fd00:6::50');
  const [web] = JSON.parse(await cluster.docker('m1', 'service', 'inspect', 'web'));
  const addresses = (web.Endpoint.VirtualIPs as { Addr: string }[]).map(({ Addr }) => Addr);
  const virtual = addresses.find((address) => address.startsWith('fd00:6::'))?.split('/')[0];
  const lookUp = await cluster.docker('w1', 'exec', 'client', 'nslookup', '-type=AAAA', 'web');
  t.true(lookUp.includes(`${virtual}`), lookUp);
  const answer = await waitFor('the service answers', () =>
    cluster.docker('w1', 'exec', 'client', 'timeout', '5', 'wget', '-qO-', `http://[${virtual}]/`),
  );
  t.is(answer, 'version 1');
}

/** The first node asks itself and the other one. */
async function isPublished(t: ExecutionContext, cluster: E2eCluster): Promise<void> {
  await cluster.docker('m1', 'service', 'update', '--publish-add', '8088:80', '-d', 'web');
  for (const address of ['::1', ...Object.values(NODES)]) {
    const script = `fetch('http://[${address}]:8088/').then((it) => it.text()).then(console.log)`;
    const answer = await waitFor(`${address} answers`, async () =>
      inNode(cluster, 'm1', process.execPath, '-e', script),
    );
    t.is(answer.trim(), 'version 1');
  }
}

/** Runs a program in the network namespace of a node. */
function inNode(cluster: E2eCluster, node: string, ...argv: readonly string[]): string {
  const all = ['netns', 'exec', cluster.namespace(node), ...argv];
  return execFileSync('ip', all, { encoding: 'utf8', stdio: 'pipe' });
}
