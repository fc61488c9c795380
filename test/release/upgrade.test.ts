import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { busyboxContext } from '#test/support/busybox-image.ts';
import { DockerCli } from '#test/support/docker-cli.ts';
import { type E2eCluster, withCluster } from '#test/support/e2e/e2e-cluster.ts';
import { createWeb, runningContainers, runningTasks } from '#test/support/e2e/e2e-tasks.ts';
import { fastWeb } from '#test/support/e2e/fast-web.ts';
import { Traffic } from '#test/support/e2e/traffic.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';
import { LoneDaemon } from '#test/support/engine/lone-daemon.ts';
import { PREVIOUS_RELEASE, releasedDaemon, TOO_OLD_RELEASE } from '#test/support/releases.ts';
import { IS_EXHAUSTIVE } from '#test/support/suite.ts';
import { uniqueName } from '#test/support/unique-name.ts';
import { timeLimit, waitFor } from '#test/support/wait-for.ts';

const REPLICAS = 3;
const ANSWERED_MIN = IS_EXHAUSTIVE ? 100_000 : 10_000;
/** Without a pause between their requests, the clients take all CPU time. */
const PAUSE_MS = IS_EXHAUSTIVE ? 0 : 40;
/** Clients of each node. */
const CLIENTS = 3;

test.serial(
  'upgrade: the new release drops no request and no container restarts while nodes change to it one by one, and one of them back',
  async (t) => {
    t.timeout(15 * 60_000);
    const old = await releasedDaemon(PREVIOUS_RELEASE);
    await withCluster(t, { managers: 3, workers: 1, program: old }, async (cluster) => {
      await allowSlowRestarts(cluster);
      await buildWebImage(cluster, 'm1', '1');
      await createWeb(cluster, REPLICAS, ['-p', '8080:80', '--update-monitor', '100ms', ...fastWeb(cluster)]);
      const addresses = cluster.nodes.map(({ address }) => address);
      await using traffic = new Traffic(addresses, 8080, CLIENTS, PAUSE_MS);
      const leader = await cluster.leader('m1');
      const [first, second] = ['m1', 'm2', 'm3'].filter((name) => name !== leader) as [string, string];
      const replace = async (name: string, program?: string): Promise<void> => {
        const before = await runningContainers(cluster, name);
        await cluster.stop(name);
        await cluster.start(name, program);
        t.deepEqual(await runningContainers(cluster, name), before, `containers of ${name}`);
        const manager = name.startsWith('m') ? name : 'm1';
        await waitFor('all nodes are ready', () => cluster.allReady(manager));
        await updateWeb(cluster, manager);
        t.log(`restart of ${name}: ${traffic.answered} requests answered, ${traffic.failures.length} failed`);
      };
      await replace(first);
      await replace(first, old);
      await replace(first);
      await replace(leader);
      for (const name of [second, 'w1']) await replace(name);
      await untilEnoughAnswers(traffic);
      await traffic.stop();
      t.deepEqual(traffic.failures, []);
    });
  },
);

test.serial(
  'upgrade: containers outside a swarm keep their addresses, routes, names and ports',
  async (t) => {
    const name = uniqueName('up');
    const daemon = new LoneDaemon(name);
    const { program } = daemon;
    using cli = new DockerCli(name);
    const docker = (line: string, ...more: string[]) =>
      cli.output(daemon.socket, [...line.split(' '), ...more]);
    const flags = ['--ipv6', '--fixed-cidr-v6', 'fd00:9:1::/64'];
    t.teardown(() => daemon.down());
    daemon.program = await releasedDaemon(PREVIOUS_RELEASE);
    await daemon.up(timeLimit());
    await docker(`build -q -t busybox ${busyboxContext(join(daemon.folder, 'context'))}`);
    await docker('network create --ipv6 --subnet fd00:9:1::/64 a');
    await docker('network create b');
    await docker('network create --internal c');
    await docker('run -d --name peer --network c busybox sleep 600');
    // A new container would have its default route on the network a.
    await docker('run -d --name web --network b -p 8080:80 busybox httpd -f -p 80 -h /etc');
    for (const network of ['a', 'c']) await docker(`network connect ${network} web`);
    const script =
      'ip -o addr show scope global; ip route; ip -6 route | grep default; nslookup -type=a peer.';
    const facts = async (): Promise<string[]> => [
      await docker('exec web sh -c', script),
      await docker('port web'),
      await (await waitFor('an answer', () => fetch(`http://${daemon.address}:8080/hostname`))).text(),
    ];
    const before = await facts();
    await daemon.end('SIGTERM');
    daemon.program = program;
    await daemon.start(timeLimit(), flags);
    t.deepEqual(await facts(), before);
    await docker('restart -t 0 peer web');
    t.deepEqual((await facts()).slice(2), before.slice(2));
    t.regex(await docker('run --rm busybox ip route'), /^default via/);
  },
);

test.serial(
  'upgrade: the plan names what the changed defaults affect, and they then apply to running tasks',
  async (t) => {
    t.timeout(15 * 60_000);
    const program = await releasedDaemon(PREVIOUS_RELEASE);
    await withCluster(t, { managers: 1, workers: 0, program }, async (cluster) => {
      await buildWebImage(cluster, 'm1', '1');
      for (const name of ['pay', 'shop']) {
        await cluster.docker(
          'm1',
          ...`service create -q --name ${name} --update-monitor 1ms web:1`.split(' '),
        );
        await cluster.shoal('m1', ['project', 'create', name, '--allow', 'managers', '--service', name]);
      }
      const containerOf = (name: string) => cluster.docker('m1', 'ps', '-q', '--filter', `name=${name}`);
      const [pay, shop] = [await containerOf('pay'), await containerOf('shop')];
      const address = await cluster.docker(
        'm1',
        'inspect',
        '--format={{.NetworkSettings.Networks.bridge.IPAddress}}',
        pay,
      );
      const ask = () =>
        cluster.docker('m1', 'exec', shop, 'sh', '-c', `timeout 2 wget -qO- ${address} || echo refused`);
      t.is(await ask(), 'version 1');
      t.regex(
        await cluster.shoal('m1', ['upgrade', 'plan']),
        /only their own project .*: pay \(bridge\), shop \(bridge\)/,
      );
      await cluster.stop('m1');
      await cluster.start('m1');
      await waitFor('the projects are apart', async () => (await ask()) === 'refused');
      for (const name of ['pay', 'shop'])
        await cluster.shoal('m1', ['project', 'update', name, '--allow', 'network=bridge']);
      await waitFor('the projects meet', async () => (await ask()) === 'version 1');
      t.deepEqual([await containerOf('pay'), await containerOf('shop')], [pay, shop]);
    });
  },
);

test.serial(
  'upgrade: a manager that has skipped a release refuses the others, which keep working',
  async (t) => {
    t.timeout(15 * 60_000);
    const program = await releasedDaemon(TOO_OLD_RELEASE);
    const opts = { managers: 3, workers: 0, program: await releasedDaemon(PREVIOUS_RELEASE) };
    await withCluster(t, opts, async (cluster) => {
      // This client cannot form a cluster of the old release.
      for (const { name } of cluster.nodes) await cluster.stop(name);
      for (const { name } of cluster.nodes) await cluster.start(name, program);
      await waitFor('m3 has stored the old release of all managers', async () => {
        const versions = await cluster.lines('m3', 'node', 'ls', '--format={{.EngineVersion}}');
        return versions.every((version) => version.endsWith(TOO_OLD_RELEASE));
      });
      const logOf = (name: string): string => readFileSync(cluster.node(name).logFile, 'utf8');
      await t.throwsAsync(cluster.shoal('m1', ['service', 'ls']), { message: /one release at a time/ });
      await cluster.stop('m3');
      await cluster.start('m3');
      await waitFor('m3 names the way', () => logOf('m3').includes('one release at a time'));
      await waitFor('the others store a change', () =>
        cluster.docker('m1', 'network', 'create', '-d', 'overlay', 'later'),
      );
      await cluster.stop('m3');
      await cluster.start('m3', program);
      await waitFor('m3 has the change', async () =>
        (await cluster.docker('m3', 'network', 'ls')).includes('later'),
      );
    });
  },
);

/** The time limit applies to each thousand, so that it asserts no speed. */
async function untilEnoughAnswers(traffic: Traffic): Promise<void> {
  for (let count = 1_000; count <= ANSWERED_MIN; count += 1_000)
    await waitFor(
      `${count} requests are answered`,
      () => traffic.answered >= count || traffic.failures.length > 0,
    );
}

/** On a busy machine, a restart takes longer than three default heartbeats. The leader would then replace the node's tasks. */
async function allowSlowRestarts(cluster: E2eCluster): Promise<void> {
  await cluster.docker('m1', 'swarm', 'update', '--dispatcher-heartbeat', '20s');
}

async function updateWeb(cluster: E2eCluster, by: string): Promise<void> {
  await cluster.docker(by, 'service', 'update', '-d', '-q', '--force', 'web');
  await waitFor('the update of the service is complete', async () => {
    const { UpdateStatus } = await cluster.get<{ UpdateStatus?: { State: string } }>(by, '/services/web');
    if (UpdateStatus?.State !== 'completed') return false;
    return (await runningTasks(cluster, by, 'web')).length === REPLICAS;
  });
}
