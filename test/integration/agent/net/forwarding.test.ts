import { spawn } from 'node:child_process';
import { once } from 'node:events';
import test from 'ava';
import { lanAddress } from '#test/support/net/cluster.ts';
import { runIn } from '#test/support/net/other-firewalls.ts';
import type { Remote } from '#test/support/net/remote.ts';
import { containerId, OUTSIDE_CLIENT, Topology } from '#test/support/net/topology.ts';
import { eventually, waitFor } from '#test/support/wait-for.ts';

/* A node between two networks. `ext` is connected to the first one, `far` only to the second one. */

const BRIDGE = { id: 'e'.repeat(64), name: 'other', driver: 'bridge', internal: false } as const;
const SUBNETS = { subnet: '172.18.0.0/16', ipv6: { subnet: 'fd00:18::/64', gateway: 'fd00:18::1' } };
const PORT = { protocol: 'tcp' as const, containerPort: 80, hostPort: 8080, hostIp: '' };
const FAR = { ipv4: '10.95.0.2', ipv6: 'fd00:95::2' };
const SEND_TO_FAR = `
  const [ipv4, ipv6] = [dgram.createSocket('udp4'), dgram.createSocket('udp6')];
  setInterval(() => {
    ipv4.send('', 9, '${FAR.ipv4}', () => {});
    ipv6.send('', 9, '${FAR.ipv6}', () => {});
  }, 2);
  console.log('sending');`;
const COUNT_PACKETS = `table inet seen { chain input {
  type filter hook input priority 0;
  meta nfproto ipv4 udp dport 9 counter drop;
  meta nfproto ipv6 udp dport 9 counter drop; }; }`;

let topology: Topology;
let ext: Remote;
let web: Remote;

test.before(async () => {
  topology = new Topology('router', 2);
  const [node, far] = [topology.node(1), topology.node(2)];
  topology.run(
    node.netns,
    'ip addr add fd00:90::1/64 dev eth0 nodad',
    `ip link add eth1 type veth peer name eth1 netns ${far.netns}`,
    'ip addr add 10.95.0.1/24 dev eth1',
    'ip addr add fd00:95::1/64 dev eth1 nodad',
    'ip link set eth1 up',
  );
  topology.run(
    far.netns,
    'ip link set eth0 down',
    `ip addr add ${FAR.ipv4}/24 dev eth1`,
    `ip addr add ${FAR.ipv6}/64 dev eth1 nodad`,
    'ip link set eth1 up',
    'ip route add default via 10.95.0.1',
    'ip route add default via fd00:95::1',
  );
  topology.run(
    topology.ext,
    'ip addr add fd00:90::2/64 dev eth0 nodad',
    `ip route add default via ${lanAddress(1)}`,
    'ip route add default via fd00:90::1',
  );
  ext = topology.probe(topology.ext);
  await topology.probe(far.netns).call('serve', 'far', 80);
});

test.after.always(async () => {
  await topology?.[Symbol.asyncDispose]();
});

async function fromExt(): Promise<string[]> {
  const opts = { timeoutMs: 1_000 };
  return await Promise.all([
    ext.call<string>('ask', FAR.ipv4, 80, opts),
    ext.call<string>('ask', FAR.ipv6, 80, opts),
  ]);
}

function setting(name: string, value?: number): string {
  const { netns } = topology.node(1);
  if (value !== undefined) runIn(netns, ['sh', '-c', `echo ${value} >/proc/sys/net/${name}`]);
  return runIn(netns, ['cat', `/proc/sys/net/${name}`]).trim();
}

test.serial('forwarding: works for containers, but not between other networks of the machine', async (t) => {
  const node = topology.node(1);
  setting('ipv6/conf/eth0/accept_ra', 1);
  await node.open();
  await node.net('createLocal', { ...BRIDGE, ...SUBNETS });
  const sandbox = await node.net('openSandbox', {
    ...{ containerId: containerId(), names: ['web'], mesh: false, ports: [PORT] },
    attachments: [{ networkId: BRIDGE.id, aliases: [] }],
  });
  web = topology.probe(sandbox.netnsPath);
  await web.call('serve', 'web', 80);
  t.is(await ext.call('ask', lanAddress(1), 8080), `web ${OUTSIDE_CLIENT}`);
  t.is(await web.call('ask', FAR.ipv4, 80), 'far 10.95.0.1');
  t.is(await web.call('ask', FAR.ipv6, 80), 'far fd00:95::1');
  t.deepEqual(await fromExt(), ['silence', 'silence']);
  t.is(setting('ipv4/ip_forward'), '0');
  t.deepEqual([setting('ipv6/conf/eth0/accept_ra'), setting('ipv6/conf/eth0/forwarding')], ['1', '0']);
});

test.serial(
  'forwarding: another program can switch it on for all networks, and containers keep theirs',
  async (t) => {
    setting('ipv4/ip_forward', 1);
    setting('ipv6/conf/all/forwarding', 1);
    await waitFor(
      'packets pass',
      async () => `${await fromExt()}` === `far ${OUTSIDE_CLIENT},far fd00:90::2`,
    );
    setting('ipv4/ip_forward', 0);
    await waitFor('containers are reached', async () => {
      return (await ext.call('ask', lanAddress(1), 8080, { timeoutMs: 1_000 })) === `web ${OUTSIDE_CLIENT}`;
    });
    t.is((await fromExt())[0], 'silence');
  },
);

test.serial('teardown: switches forwarding off only if Shoal switched it on', async (t) => {
  const node = topology.node(1);
  await node.driver.call('dispose');
  await node.driver.call('teardown', node.opts);
  const names = ['ipv4/conf/eth0/forwarding', 'ipv4/conf/default/forwarding', 'ipv6/conf/all/forwarding'];
  t.deepEqual(
    names.map((name) => setting(name)),
    ['0', '0', '1'],
  );
  setting('ipv4/ip_forward', 1);
  await node.restart('kill', []);
  await eventually(t, fromExt, [`far ${OUTSIDE_CLIENT}`, 'far fd00:90::2']);
  await node.driver.call('dispose');
  await node.driver.call('teardown', node.opts);
  await eventually(t, fromExt, [`far ${OUTSIDE_CLIENT}`, 'far fd00:90::2']);
});

test.serial(
  'forwarding: no packet passes between other networks, from the start to the teardown',
  async (t) => {
    const [node, far] = [topology.node(1), topology.node(2)];
    const switches = ['ipv4/ip_forward', 'ipv6/conf/all/forwarding'];
    for (const name of switches) setting(name, 0);
    runIn(far.netns, ['nft', COUNT_PACKETS]);
    const counts = () => runIn(far.netns, ['nft', 'list table inet seen']).match(/(?<=packets )\d+/g);
    const sender = spawn('nsenter', [`--net=${topology.ext}`, process.execPath, '--eval', SEND_TO_FAR]);
    t.teardown(() => void sender.kill('SIGKILL'));
    await once(sender.stdout, 'data');

    await node.restart('kill', []);
    await node.net('createLocal', { ...BRIDGE, ...SUBNETS });
    t.deepEqual(counts(), ['0', '0'], 'during the start');
    await node.net('removeLocal', BRIDGE.id);
    await node.restart('kill', []);
    t.deepEqual(await fromExt(), ['silence', 'silence'], 'after the last IPv6 network is removed');
    await node.driver.call('dispose');
    await node.driver.call('teardown', node.opts);
    t.deepEqual(counts(), ['0', '0'], 'until the end of the teardown');

    for (const name of switches) setting(name, 1);
    await waitFor('a router passes the same packets', () => counts()?.includes('0') === false);
  },
);
