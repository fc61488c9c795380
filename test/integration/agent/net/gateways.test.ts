import test from 'ava';
import type { LocalNetwork, Sandbox, SandboxRequest } from '#agent/core/networks/node-network.ts';
import { lanAddress } from '#test/support/net/cluster.ts';
import type { Remote } from '#test/support/net/remote.ts';
import { containerId, OUTSIDE_CLIENT, Topology } from '#test/support/net/topology.ts';
import { waitFor } from '#test/support/wait-for.ts';

/* The ways between a bridge and the outside: gateway modes, source addresses, and bridges without IPv4. */

const NODE6 = 'fd00:90::1';
const OUTSIDE6 = 'fd00:90::2';
const SHORT = { timeoutMs: 300 };

let topology: Topology;
let ext: Remote;
let host: Remote;

test.before(async () => {
  topology = new Topology('gateways', 1);
  const node = topology.node(1);
  topology.run(node.netns, `ip addr add ${NODE6}/64 dev eth0 nodad`);
  topology.run(
    topology.ext,
    `ip addr add ${OUTSIDE6}/64 dev eth0 nodad`,
    `ip route add 172.30.0.0/16 via ${lanAddress(1)}`,
    `ip route add fd00:30::/32 via ${NODE6}`,
  );
  await node.open();
  host = topology.probe(node.netns);
  ext = topology.probe(topology.ext);
  await ext.call('serve', 'outside', 80);
});

test.after.always(async () => {
  await topology?.[Symbol.asyncDispose]();
});

/** Creates a bridge with the subnets 172.30.N.0/24, unless `withIpv4` is false, and fd00:30:N::/64. */
async function bridge(n: number, more: Partial<LocalNetwork>, withIpv4 = true): Promise<string> {
  const id = String(n).repeat(64);
  await topology.node(1).net('createLocal', {
    ...{ id, name: `net${n}`, driver: 'bridge', internal: false },
    ...(withIpv4 && { subnet: `172.30.${n}.0/24` }),
    ipv6: { subnet: `fd00:30:${n}::/64`, gateway: `fd00:30:${n}::1` },
    ...more,
  });
  return id;
}

/** Starts a container that serves its name at port 80. */
async function start(
  name: string,
  networkId: string,
  ports: SandboxRequest['ports'] = [],
): Promise<{ sandbox: Sandbox; web: Remote }> {
  const request = { containerId: containerId(), names: [name], dns: [], ports, mesh: false };
  const sandbox = await topology
    .node(1)
    .net('openSandbox', { ...request, attachments: [{ networkId, aliases: [] }] });
  const web = topology.probe(sandbox.netnsPath);
  await web.call('serve', name, 80);
  return { sandbox, web };
}

function port(hostPort: number, hostIp = ''): SandboxRequest['ports'][number] {
  return { protocol: 'tcp', containerPort: 80, hostPort, hostIp };
}

/** Repeats the request until it is answered: a new bridge forwards IPv6 only when its link-local address is confirmed. */
function answer(from: Remote, address: string, at = 80): Promise<string> {
  return waitFor(`${address} answers`, async () => {
    const text = await from.call<string>('ask', address, at);
    return text.includes(' ') ? text : undefined;
  });
}

test.serial(
  'without IPv4: containers have only IPv6, resolve names, and publish ports for IPv6',
  async (t) => {
    const id = await bridge(1, {}, false);
    const a = await start('a', id, [port(8080)]);
    const b = await start('b', id);
    t.like(a.sandbox.attachments[0], { address: '', gateway: '', ipv6: { address: 'fd00:30:1::2/64' } });
    t.is(topology.run(a.sandbox.netnsPath, 'ip -4 -o addr show dev eth0'), '');
    t.is(topology.run(a.sandbox.netnsPath, 'ip -4 route'), '');
    for (const transport of ['udp', 'tcp'])
      t.is(await b.web.call('askDns', 'a', 'AAAA', transport), 'fd00:30:1::2');
    t.is(await b.web.call('askDns', 'a', 'A', 'udp'), '');
    t.is(await answer(b.web, OUTSIDE6), `outside ${NODE6}`);
    t.is(await b.web.call('ask', OUTSIDE_CLIENT, 80), 'ENETUNREACH');
    t.deepEqual(a.sandbox.ports, [port(8080, '::')]);
    t.is(await answer(ext, NODE6, 8080), `a ${OUTSIDE6}`);
    await t.throwsAsync(start('c', id, [port(8081, '127.0.0.1')]), { message: /to an IPv6-only container/ });
    await topology.node(1).restart('kill', [a.sandbox, b.sandbox]);
    t.is(await a.web.call('askDns', 'b', 'AAAA', 'udp'), 'fd00:30:1::3', 'after a restart');
  },
);

test.serial('source addresses: connections to the outside have them', async (t) => {
  const sourceAddresses = [lanAddress(55), 'fd00:90::55'];
  topology.run(
    topology.node(1).netns,
    `ip addr add ${lanAddress(55)}/24 dev eth0`,
    'ip addr add fd00:90::55/64 dev eth0 nodad preferred_lft 0',
  );
  const { web } = await start('web', await bridge(2, { sourceAddresses }));
  t.is(await answer(web, OUTSIDE_CLIENT), `outside ${lanAddress(55)}`);
  t.is(await answer(web, OUTSIDE6), 'outside fd00:90::55');
  t.is(await ext.call('ask', '172.30.2.2', 80, SHORT), 'silence', 'the mode nat keeps the address closed');
});

test.serial(
  "routed: only published ports are open, at the container's address, and nothing is translated",
  async (t) => {
    const id = await bridge(3, { gatewayMode: 'routed', gatewayMode6: 'routed' });
    const open = await start('open', id, [port(8083)]);
    await start('closed', id);
    t.deepEqual(open.sandbox.ports, [port(0), port(0, '::')]);
    t.is(await answer(ext, '172.30.3.2'), `open ${OUTSIDE_CLIENT}`);
    t.is(await answer(ext, 'fd00:30:3::2'), `open ${OUTSIDE6}`);
    t.is(await ext.call('ask', lanAddress(1), 8083), 'ECONNREFUSED');
    for (const address of ['172.30.3.3', 'fd00:30:3::3'])
      t.is(await ext.call('ask', address, 80, SHORT), 'silence');
    t.is(await answer(open.web, OUTSIDE_CLIENT), 'outside 172.30.3.2');
    t.is(await answer(open.web, OUTSIDE6), 'outside fd00:30:3::2');
  },
);

test.serial(
  "nat-unprotected: every port is open at the container's address, in that family only",
  async (t) => {
    const { web } = await start('web', await bridge(4, { gatewayMode: 'nat-unprotected' }));
    t.is(await answer(ext, '172.30.4.2'), `web ${OUTSIDE_CLIENT}`);
    t.is(await ext.call('ask', 'fd00:30:4::2', 80, SHORT), 'silence');
    t.is(await answer(web, OUTSIDE_CLIENT), `outside ${lanAddress(1)}`);
  },
);

test.serial(
  'isolated: containers reach each other by name, and nothing of the node but its resolver',
  async (t) => {
    const id = await bridge(5, {
      ...{ internal: true, gatewayMode: 'isolated', unaddressed: true, bridgeName: 'apart' },
      ...{ subnet: '172.30.5.0/31', ipv6: { subnet: 'fd00:30:5::/64' } },
    });
    const [a, b] = [await start('a', id), await start('b', id)];
    t.is(topology.run(topology.node(1).netns, 'ip -o addr show dev apart'), '');
    t.is(await b.web.call('askDns', 'a', 'A', 'udp'), '172.30.5.0');
    t.is(await answer(b.web, '172.30.5.0'), 'a 172.30.5.1');
    t.is(await answer(b.web, 'fd00:30:5::1'), 'a fd00:30:5::2');
    await host.call('serve', 'node', 81);
    topology.run(a.sandbox.netnsPath, 'ip route add default dev eth0');
    t.is(await a.web.call('ask', lanAddress(1), 81, SHORT), 'silence');
  },
);
