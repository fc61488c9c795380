import test, { type ExecutionContext } from 'ava';
import { daemonPid } from '#deploy/local/daemon.ts';
import { bridgeName, runCommand } from '#deploy/local/lan.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import type { E2eCluster } from '#test/support/e2e/e2e-cluster.ts';
import { runningContainers, runningTasks } from '#test/support/e2e/e2e-tasks.ts';
import { withSharedPair } from '#test/support/e2e/shared-cluster.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';
import { unreachableAddresses } from '#test/support/net/unreachable.ts';
import { nameserver, OUTSIDE, silentNameserver } from '#test/support/servers/nameserver.ts';
import { waitFor } from '#test/support/wait-for.ts';

/** Host number of a nameserver that does not answer. */
const SILENT = 200;

test.serial(
  'names: tasks resolve each other, the node and outside names; an unreachable nameserver fails only its own queries',
  async (t) => {
    await withSharedPair(t, async (cluster) => {
      await buildWebImage(cluster, 'm1', '1');
      const network = cluster.node('m1').address.replace(/\.\d+$/, '');
      using _nameserver = await nameserver(`${network}.254`);
      const silent = `${network}.${SILENT}`;
      const bridge = bridgeName(cluster.node('m1').cluster);
      await runCommand(['ip', 'addr', 'add', `${silent}/32`, 'dev', bridge]);
      using _silent = await silentNameserver(silent);
      await cluster.docker('m1', 'network', 'create', '-d', 'overlay', 'back');
      await deploysStack(cluster, [silent, `${network}.254`]);
      await findsTasks(t, cluster);
      await reachesTheMachine(t, cluster);
      await asksOutside(t, cluster);
      await outlivesUnreachableNameservers(t, cluster);
    });
  },
);

test.serial(
  "names: a short name leads to the asker's own stack, also while its service is stopped",
  async (t) => {
    await withSharedPair(t, async (cluster) => {
      await buildWebImage(cluster, 'm1', '1');
      await cluster.docker('m1', 'network', 'create', '-d', 'overlay', 'shared');
      for (const name of ['old_db', 'shop_db', 'shop_store']) {
        const [stack, alias] = name.split('_');
        await cluster.docker(
          ...['m1', 'service', 'create', '-d', '-q', '--name', name, '--label', `${STACK_LABEL}=${stack}`],
          ...['--network', `name=shared,alias=${alias}`, '--constraint', 'node.hostname==m1'],
          ...['--stop-grace-period', '1s', 'web:1'],
        );
      }
      await waitFor('all tasks run', async () => (await runningContainers(cluster, 'm1')).length === 3);
      const own = await addresses(cluster, 'shop_db');
      t.is(own.length, 1);
      t.deepEqual(await addresses(cluster, 'db'), own);
      const reach = (name: string) => say(cluster, `wget -qO- http://${name}/ 2>/dev/null || echo refused`);
      await waitFor(
        'both answer',
        async () => `${await reach('db')}${await reach('old_db')}` === 'version 1version 1',
      );
      await cluster.docker('m1', 'service', 'scale', '-d', 'shop_db=0');
      await waitFor('the task has ended', async () => (await runningContainers(cluster, 'm1')).length === 2);
      t.deepEqual([await reach('db'), await reach('old_db')], ['refused', 'version 1']);
    });
  },
);

/** Creates services like `docker stack deploy`: the name has the stack's prefix, the alias has not. */
async function deploysStack(cluster: E2eCluster, dns: readonly string[]): Promise<void> {
  const servers = dns.flatMap((address) => ['--dns', address]);
  await cluster.docker(
    ...['m1', 'service', 'create', '-d', '-q', '--name', 'shop_store', '--replicas', '2'],
    ...['--replicas-max-per-node', '1', '--network', 'name=back,alias=store', ...servers],
    ...['--hostname', 'store{{.Task.Slot}}', '--host', 'host.docker.internal:host-gateway'],
    ...['--stop-grace-period', '1s', 'web:1'],
  );
  await waitFor('both tasks run', async () => (await runningTasks(cluster, 'm1', 'shop_store')).length === 2);
}

/** Returns the output of a shell command in the task on m1. */
async function say(cluster: E2eCluster, line: string): Promise<string> {
  const [id = ''] = await cluster.lines('m1', 'ps', '-q', '--filter', 'name=shop_store');
  return cluster.docker('m1', 'exec', id, 'sh', '-c', line);
}

/** Returns the addresses that busybox finds for a name, sorted. */
async function addresses(cluster: E2eCluster, name: string): Promise<string[]> {
  const out = await say(cluster, `nslookup -type=a ${name} 127.0.0.11 2>&1 || true`);
  const answer = out.slice(out.indexOf('Name:'));
  return out.includes('Name:')
    ? [...answer.matchAll(/^Address(?: \d+)?: (\S+)/gm)].map(([, ip = '']) => ip).sort()
    : [];
}

async function findsTasks(t: ExecutionContext, cluster: E2eCluster): Promise<void> {
  const tasks = await waitFor('both tasks are known by the alias', async () => {
    const found = await addresses(cluster, 'tasks.store');
    return found.length === 2 && found;
  });
  t.deepEqual(await addresses(cluster, 'tasks.shop_store'), tasks);
  const hosts = [await addresses(cluster, 'store1'), await addresses(cluster, 'store2')];
  t.deepEqual(hosts.flat().sort(), tasks);
  const containers = [
    ...(await runningContainers(cluster, 'm1')),
    ...(await runningContainers(cluster, 'w1')),
  ];
  const byId = await Promise.all(containers.map((line) => addresses(cluster, line.slice(0, 12))));
  t.deepEqual(byId.flat().sort(), tasks);
  t.regex(await say(cluster, 'hostname'), /^store[12]$/);
}

/** Connects from a task on an overlay network to a server in the node's own network namespace. */
async function reachesTheMachine(t: ExecutionContext, cluster: E2eCluster): Promise<void> {
  await cluster.docker('m1', 'run', '-d', '--name', 'server', '--network', 'host', 'web:1');
  const answer = await waitFor('the server answers', () =>
    say(cluster, 'wget -qO- http://host.docker.internal/'),
  );
  t.is(answer, 'version 1');
  await cluster.docker('m1', 'rm', '-f', 'server');
}

/** The first nameserver of the service does not answer. */
async function asksOutside(t: ExecutionContext, cluster: E2eCluster): Promise<void> {
  t.deepEqual(await addresses(cluster, 'printer'), [OUTSIDE]);
  t.deepEqual(await addresses(cluster, 'example.test'), [OUTSIDE]);
}

async function outlivesUnreachableNameservers(t: ExecutionContext, cluster: E2eCluster): Promise<void> {
  const pid = await daemonPid(cluster.node('m1'));
  for (const server of await unreachableAddresses(cluster.namespace('m1'))) {
    const lookup = 'nslookup example.test 127.0.0.11 2>&1 || true';
    const out = await cluster.docker('m1', 'run', '--rm', '--dns', server, 'web:1', 'sh', '-c', lookup);
    t.regex(out, /SERVFAIL/, server);
  }
  t.is(await daemonPid(cluster.node('m1')), pid);
  t.true(await cluster.allReady('m1'));
}
