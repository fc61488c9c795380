import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import type { VolumeView } from '#proto/api/volumes.ts';
import { busyboxContext } from '#test/support/busybox-image.ts';
import { DockerCli } from '#test/support/docker-cli.ts';
import { type E2eCluster, withCluster } from '#test/support/e2e/e2e-cluster.ts';
import { createWeb, runningContainers, runningTasks } from '#test/support/e2e/e2e-tasks.ts';
import { fastWeb } from '#test/support/e2e/fast-web.ts';
import { Traffic } from '#test/support/e2e/traffic.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';
import { LoneDaemon } from '#test/support/engine/lone-daemon.ts';
import { BEFORE_ADOPTION, PREVIOUS_RELEASE, releasedDaemon } from '#test/support/releases.ts';
import { IS_EXHAUSTIVE } from '#test/support/suite.ts';
import { uniqueName } from '#test/support/unique-name.ts';
import { timeLimit, waitFor } from '#test/support/wait-for.ts';

const STOP = ['service', 'stop', '--yes', 'web'];
const REPLICAS = 3;
const ANSWERED_MIN = IS_EXHAUSTIVE ? 100_000 : 10_000;
/** Without a pause between their requests, the clients take all CPU time. */
const PAUSE_MS = IS_EXHAUSTIVE ? 0 : 40;
/** Clients of each node. */
const CLIENTS = 3;
/**
 * A node with 0.5.0 refuses a connection that begins during a commit of its nftables rules: see repeated-chain.ts. A port that
 * is closed for a tenth of a second exceeds this limit.
 */
const OLD_REFUSALS_MAX = ANSWERED_MIN / 2_000;
const JOURNAL_IMAGE = '127.0.0.1:1/journal:1';
/** Each task appends the name of its node, so the file tells which tasks have had this data. */
const JOURNAL = 'echo $NODE >>/data/journal; touch /started; exec sh /serve.sh';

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
      for (const address of addresses) traffic.mayRefuse.add(address);
      const leader = await cluster.leader('m1');
      const [first, second] = ['m1', 'm2', 'm3'].filter((name) => name !== leader) as [string, string];
      const replace = async (name: string, program?: string): Promise<void> => {
        const before = await runningContainers(cluster, name);
        const { address } = cluster.node(name);
        await cluster.stop(name);
        traffic.mayRefuse.add(address);
        await cluster.start(name, program);
        t.deepEqual(await runningContainers(cluster, name), before, `containers of ${name}`);
        const manager = name.startsWith('m') ? name : 'm1';
        await waitFor('all nodes are ready', () => cluster.allReady(manager));
        if (program !== old) traffic.mayRefuse.delete(address);
        await updateWeb(cluster, manager);
        t.log(`restart of ${name}: ${traffic.answered} requests answered, ${traffic.failures.length} failed`);
      };
      await replace(first);
      await replace(first, old);
      await replace(first);
      await checkStopIsRefused(t, cluster, [first, leader]);
      await replace(leader);
      await untilAnotherLeads(cluster, second, old);
      await checkStopIsRefused(t, cluster, [first, second]);
      for (const name of [second, 'w1']) await replace(name);
      await untilEnoughAnswers(traffic);
      await traffic.stop();
      t.log(`${traffic.answered} requests answered, ${traffic.refusals.length} refused by the old release`);
      t.deepEqual(traffic.failures, []);
      t.true(traffic.refusals.length <= OLD_REFUSALS_MAX, traffic.refusals.join('\n'));
      await cluster.shoal(first, STOP);
      t.deepEqual(await runningTasks(cluster, first, 'web'), []);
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

test.serial('upgrade: a task passes its host name on, also to a service that is created again', async (t) => {
  t.timeout(15 * 60_000);
  const program = await releasedDaemon(PREVIOUS_RELEASE);
  await withCluster(t, { managers: 1, workers: 0, program }, async (cluster) => {
    const service = (line: string) => cluster.docker('m1', 'service', ...line.split(' '));
    const create = () =>
      service('create -q --name mq -l shoal.names=compose --init --update-monitor 1ms web:1 sleep 999');
    const hostname = () => cluster.shoal('m1', ['service', 'exec', 'mq', '--', 'hostname']);
    await buildWebImage(cluster, 'm1', '1');
    await create();
    const [before, containers] = [await hostname(), await runningContainers(cluster, 'm1')];
    t.log(`host name: ${before}`);
    await cluster.stop('m1');
    await cluster.start('m1');
    t.deepEqual(await runningContainers(cluster, 'm1'), containers);
    await service('update -q --force mq');
    t.is(await hostname(), before);
    await service('rm mq');
    await create();
    t.is(await hostname(), before);
  });
});

test.serial('upgrade: a restart does not end an older task that would get no successor', async (t) => {
  t.timeout(15 * 60_000);
  const program = await releasedDaemon(PREVIOUS_RELEASE);
  await withCluster(t, { managers: 1, workers: 0, program }, async (cluster) => {
    await buildWebImage(cluster, 'm1', '1');
    const create = 'service create -q --name once --restart-condition none --init --update-monitor 1ms';
    await cluster.docker('m1', ...create.split(' '), 'web:1', 'sleep', '999');
    await cluster.stop('m1');
    await cluster.start('m1');
    const [id = ''] = await cluster.lines('m1', 'ps', '-q');
    t.regex((await cluster.try('m1', 'restart', id)).err, /its restart policy starts no other/);
    t.deepEqual(await cluster.lines('m1', 'ps', '-q'), [id]);
  });
});

test.serial('upgrade: a volume is adopted where its task runs, and then moves with a drain', async (t) => {
  t.timeout(15 * 60_000);
  const program = await releasedDaemon(BEFORE_ADOPTION);
  await withCluster(t, { managers: 2, workers: 1, program }, async (cluster) => {
    await allowSlowRestarts(cluster);
    await createJournal(cluster);
    await checkWarnings(t, cluster, /will be adopted .*: data \(journal\)/);
    for (const name of ['m1', 'm2']) await upgradeBesideJournal(t, cluster, name);
    await waitFor('the volume is adopted', async () => (await volumeOf(cluster)).Node === 'w1');
    t.deepEqual(await journalOn(cluster, 'w1'), ['w1']);

    // From here on m2 suits the service, too. The worker still runs the old release.
    await cluster.docker('m1', 'node', 'update', '--label-add', 'journal=yes', 'm2');
    await cluster.docker('m1', 'service', 'update', '-q', '--force', 'journal');
    t.deepEqual(await journalOn(cluster, 'w1'), ['w1', 'w1']);

    await upgradeBesideJournal(t, cluster, 'w1');
    await waitFor('the nodes have reported their folders', async () => {
      const { State, Copies } = await volumeOf(cluster);
      return State === 'ready' && Copies.length > 0;
    });
    t.regex(await cluster.shoal('m2', ['volume', 'ls']), /^data +w1 +ready .* journal .* m2 \(stray\)$/m);
    await checkWarnings(t, cluster, /were adopted .*: data \(journal\)/);
    t.deepEqual(await journalOn(cluster, 'w1'), ['w1', 'w1']);

    await cluster.shoal('m1', ['node', 'update', '--availability', 'drain', 'w1']);
    t.deepEqual(await journalOn(cluster, 'm2'), ['w1', 'w1', 'm2']);
    const [aside] = await cluster.lines('m2', 'volume', 'ls', '-q', '--filter', 'name=data.aside');
    t.is(await runWithVolume(cluster, `${aside}`, 'cat /data/journal'), 'stray');
  });
});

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

/** A manager of the previous release would start the tasks of a stopped service again. */
async function checkStopIsRefused(
  t: ExecutionContext,
  cluster: E2eCluster,
  managers: readonly string[],
): Promise<void> {
  const before = await runningTasks(cluster, 'm1', 'web');
  for (const manager of managers) {
    const refusal = await t.throwsAsync(cluster.shoal(manager, STOP), { message: /upgrade/i });
    t.log(refusal.message);
  }
  t.deepEqual(await runningTasks(cluster, 'm1', 'web'), before);
}

async function untilAnotherLeads(cluster: E2eCluster, manager: string, program: string): Promise<void> {
  await waitFor(`${manager} does not lead`, async () => {
    if ((await cluster.leader(manager)) !== manager) return await cluster.allReady(manager);
    await cluster.stop(manager);
    await cluster.start(manager, program);
    return false;
  });
}

/** Starts the service `journal` on w1, and leaves a folder with the name of its volume on m2. */
async function createJournal(cluster: E2eCluster): Promise<void> {
  await cluster.docker('m2', 'tag', await buildWebImage(cluster, 'm2', '1'), JOURNAL_IMAGE);
  await runWithVolume(cluster, 'data', 'echo stray >/data/journal');
  await cluster.docker('m1', 'node', 'update', '--label-add', 'journal=yes', 'w1');
  const options = [
    ...['--name', 'journal', '--mount', 'src=data,dst=/data', '--env', 'NODE={{.Node.Hostname}}'],
    ...['--constraint', 'node.labels.journal==yes', '--update-monitor', '100ms'],
  ];
  await cluster.docker('m2', 'service', 'create', '-d', ...options, JOURNAL_IMAGE, 'sh', '-c', JOURNAL);
  await journalOn(cluster, 'w1');
}

function runWithVolume(cluster: E2eCluster, volume: string, script: string): Promise<string> {
  return cluster.docker('m2', 'run', '--rm', '-v', `${volume}:/data`, JOURNAL_IMAGE, 'sh', '-c', script);
}

/** Waits until the task runs on this node, and returns the lines of its journal. */
function journalOn(cluster: E2eCluster, node: string): Promise<string[]> {
  return waitFor(`the journal runs on ${node}`, async () => {
    const [task] = await runningTasks(cluster, 'm1', 'journal');
    return cluster.lines(node, 'exec', `journal.1.${task}`, 'cat', '/started', '/data/journal');
  });
}

function volumeOf(cluster: E2eCluster): Promise<VolumeView> {
  return cluster.get('m1', '/shoal/volumes/data');
}

async function upgradeBesideJournal(t: ExecutionContext, cluster: E2eCluster, node: string): Promise<void> {
  const before = await runningContainers(cluster, 'w1');
  await cluster.stop(node);
  await cluster.start(node);
  await waitFor('all nodes are ready', () => cluster.allReady('m1'));
  t.deepEqual(await runningContainers(cluster, 'w1'), before, `containers after the upgrade of ${node}`);
}

async function checkWarnings(t: ExecutionContext, cluster: E2eCluster, warning: RegExp): Promise<void> {
  t.regex(await cluster.shoal('m1', ['upgrade', 'plan']), warning);
  // The doctor fails if it finds a fault of this machine. The error has its output.
  t.regex(await cluster.shoal('m1', ['doctor']).catch(String), warning);
}

async function updateWeb(cluster: E2eCluster, by: string): Promise<void> {
  await cluster.docker(by, 'service', 'update', '-d', '-q', '--force', 'web');
  await waitFor('the update of the service is complete', async () => {
    const { UpdateStatus } = await cluster.get<{ UpdateStatus?: { State: string } }>(by, '/services/web');
    if (UpdateStatus?.State !== 'completed') return false;
    return (await runningTasks(cluster, by, 'web')).length === REPLICAS;
  });
}
