import { join } from 'node:path';
import test from 'ava';
import { type E2eCluster, withCluster } from '#test/support/e2e/e2e-cluster.ts';
import { createWeb, runningContainers, runningTasks } from '#test/support/e2e/e2e-tasks.ts';
import { fastWeb } from '#test/support/e2e/fast-web.ts';
import { Traffic } from '#test/support/e2e/traffic.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';
import { waitFor } from '#test/support/wait-for.ts';

/** `SHOAL_OLD_RELEASE` is the folder of an installed checkout of the previous release. Without it, a stand-in is used. */
const FOLDER = process.env['SHOAL_OLD_RELEASE'];
const OLD =
  FOLDER === undefined
    ? join(import.meta.dirname, '../support/e2e/old-shoald')
    : join(FOLDER, 'deploy/bin/shoald');
const REPLICAS = 3;
const ANSWERED_MIN = 100_000;
/** Clients of each node. */
const CLIENTS = 3;

test('upgrade: no request fails and no container restarts while nodes change to a new release one by one, and one of them back', async (t) => {
  t.timeout(15 * 60_000);
  await withCluster(t, { managers: 3, workers: 1, program: OLD }, async (cluster) => {
    await buildWebImage(cluster, 'm1', '1');
    await createWeb(cluster, REPLICAS, ['-p', '8080:80', '--update-monitor', '100ms', ...fastWeb(cluster)]);
    const addresses = cluster.nodes.map(({ address }) => address);
    await using traffic = new Traffic(addresses, 8080, CLIENTS);
    const leader = await cluster.leader('m1');
    const [first, second] = ['m1', 'm2', 'm3'].filter((name) => name !== leader) as [string, string];
    const replace = async (name: string, program?: string): Promise<void> => {
      const before = await runningContainers(cluster, name);
      await cluster.stop(name);
      await cluster.start(name, program);
      t.deepEqual(await runningContainers(cluster, name), before, `containers of ${name}`);
      await updateWeb(cluster, name.startsWith('m') ? name : 'm1');
      t.log(`restart of ${name}: ${traffic.answered} requests answered, ${traffic.failures.length} failed`);
    };
    await replace(first);
    await replace(first, OLD);
    await replace(first);
    // The stand-in is a release without configs.
    if (FOLDER === undefined) {
      const refused = await cluster.try(first, 'config', 'create', 'greeting', '/etc/hostname');
      t.regex(refused.err, /cannot read secrets or configs: upgrade to Shoal/);
    }
    for (const name of [second, leader, 'w1']) await replace(name);
    await waitFor('the new managers accept a config', async () => {
      return (await cluster.try(first, 'config', 'create', 'greeting', '/etc/hostname')).code === 0;
    });
    await waitFor('enough requests are answered', () => {
      return traffic.answered >= ANSWERED_MIN || traffic.failures.length > 0;
    });
    await traffic.stop();
    t.log(`${traffic.answered} requests answered`);
    t.deepEqual(traffic.failures, []);
  });
});

/** Checks that all nodes return, and that an update of the service works. */
async function updateWeb(cluster: E2eCluster, by: string): Promise<void> {
  await waitFor('all nodes are ready', () => cluster.allReady(by));
  await cluster.docker(by, 'service', 'update', '-d', '-q', '--force', 'web');
  await waitFor('the update of the service is complete', async () => {
    const { UpdateStatus } = await cluster.get<{ UpdateStatus?: { State: string } }>(by, '/services/web');
    if (UpdateStatus?.State !== 'completed') return false;
    return (await runningTasks(cluster, by, 'web')).length === REPLICAS;
  });
}
