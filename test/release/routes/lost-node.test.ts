import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { runCommand } from '#deploy/local/lan.ts';
import { type E2eCluster, withCluster } from '#test/support/e2e/e2e-cluster.ts';
import { WaitingClients } from '#test/support/e2e/waiting-clients.ts';
import { eventually, waitFor } from '#test/support/wait-for.ts';

/** With an installed checkout of the previous release, the manager and the lost worker run that. */
const OLD = process.env['SHOAL_OLD_RELEASE'];

const ALL_ENDED = {
  GET: '200',
  'GET of an old worker': '200',
  "GET in the host's network": '200',
  POST: '502',
  stream: '200',
  'stream of an old worker': '200',
  WebSocket: '101',
  TLS: '',
  'published port': '',
  'PROXY protocol': '',
  'virtual address': '',
};

test.serial(
  'worker that is down: its connections stay while its machine responds, and then end',
  async (t) => {
    t.timeout(10 * 60_000);
    const opts = { managers: 1, workers: 2, ...(OLD && { program: join(OLD, 'deploy/bin/shoald') }) };
    await withCluster(t, opts, async (cluster) => {
      await cluster.stop('w1');
      await cluster.start('w1');
      using clients = new WaitingClients(cluster, { manager: 'm1', entry: 'w1', silent: 'w2' });
      await clients.start();
      await drop(cluster, 'w2', cluster.node('m1').address);
      await untilProbed(cluster, 'w2');
      t.deepEqual(await clients.ended(), {}, 'only the manager cannot reach it');
      await cluster.stop('w2');
      await untilProbed(cluster, 'w2');
      t.deepEqual(await clients.ended(), {}, 'its daemon has stopped');
      await checkLoss(t, cluster, clients, { entry: 'w1', silent: 'w2' });
    });
  },
);

for (const stopsFirst of [false, true])
  test.serial(
    `leader with WireGuard loses power${stopsFirst ? ' after its daemon has stopped' : ''}: its connections end`,
    async (t) => {
      t.timeout(10 * 60_000);
      await withCluster(t, { managers: 3, workers: 0 }, async (cluster) => {
        await cluster.shoal('m1', ['cluster', 'encrypt']);
        const silent = await cluster.leader('m1');
        const entry = silent === 'm2' ? 'm3' : 'm2';
        using clients = new WaitingClients(cluster, { manager: entry, entry, silent });
        await clients.start();
        if (stopsFirst) {
          await cluster.stop(silent);
          await untilProbed(cluster, silent, 6);
        }
        t.deepEqual(await clients.ended(), {});
        await checkLoss(t, cluster, clients, { entry, silent });
      });
    },
  );

async function checkLoss(
  t: ExecutionContext,
  cluster: E2eCluster,
  clients: WaitingClients,
  { entry, silent }: Readonly<Record<'entry' | 'silent', string>>,
): Promise<void> {
  await drop(cluster, silent, '0.0.0.0/0');
  const startedMs = performance.now();
  await eventually(t, () => clients.ended(), ALL_ENDED);
  t.log(`all connections had ended after ${Math.round((performance.now() - startedMs) / 1_000)} s`);
  t.deepEqual(await clients.seenBy('app', entry), ['GET', 'GET'], 'only the GETs have run again');
}

/** With its path, because an npm package has a program of the same name. */
function nft(cluster: E2eCluster, node: string, command: string): Promise<string> {
  return runCommand(['ip', 'netns', 'exec', cluster.namespace(node), '/usr/sbin/nft', command]);
}

/** Drops the packets between a node and these addresses. */
async function drop(cluster: E2eCluster, node: string, addresses: string): Promise<void> {
  const chains = [
    `chain in { type filter hook prerouting priority -500; iifname eth0 ip saddr ${addresses} drop; }`,
    `chain out { type filter hook postrouting priority 500; oifname eth0 ip daddr ${addresses} drop; }`,
  ];
  await nft(cluster, node, `table ip unplugged { ${chains.join('; ')}; }`);
}

/** Waits until other nodes have acted on several probes of this one. */
async function untilProbed(cluster: E2eCluster, node: string, count = 3): Promise<void> {
  await nft(
    cluster,
    node,
    'table ip probes { chain in { type filter hook prerouting priority 0; tcp dport 9 counter; }; }',
  );
  await waitFor(`${node} is probed`, async () => {
    return Number(/packets (\d+)/.exec(await nft(cluster, node, 'list table ip probes'))?.[1]) >= count;
  });
  await nft(cluster, node, 'delete table ip probes');
}
