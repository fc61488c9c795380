import test from 'ava';
import { type E2eCluster, withCluster } from '#test/support/e2e/e2e-cluster.ts';
import { inNode, push, REGISTRY, setPassword, startRegistries } from '#test/support/e2e/node-registries.ts';
import { waitFor } from '#test/support/wait-for.ts';

async function hasImage(cluster: E2eCluster, node: string): Promise<boolean> {
  return (await cluster.lines(node, 'images', '-aq')).length > 0;
}

async function runsOn(cluster: E2eCluster, node: string, name: string): Promise<boolean> {
  return (await cluster.lines(node, 'ps', '-q', '-f', `name=${name}`)).length > 0;
}

test('an expired login: the service moves all the same, and status names a pull that is refused', async (t) => {
  await withCluster(t, { managers: 1, workers: 2 }, async (cluster) => {
    const login = (password: string): Promise<string> =>
      cluster.docker('m1', 'login', '-u', 'ci', '-p', password, REGISTRY);
    const create = (name: string, tag: string, ...more: readonly string[]): Promise<string> =>
      cluster.docker(
        'm1',
        'service',
        'create',
        '-d',
        '--with-registry-auth',
        '--stop-signal=KILL',
        '--restart-delay=1s',
        `--name=${name}`,
        ...more,
        `${REGISTRY}/app:${tag}`,
        '/busybox',
        'sleep',
        '600',
      );
    setPassword(cluster, 'first');
    await using _ = await startRegistries(
      cluster,
      cluster.nodes.map(({ name }) => inNode(cluster, name)),
    );
    for (const tag of ['1', '2']) await push(cluster, tag);
    await login('first');
    await create('kept', '1', '--replicas=0', '--constraint=node.hostname==w2');
    await waitFor('two nodes keep the image', async () => {
      const found = await Promise.all(cluster.nodes.map(({ name }) => hasImage(cluster, name)));
      return found.filter(Boolean).length === 2;
    });

    setPassword(cluster, 'second');
    for (const { name } of cluster.nodes) await cluster.docker(name, 'system', 'prune', '-af');
    await cluster.docker('m1', 'service', 'scale', '-d', 'kept=1');
    await waitFor('the task runs without the registry', () => runsOn(cluster, 'w2', 'kept'));

    await create('refused', '2', '--constraint=node.hostname==w1');
    const status = async (): Promise<string> => (await cluster.tryShoal('m1', ['status'])).out;
    await waitFor('status names the login', async () => /refuses the stored login/.test(await status()));
    t.regex(
      await status(),
      /docker login 127\.0\.0\.1:5077 && docker service update --with-registry-auth refused/,
    );
    await login('second');
    await cluster.docker('m1', 'service', 'update', '-d', '--with-registry-auth', 'refused');
    await waitFor('the remedy starts the task', () => runsOn(cluster, 'w1', 'refused'));
    await cluster.docker('m1', 'service', 'rm', 'kept', 'refused');
  });
});
