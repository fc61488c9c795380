import { once } from 'node:events';
import { readdirSync, readFileSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import test from 'ava';
import { systemRandom } from '#proto/base/random.ts';
import { newEncryption, withRotatedKeys } from '#proto/types/encryption.ts';
import { Capture } from '#test/support/net/capture.ts';
import { Cluster, NETWORK } from '#test/support/net/cluster.ts';
import { startTask, type Task, Topology, tellAll } from '#test/support/net/topology.ts';
import { waitFor } from '#test/support/wait-for.ts';

/*
 * An encrypted network between two nodes. The tests share one topology and run in order. The variable names the mode:
 * kernels of many test machines have no ESP.
 */

const MODE = process.env['SHOAL_TEST_ENCRYPTION'] === 'esp' ? 'esp' : 'userspace';
const TEXT = 'planted-text';
const VIP = '10.0.1.200';
const VIP6 = 'fd00:1::c8';

let topology: Topology;
let cluster: Cluster;
let server: Task;
let client: Task;

test.before(async () => {
  topology = new Topology('encrypted', 2);
  cluster = new Cluster([1, 2]);
  const encryption = newEncryption(MODE, 0, systemRandom);
  cluster.networks.set(NETWORK.id, {
    ...{ ...NETWORK, subnet6: 'fd00:1::/64' },
    ...{ options: { encrypted: '' }, encryption },
  });
  await Promise.all(topology.nodes.map((node) => node.open()));
  for (const node of topology.nodes)
    cluster.espSessions.set(node.number, await node.driver.call('espSession'));
  await tellAll(topology, cluster);
  server = await startTask(topology, TEXT, 1, '10.0.1.11');
  client = await startTask(topology, 'client', 2, '10.0.1.21');
  cluster.service('web', VIP, []);
  cluster.endpoint('web', server);
  cluster.service('clients', '10.0.1.199', []);
  cluster.endpoint('clients', client);
  await tellAll(topology, cluster);
});

test.after.always(async () => {
  await topology?.[Symbol.asyncDispose]();
});

test.serial(
  'traffic: arrives through the virtual address, and nothing of it is readable between the nodes',
  async (t) => {
    using capture = new Capture(join(topology.directory, 'lan'));
    const answer = `${TEXT} 10.0.1.21`;
    t.is(await client.web.call('ask', VIP, 80), answer);
    t.is(await client.web.call('askUdp', VIP, 80), answer);
    const large = await client.web.call<string>('ask', VIP, 80, { path: '/400000' });
    t.true(large === answer.repeat(400_000), `${large.length} bytes`);
    t.is(await client.web.call('askUdp', VIP6, 80), `${TEXT} fd00:1::15`);
    const large6 = await client.web.call<string>('ask', VIP6, 80, { path: '/400000' });
    t.true(large6 === `${TEXT} fd00:1::15`.repeat(400_000), `${large6.length} bytes by IPv6`);
    const { bytes, withText } = capture.take(TEXT);
    t.true(bytes > large.length, 'the capture works');
    t.is(withText, 0);
  },
);

test.serial(
  'rotation: steady traffic loses no packet while nodes change keys one after the other',
  async (t) => {
    let isRotating = true;
    let answers = 0;
    const ask = async (): Promise<void> => {
      while (isRotating) {
        t.is(await client.web.call('askUdp', server.address, 80, 5_000), `${TEXT} 10.0.1.21`);
        answers++;
      }
    };
    const asking = Promise.all([ask(), ask()]);
    for (let rotations = 0; rotations < 2; rotations++) {
      const info = cluster.networks.get(NETWORK.id);
      if (info?.encryption === undefined) throw new Error('the network is not encrypted');
      cluster.networks.set(NETWORK.id, {
        ...info,
        encryption: withRotatedKeys(info.encryption, 0, systemRandom),
      });
      for (const node of topology.nodes) {
        await node.net('applyCluster', cluster.stateFor(node.number));
        const before = answers;
        await waitFor('answers with the new keys', () => answers > before + 50);
      }
    }
    isRotating = false;
    await asking;
  },
);

const ofKernel = MODE === 'esp' ? test.serial : test.serial.skip;

ofKernel(
  'keys deleted by another program: nothing is sent in clear, and others take their place',
  async (t) => {
    const node = topology.node(1);
    using capture = new Capture(join(topology.directory, 'lan'));
    const before = await node.driver.call('espSession');
    topology.run(node.netns, 'ip xfrm policy flush', 'ip xfrm state flush');
    t.is(await client.web.call('askUdp', server.address, 80, 1_000), 'silence');
    const after = await waitFor('another session', async () => {
      const session = await node.driver.call<string>('espSession');
      return session !== before && session;
    });
    cluster.espSessions.set(node.number, after);
    await tellAll(topology, cluster);
    t.is(await client.web.call('askUdp', server.address, 80), `${TEXT} 10.0.1.21`);
    t.is(capture.take(TEXT).withText, 0);
  },
);

/** Only networks without ESP need a process. */
const ofProcess = MODE === 'esp' ? test.serial.skip : test.serial;

/** Returns the ids of the processes that encrypt the packets of a node. */
function tunnels(execRoot: string): number[] {
  return readdirSync('/proc').flatMap((entry) => {
    if (!/^\d+$/.test(entry)) return [];
    try {
      const command = readFileSync(`/proc/${entry}/cmdline`, 'utf8');
      return command.includes(`${execRoot}/net/tunnel.sock`) ? [Number(entry)] : [];
    } catch {
      return [];
    }
  });
}

/** Acts as a killed process whose listening socket the kernel has not closed yet. */
async function acceptOnceMore(path: string): Promise<void> {
  rmSync(path);
  const dying = createServer((socket) => dying.close() && socket.destroy()).unref();
  await once(dying.listen(path), 'listening');
}

ofProcess(
  'process: continues without the daemon, is adopted by the next one, and replaced if it dies',
  async (t) => {
    const node = topology.node(1);
    const before = tunnels(node.execRoot);
    t.is(before.length, 1);
    const asked = client.web.call('ask', VIP, 80);
    await node.restart('kill', [server.sandbox]);
    t.is(await asked, `${TEXT} 10.0.1.21`);
    t.deepEqual(tunnels(node.execRoot), before);
    await acceptOnceMore(`${node.execRoot}/net/tunnel.sock`);
    process.kill(before[0] as number, 'SIGKILL');
    await waitFor('another process', () => tunnels(node.execRoot).some((pid) => pid !== before[0]));
    t.is(await client.web.call('ask', VIP, 80), `${TEXT} 10.0.1.21`);
    const warnings = await node.driver.call<string[]>('warnings');
    t.regex(
      warnings.join(),
      /^the process that encrypts overlay networks has ended, starting it again [^,]*$/,
    );
  },
);

ofProcess(
  'device: deleted by another program, it is created again and used by the same process',
  async (t) => {
    const { execRoot } = topology.node(1);
    const [pid] = tunnels(execRoot);
    topology.run(join(execRoot, 'netns', `net-${NETWORK.id}`), 'ip link del vx0');
    const answer = await waitFor('an answer', async () => {
      const text = await client.web.call<string>('askUdp', server.address, 80, 1_000);
      return text !== 'silence' && text;
    });
    t.is(answer, `${TEXT} 10.0.1.21`);
    t.deepEqual(tunnels(execRoot), [pid]);
    await topology.node(1).driver.call('warnings');
  },
);

test.serial('smaller MTU on the way: large answers still arrive', async (t) => {
  const { netns } = topology.node(1);
  topology.run(netns, 'ip route add 10.90.0.2/32 dev eth0 mtu 1300');
  const answer = `${TEXT} 10.0.1.21`;
  const large = await client.web.call<string>('ask', server.address, 80, { path: '/40000' });
  t.true(large === answer.repeat(40_000), `${large.length} bytes`);
  topology.run(netns, 'ip route del 10.90.0.2/32');
});

ofProcess('process: ends with the last container on an encrypted network', async (t) => {
  const node = topology.node(1);
  await node.net('closeSandbox', server.sandbox.containerId);
  await waitFor('the end of the process', () => tunnels(node.execRoot).length === 0);
  t.deepEqual(await node.driver.call('warnings'), []);
});
