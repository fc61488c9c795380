import test, { type ExecutionContext } from 'ava';
import { type E2eCluster, withCluster } from '#test/support/e2e/e2e-cluster.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';
import { OTHER_FIREWALLS, runIn } from '#test/support/net/other-firewalls.ts';
import { waitFor } from '#test/support/wait-for.ts';

const PORT = 8080;
const VXLAN_IDS = 'com.docker.network.driver.overlay.vxlanid_list';

test('ufw: services, containers, names and networks work, and swarm init needs no address', async (t) => {
  await withCluster(t, { managers: 1, workers: 1 }, async (cluster) => {
    await buildWebImage(cluster, 'm1', '1');
    await cluster.docker('m1', 'network', 'create', '-d', 'overlay', '--attachable', 'front');
    const place = ['--constraint', 'node.hostname==w1', '--network', 'front'];
    await cluster.docker(
      'm1',
      'service',
      'create',
      '-q',
      '--name',
      'web',
      '-p',
      `${PORT}:80`,
      ...place,
      'web:1',
    );
    await networksComeBack(t, cluster);
    for (const _ of ['enable', 'reload']) {
      for (const node of ['m1', 'w1']) loadUfw(cluster, node);
      await waitFor('the service answers', async () => (await cluster.ask('m1', PORT)) === 'version 1');
      t.is(
        await cluster.docker('m1', 'run', '--rm', '--network', 'mine', 'web:1', 'wget', '-qO-', 'db'),
        'version 1',
      );
    }
    t.is(await cluster.docker('m1', 'info', '-f', '{{json .Warnings}}'), 'null');
    const attached = ['run', '--rm', '--network', 'front', 'web:1', 'wget', '-qO-', 'web'];
    t.is(await cluster.docker('m1', ...attached), 'version 1');
    await swarmWithoutAddresses(t, cluster);
  });
});

/** `ufw enable`, after `ufw allow` for the ports that nodes need of each other. */
function loadUfw(cluster: E2eCluster, node: string): void {
  const netns = `/run/netns/${cluster.namespace(node)}`;
  OTHER_FIREWALLS.find(({ name }) => name === 'ufw')?.load(netns);
  const ports = [
    ['tcp', '2377:2378'],
    ['tcp', '7946'],
    ['udp', '4789'],
  ] as const;
  for (const [protocol, port] of ports)
    runIn(netns, ['iptables-nft', '-A', 'ufw-before-input', '-p', protocol, '--dport', port, '-j', 'ACCEPT']);
}

async function networksComeBack(t: ExecutionContext, cluster: E2eCluster): Promise<void> {
  const create = (...args: string[]): Promise<string> => cluster.docker('m1', 'network', 'create', ...args);
  const inspect = (what: string, name: string): Promise<string> =>
    cluster.docker('m1', 'network', 'inspect', '-f', `{{json ${what}}}`, name);
  const subnet = 'fdd1:ac8c:0557:7ce0::/64';
  await create('--ipv6', '--subnet', '172.31.0.0/16', '--subnet', subnet, 'mine');
  t.true((await inspect('.IPAM.Config', 'mine')).includes(`"Subnet":"${subnet}"`));
  await create('-d', 'overlay', '--opt', `${VXLAN_IDS}=5000`, 'numbered');
  t.is(await inspect('.Options', 'numbered'), JSON.stringify({ [VXLAN_IDS]: '5000' }));
  await cluster.docker('m1', 'run', '-d', '--name', 'db', '--network', 'mine', 'web:1');
}

/** Without a default route, no address is preferred. */
async function swarmWithoutAddresses(t: ExecutionContext, cluster: E2eCluster): Promise<void> {
  const { address } = cluster.node('m1');
  await cluster.docker('w1', 'swarm', 'leave');
  await cluster.docker('m1', 'swarm', 'leave', '--force');
  runIn(`/run/netns/${cluster.namespace('m1')}`, ['ip', 'route', 'del', 'default']);
  t.true((await cluster.docker('m1', 'swarm', 'init')).includes(` ${address}:2377`));
  const token = await cluster.docker('m1', 'swarm', 'join-token', '-q', 'worker');
  const join = (...args: string[]) => cluster.try('w1', 'swarm', 'join', '--token', token, ...args);
  t.regex((await join(`${address}:2999`)).err, /could not reach a manager at \S+:2999: /);
  t.regex(
    (await join('--listen-addr', '192.0.2.1', address)).err,
    /192\.0\.2\.1 is not an address of this machine/,
  );
  t.like(await join(address), { code: 0, out: 'This node joined a swarm as a worker.\n' });
}
