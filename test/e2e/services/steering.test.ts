import type { Site } from '#deploy/demo/site.ts';
import { type E2eCluster, withCluster } from '#test/support/e2e/e2e-cluster.ts';
import { createWeb, runningTasks } from '#test/support/e2e/e2e-tasks.ts';
import { EchoSocket } from '#test/support/e2e/https/echo-socket.ts';
import { clusterSite, untilServed } from '#test/support/e2e/https/routes.ts';
import { ask, trusting, visit } from '#test/support/e2e/https/site.ts';
import { loadedServer } from '#test/support/e2e/load/load.ts';
import { withSharedNode } from '#test/support/e2e/shared-cluster.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';
import { releaseTest } from '#test/support/suite.ts';
import { waitFor } from '#test/support/wait-for.ts';

interface Inspected {
  readonly Asleep?: true;
  readonly UpdateStatus?: { readonly State: string; readonly Message: string };
}

const TIMEOUT_MS = 10 * 60_000;
/** With the pause of `waitFor`, about 20 requests a second. */
const REQUESTS_PER_POLL = 3;

function labels(...pairs: readonly string[]): string[] {
  return pairs.map((pair) => `--label=shoal.${pair}`);
}

function inspect(cluster: E2eCluster, name: string): Promise<Inspected> {
  return cluster.get('m1', `/services/${name}`);
}

async function served(cluster: E2eCluster, name: string): Promise<Site> {
  const site = await clusterSite(cluster, `${name}.localhost`);
  await untilServed(cluster, site);
  return site;
}

/** Creates the service `api` with one task of the load tests' server. */
async function createApi(cluster: E2eCluster, ...more: readonly string[]): Promise<Site> {
  const options = ['--name=api', ...labels('http.host=api.localhost', ...more)];
  await cluster.docker('m1', 'service', 'create', '-d', ...options, ...loadedServer());
  return served(cluster, 'api');
}

function untilAsleep(cluster: E2eCluster, name: string): Promise<true> {
  return waitFor(`${name} sleeps`, async () => (await inspect(cluster, name)).Asleep);
}

releaseTest(
  'requests: a canary that fails every third goes back, and the first one wakes an idle service',
  async (t) => {
    t.timeout(TIMEOUT_MS);
    await withSharedNode(t, async (cluster) => {
      const { address } = cluster.node('m1');
      await buildWebImage(cluster, 'm1', '1');
      await createWeb(cluster, 1, labels('http.host=web.localhost'));
      const web = await served(cluster, 'web');
      await cluster.docker('m1', 'service', 'update', '-d', '--label-add=shoal.autoscale.idle=1s', 'web');
      const { host, root } = await createApi(cluster, 'update.canary=1', 'update.canary.weight=10%');
      const old = await runningTasks(cluster, 'm1', 'api');

      await cluster.docker('m1', 'service', 'update', '-d', '--env-add=FAIL_EVERY=3', 'api');
      const agent = trusting(root, { keepAlive: true });
      t.teardown(() => agent.destroy());
      const message = await waitFor('the update goes back', async () => {
        for (let sent = 0; sent < REQUESTS_PER_POLL; sent++) await ask({ address, host, agent });
        const { UpdateStatus } = await inspect(cluster, 'api');
        return UpdateStatus?.State.startsWith('rollback') && UpdateStatus.Message;
      });
      t.regex(
        message,
        /the canaries responded to \d+ of \d+ requests .* 5xx status, the other tasks 0 of \d+ requests/,
      );
      t.deepEqual(await runningTasks(cluster, 'm1', 'api'), old, 'the old task has never stopped');

      await untilAsleep(cluster, 'web');
      t.regex(await cluster.shoal('m1', ['service', 'ls']), /web +replicated +0\/0 \(asleep\)/);
      t.is((await visit(address, web)).body, 'version 1\n');
    });
  },
);

releaseTest(
  'scale to zero: a WebSocket on another node keeps a service awake, and a request wakes it while it stops',
  async (t) => {
    t.timeout(TIMEOUT_MS);
    await withCluster(t, { managers: 1, workers: 1 }, async (cluster) => {
      const { address } = cluster.node('w1');
      await buildWebImage(cluster, 'm1', '1');
      const api = await createApi(cluster);
      {
        using socket = new EchoSocket(address, api.host, trusting(api.root));
        await socket.echo('first');
        await cluster.docker('m1', 'service', 'update', '-d', '--label-add=shoal.autoscale.idle=1s', 'api');
        // This service needs longer to fall asleep, and ignores its stop signal.
        const stubborn = ['--stop-signal=SIGCONT', '--stop-grace-period=10m'];
        await createWeb(cluster, 1, [
          ...stubborn,
          ...labels('http.host=web.localhost', 'autoscale.idle=10s'),
        ]);
        await untilAsleep(cluster, 'web');
        t.is((await inspect(cluster, 'api')).Asleep, undefined);
        await socket.echo('second');
      }
      await untilAsleep(cluster, 'api');
      t.is((await visit(address, { ...api, host: 'web.localhost' })).body, 'version 1\n');
    });
  },
);

releaseTest(
  'one replica: no request fails while its task is replaced, and while its volume moves',
  async (t) => {
    t.timeout(TIMEOUT_MS);
    await withCluster(t, { managers: 1, workers: 1 }, async (cluster) => {
      await buildWebImage(cluster, 'm1', '1');
      await createWeb(cluster, 1, ['--mount=source=data,target=/data', ...labels('http.host=web.localhost')]);
      const site = await served(cluster, 'web');
      const visitsDuring = async (change: () => Promise<unknown>): Promise<void> => {
        const before = await runningTasks(cluster, 'm1', 'web');
        const progress = { isDone: false };
        const visits = cluster.nodes.map(async ({ address }) => {
          while (!progress.isDone) await visit(address, site);
        });
        await Promise.all([change().finally(() => (progress.isDone = true)), ...visits]);
        t.notDeepEqual(await runningTasks(cluster, 'm1', 'web'), before);
      };
      await visitsDuring(() => cluster.docker('m1', 'service', 'update', '-q', '--force', 'web'));
      const [from] = await cluster.lines('m1', 'service', 'ps', '--format={{.Node}}', 'web');
      await visitsDuring(() => cluster.shoal('m1', ['volume', 'move', 'data', from === 'm1' ? 'w1' : 'm1']));
    });
  },
);

releaseTest('one replica: an open WebSocket does not make an update wait for the drain time', async (t) => {
  t.timeout(TIMEOUT_MS);
  await withSharedNode(t, async (cluster) => {
    const { address } = cluster.node('m1');
    await buildWebImage(cluster, 'm1', '1');
    const api = await createApi(cluster, 'network.drain=10m');
    using socket = new EchoSocket(address, api.host, trusting(api.root));
    await socket.echo('before');
    await cluster.docker('m1', 'service', 'update', '-d', '--force', 'api');
    const error = await waitFor('the WebSocket is closed', () =>
      socket.echo('during').then(() => undefined, String),
    );
    t.notRegex(error, /no echo in time/);
    t.is((await visit(address, api)).body, 'answer\n');
  });
});
