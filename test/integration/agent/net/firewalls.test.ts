import test from 'ava';
import { lanAddress } from '#test/support/net/cluster.ts';
import { OTHER_FIREWALLS, runIn } from '#test/support/net/other-firewalls.ts';
import type { Remote } from '#test/support/net/remote.ts';
import { containerId, OUTSIDE_CLIENT, Topology } from '#test/support/net/topology.ts';
import { eventually, waitFor } from '#test/support/wait-for.ts';

/* Containers on nodes with other firewalls, one node per firewall. */

const BRIDGE = { id: 'e'.repeat(64), name: 'other', driver: 'bridge', internal: false } as const;
const SUBNETS = { subnet: '172.18.0.0/16', ipv6: { subnet: 'fd00:18::/64', gateway: 'fd00:18::1' } };
const SHORT = { timeoutMs: 2_000 };
const PORT = { protocol: 'tcp' as const, containerPort: 80, hostPort: 8080, hostIp: '' };

let topology: Topology;
let web: Remote;
let ext: Remote;

test.before(async () => {
  topology = new Topology('fw', 1);
  const node = topology.node(1);
  topology.run(node.netns, 'ip addr add fd00:90::1/64 dev eth0 nodad');
  topology.run(topology.ext, 'ip addr add fd00:90::2/64 dev eth0 nodad');
  await node.open();
  await node.net('createLocal', { ...BRIDGE, ...SUBNETS });
  const sandbox = await node.net('openSandbox', {
    ...{ containerId: containerId(), names: ['web'], mesh: false, ports: [PORT] },
    attachments: [{ networkId: BRIDGE.id, aliases: [] }],
  });
  web = topology.probe(sandbox.netnsPath);
  ext = topology.probe(topology.ext);
  await Promise.all([web.call('serve', 'web', 80), ext.call('serve', 'ext', 80)]);
});

test.after.always(async () => {
  await topology?.[Symbol.asyncDispose]();
});

/**
 * Returns the results of a request to a published port, of IPv4 and IPv6 requests to the outside, and of a query to the
 * resolver.
 */
async function reached(): Promise<string[]> {
  return await Promise.all([
    ext.call<string>('ask', lanAddress(1), 8080, SHORT),
    web.call<string>('ask', OUTSIDE_CLIENT, 80, SHORT),
    web.call<string>('ask', 'fd00:90::2', 80, SHORT),
    web.call<string>('askDns', 'web', 'A', 'udp', SHORT),
  ]);
}

const ALL = [`web ${OUTSIDE_CLIENT}`, `ext ${lanAddress(1)}`, 'ext fd00:90::1', '172.18.0.2'];

for (const firewall of OTHER_FIREWALLS) {
  test.serial(`${firewall.name}: containers keep their network, also after a reload`, async (t) => {
    const { netns, driver } = topology.node(1);
    t.teardown(() => firewall.end(netns));
    for (const _ of ['load', 'reload']) {
      firewall.load(netns);
      await waitFor('Shoal is let through', () => firewall.show(netns).includes('shoal'));
      await waitFor('its own table is there', () =>
        runIn(netns, ['nft', 'list', 'tables']).includes('ip6 shoal'),
      );
      // If the check ran during the reload, the next check adds the missing rules.
      await waitFor('containers have their network', async () => `${await reached()}` === `${ALL}`);
    }
    await eventually(t, () => driver.call<string[]>('problems'), []);
  });
}

test.serial('teardown: restores the other firewalls', async (t) => {
  const node = topology.node(1);
  const { netns, opts } = node;
  const all = OTHER_FIREWALLS.filter(({ name }) => /^(ufw|firewalld)/.test(name));
  await node.driver.call('dispose');
  for (const firewall of all) firewall.load(netns);
  const before = all.map((firewall) => firewall.show(netns));
  await node.restart('kill', []);
  t.true(all.every((firewall) => firewall.show(netns).includes('shoal')));
  await node.driver.call('dispose');
  await node.driver.call('teardown', opts);
  t.deepEqual(
    all.map((firewall) => firewall.show(netns)),
    before,
  );
});
