import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { type E2eCluster, withCluster } from '#test/support/e2e/e2e-cluster.ts';
import { clusterSite, untilServed } from '#test/support/e2e/https/routes.ts';
import { LOADED_SERVICE, Load } from '#test/support/e2e/load/load.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';
import { waitFor } from '#test/support/wait-for.ts';

const HOST = 'web.localhost';
const PER_SECOND = 60;
/** A replica moves after its new node has been well for a minute. */
const MOVES_WITHIN_MS = 240_000;

const PROJECT = {
  services: {
    web: {
      ...LOADED_SERVICE,
      image: 'web:1',
      // A writable mount would make it a service with data, which stays.
      environment: { EXECUTIONS: '/dev/stdout' },
      healthcheck: {
        test: 'wget -q -O /dev/null http://127.0.0.1/',
        start_period: '60s',
        start_interval: '200ms',
      },
      deploy: {
        replicas: 2,
        labels: { 'shoal.http.host': HOST, 'shoal.http.port': '80' },
      },
    },
    staying: {
      image: 'web:1',
      deploy: { replicas: 2, labels: { 'shoal.placement.rebalance': 'off' } },
    },
  },
};

test('after a drain, one replica returns to the node, and no request fails or runs twice; with the label, none returns', async (t) => {
  t.timeout(10 * 60_000);
  await withCluster(t, { managers: 1, workers: 1 }, async (cluster) => {
    await deploy(t, cluster);
    const site = await clusterSite(cluster, HOST);
    await untilServed(cluster, site);
    await drainWorker(cluster);
    const [together, staying] = [await tasksOf(cluster, 'web'), await tasksOf(cluster, 'staying')];
    const order = {
      hosts: cluster.nodes.map(({ address }) => address),
      perSecond: PER_SECOND,
      hasSlowPosts: true,
    };
    await using ofRoute = new Load({ ...order, site });
    await using ofPorts = new Load(order);

    await cluster.docker('m1', 'node', 'update', '--availability', 'active', 'w1');
    const isApart = async (): Promise<boolean> => (await containersOfWeb(cluster)).join() === '1,1';
    await waitFor('each node runs one replica', isApart, MOVES_WITHIN_MS);
    await checkRequests(t, cluster, [ofRoute, ofPorts]);

    t.is((await tasksOf(cluster, 'web')).filter((task) => together.includes(task)).length, 1);
    t.deepEqual(await tasksOf(cluster, 'staying'), staying);
  });
});

async function deploy(t: ExecutionContext, cluster: E2eCluster): Promise<void> {
  await buildWebImage(cluster, 'm1', '1');
  const folder = join(cluster.folder, 'shop');
  mkdirSync(folder);
  writeFileSync(join(folder, 'compose.yaml'), JSON.stringify(PROJECT));
  const { code, out, err } = await cluster.tryShoal('m1', ['deploy', '--observe', '1s', 'shop'], {}, folder);
  t.is(code, 0, out + err);
}

async function drainWorker(cluster: E2eCluster): Promise<void> {
  await cluster.docker('m1', 'node', 'update', '--availability', 'drain', 'w1');
  await waitFor('w1 is empty', async () => (await cluster.lines('w1', 'ps', '-q')).length === 0);
  await waitFor('m1 runs all replicas', async () => (await cluster.lines('m1', 'ps', '-q')).length === 4);
}

/** Returns the id and node of each task that should run. */
async function tasksOf(cluster: E2eCluster, service: string): Promise<string[]> {
  const options = ['--filter=desired-state=running', '--format={{.ID}} {{.Node}}'];
  return (await cluster.lines('m1', 'service', 'ps', ...options, `shop_${service}`)).sort();
}

/** Returns the number of running containers on each node. */
function containersOfWeb(cluster: E2eCluster): Promise<number[]> {
  return Promise.all(
    cluster.nodes.map(
      async ({ name }) => (await cluster.lines(name, 'ps', '-q', '--filter=name=shop_web')).length,
    ),
  );
}

/** Stops the clients after further answers. The tasks have logged the id of each POST. */
async function checkRequests(
  t: ExecutionContext,
  cluster: E2eCluster,
  loads: readonly Load[],
): Promise<void> {
  const before = loads.map(({ answered }) => answered);
  await waitFor('further answers', () =>
    loads.every(({ answered }, at) => answered > (before[at] ?? 0) + 200),
  );
  for (const { answered, failures } of await Promise.all(loads.map((load) => load.stop()))) {
    t.log(answered);
    t.deepEqual(failures, []);
    t.true(Object.values(answered).every((count) => count > 0));
  }
  const lines = await cluster.lines('m1', 'service', 'logs', '--no-task-ids', 'shop_web');
  const ids = lines.map((line) => line.split(' ').at(-1));
  t.log(`${ids.length} POSTs ran`);
  t.deepEqual(new Set(lines.map((line) => /@(\w+)/.exec(line)?.[1])), new Set(['m1', 'w1']));
  t.is(new Set(ids).size, ids.length, 'no POST runs twice');
}
