import test from 'ava';
import type { Sandbox } from '#agent/core/networks/node-network.ts';
import { runIn } from '#test/support/net/other-firewalls.ts';
import { containerId, OUTSIDE_CLIENT, Topology } from '#test/support/net/topology.ts';

const COUNT_SIZE = `table ip seen { chain in { type filter hook input priority 0;
  tcp flags syn tcp option maxseg size 1410 counter; }; }`;

function bridge(number: number) {
  const [id, name, subnet] = [String(number).repeat(64), `net${number}`, `172.2${number}.0.0/16`];
  return { id, name, subnet, driver: 'bridge', internal: false } as const;
}

function mtuIn({ netnsPath }: Sandbox): number {
  return JSON.parse(runIn(netnsPath, ['ip', '-j', 'link', 'show', 'eth0']))[0].mtu;
}

test('MTU: bridges take that of the default route, and running containers keep theirs and get smaller segments', async (t) => {
  await using topology = new Topology('mtu', 1);
  const node = topology.node(1);
  const startOn = async (number: number, more = {}): Promise<Sandbox> => {
    await node.net('createLocal', { ...bridge(number), ...more });
    return await node.net('openSandbox', {
      ...{ containerId: containerId(), names: [], mesh: false, ports: [] },
      attachments: [{ networkId: bridge(number).id, aliases: [] }],
    });
  };
  topology.run(node.netns, 'ip route replace default dev eth0');
  await node.open();
  const running = await startOn(1);
  topology.run(node.netns, 'ip link set eth0 mtu 1450');
  const later = [await startOn(1), await startOn(2), await startOn(3, { mtu: 9_000 })];
  t.deepEqual([running, ...later].map(mtuIn), [1_500, 1_500, 1_450, 9_000]);

  runIn(topology.ext, ['nft', COUNT_SIZE]);
  await topology.probe(running.netnsPath).call('ask', OUTSIDE_CLIENT, 80);
  t.regex(runIn(topology.ext, ['nft', 'list', 'table', 'seen']), /counter packets [1-9]/);

  topology.run(node.netns, 'ip route add 128.0.0.0/1 dev eth0 mtu 1380');
  t.is(mtuIn(await startOn(4)), 1_380);
});
