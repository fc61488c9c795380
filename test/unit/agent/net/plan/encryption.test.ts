import test from 'ava';
import { tunnelConfigOf } from '#agent/net/encryption/overlay-encryption.ts';
import { makePlan } from '#agent/net/plan/plan.ts';
import { seededRandom } from '#proto/base/random.ts';
import { type EncryptionMode, newEncryption } from '#proto/types/encryption.ts';
import { Cluster, NETWORK } from '#test/support/net/cluster.ts';
import { containerOnOverlay, itemText, planInputOf } from '#test/support/net/plan-input.ts';

/** Returns the input of a node with a container on an encrypted network. */
function inputWith(mode: EncryptionMode, mtu?: string) {
  const cluster = new Cluster([1, 2, 3]);
  const options = { encrypted: '', ...(mtu && { 'com.docker.network.driver.mtu': mtu }) };
  const encryption = newEncryption(mode, 0, seededRandom(1));
  cluster.networks.set(NETWORK.id, { ...NETWORK, options, encryption });
  return planInputOf(cluster.stateFor(1), [containerOnOverlay('a', '10.0.1.11', 1)]);
}

function routerItems(input: ReturnType<typeof inputWith>): string[] {
  const plan = makePlan(input);
  const parts = [...plan.fragments.values()].flatMap((fragment) => fragment.get(`net-${NETWORK.id}`) ?? []);
  return parts.flatMap(({ items }) => items.map(itemText));
}

test('router of an encrypted network: has a TAP device, with routes and neighbours but no forwarding entries', (t) => {
  const items = routerItems(inputWith('userspace'));
  t.true(items.includes('link set dev vx0 mtu 1432 group 0 up'), items.join('\n'));
  t.true(items.includes('neigh replace 169.254.0.2 lladdr 02:5a:0a:5a:00:02 dev vx0 nud permanent'));
  t.false(items.some((item) => item.startsWith('fdb')));
});

test('MTU of an encrypted network: leaves room for encryption, and a chosen one can only be smaller', (t) => {
  const mtuOf = (mode: EncryptionMode, mtu?: string): string =>
    /mtu (\d+)/.exec(
      routerItems(inputWith(mode, mtu)).find((item) => item.startsWith('link set dev vx0')) ?? '',
    )?.[1] ?? '';
  t.deepEqual(
    [mtuOf('userspace'), mtuOf('userspace', '1300'), mtuOf('userspace', '1500')],
    ['1432', '1300', '1432'],
  );
  t.deepEqual([mtuOf('esp'), mtuOf('esp', '1300'), mtuOf('esp', '9000')], ['1416', '1300', '1416']);
});

test('tunnel process: gets the keys of the networks that it encrypts, and the addresses of the peers', (t) => {
  const input = inputWith('userspace');
  const config = tunnelConfigOf(input, makePlan(input).context);
  t.like(config, { local: '10.90.0.1', port: 4790, peers: ['10.90.0.2', '10.90.0.3'] });
  t.deepEqual(
    config.networks.map(({ vni, device, sendingKey, keys }) => [vni, device, sendingKey, keys.length]),
    [[NETWORK.vni, 'vx0', 1, 3]],
  );
  const other = inputWith('esp');
  t.deepEqual(tunnelConfigOf(other, makePlan(other).context).networks, []);
});

test('ESP: packets in clear are dropped also from and to unknown nodes', (t) => {
  const tableOf = (mode: EncryptionMode): string =>
    makePlan(inputWith(mode)).fragments.get('node')?.get('node')?.base ?? '';
  t.regex(tableOf('esp'), /udp dport 4791 meta ipsec missing drop/);
  t.regex(tableOf('esp'), /udp dport 4791 rt ipsec missing drop/);
  t.notRegex(tableOf('userspace'), /ipsec/);
});
