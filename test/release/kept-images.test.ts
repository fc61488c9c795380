import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { busyboxContext } from '#test/support/busybox-image.ts';
import { type E2eCluster, withCluster } from '#test/support/e2e/e2e-cluster.ts';
import { waitFor } from '#test/support/wait-for.ts';

/** No registry listens at this name. */
const IMAGE = '127.0.0.1:1/kept:latest';
const NODES = ['m1', 'w1', 'w2'];

/** Builds a version on a node, and returns the id of the image. */
function build(cluster: E2eCluster, version: string, node = 'w2'): Promise<string> {
  const context = busyboxContext(join(cluster.folder, 'context'), `\nENV VERSION=${version}\n`);
  return cluster.docker(node, 'build', '-q', '-t', IMAGE, context);
}

async function nodesWith(cluster: E2eCluster, id: string, nodes = NODES): Promise<string> {
  const lists = await Promise.all(nodes.map((node) => cluster.get<{ Id: string }[]>(node, '/images/json')));
  return nodes.filter((_, at) => lists[at]?.some(({ Id }) => Id === id)).join(' ');
}

async function prune(cluster: E2eCluster, ...nodes: readonly string[]): Promise<void> {
  for (const node of nodes) await cluster.docker(node, 'system', 'prune', '--all', '--force');
}

test('kept images: two nodes keep what a service without tasks uses, until the use ends', async (t) => {
  await withCluster(t, { managers: 1, workers: 2 }, async (cluster) => {
    await cluster.shoal('m1', ['swarm', 'update', '--worker-images', 'warn']);
    const first = await build(cluster, 'a');
    await cluster.docker('m1', 'service', 'create', '-d', '--name', 'app', '--replicas', '0', IMAGE);
    await prune(cluster, 'w2');
    const second = await build(cluster, 'b');
    await cluster.docker('m1', 'service', 'update', '-d', '--image', IMAGE, 'app');
    for (const id of [first, second])
      await waitFor('the manager has a copy', async () => (await nodesWith(cluster, id)) === 'm1 w2');
    await prune(cluster, ...NODES);
    t.is(await nodesWith(cluster, first), 'm1 w2');
    t.regex((await cluster.try('w2', 'rmi', '-f', first)).err, /is kept for a rollback of service app/);

    await cluster.stop('m1');
    await cluster.kill('w2');
    await cluster.start('w2');
    await prune(cluster, 'w2');
    t.is(await nodesWith(cluster, first, ['w2']), 'w2', 'without managers, and after a restart');

    await cluster.start('m1');
    const stateOfW2 = (): Promise<string> => cluster.docker('w2', 'info', '-f', '{{.Swarm.LocalNodeState}}');
    await waitFor('w2 has its session again', async () => (await stateOfW2()) === 'active');
    await cluster.docker('w2', 'swarm', 'leave');
    await prune(cluster, 'w2');
    for (const id of [first, second])
      await waitFor('the copy is replaced', async () => (await nodesWith(cluster, id)) === 'm1 w1');

    await cluster.docker('m1', 'service', 'rm', 'app');
    await prune(cluster, 'm1', 'w1');
    t.deepEqual([await nodesWith(cluster, first), await nodesWith(cluster, second)], ['', '']);
  });
});

test('a deployment whose image a node cannot fetch names the node, and stops no task', async (t) => {
  await withCluster(t, { managers: 1, workers: 1 }, async (cluster) => {
    const file = join(cluster.folder, 'compose.yaml');
    const deploy = (image: string): Promise<string> => {
      const placement = { constraints: ['node.hostname==w1'] };
      const app = { image, command: 'sleep 600', stop_grace_period: '1ms', deploy: { placement } };
      writeFileSync(file, JSON.stringify({ services: { app } }));
      return cluster.shoal('m1', ['deploy', '--yes', '-f', file, 'shop']);
    };
    await build(cluster, 'a', 'm1');
    await deploy(IMAGE);
    const tasks = await cluster.lines('m1', 'service', 'ps', '-q', 'shop_app');

    const second = await build(cluster, 'b', 'm1');
    // The manager resolves the tag, but cannot send the image.
    rmSync(join(cluster.node('m1').dataRoot, 'image/blobs', second.replace(':', '/')));
    await t.throwsAsync(deploy(IMAGE), {
      message: /node w1 cannot fetch image 127\.0\.0\.1:1\/kept:latest@/,
    });
    t.deepEqual(await cluster.lines('m1', 'service', 'ps', '-q', 'shop_app'), tasks);
    await cluster.docker('m1', 'stack', 'rm', 'shop');
  });
});
