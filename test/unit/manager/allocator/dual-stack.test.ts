import test from 'ava';
import { ipv4AddressFor, withIpv6 } from '#manager/allocator/dual-stack.ts';
import { checkAddressing } from '#manager/allocator/networks.ts';
import { networkView } from '#manager/api/convert/network.ts';
import type { Network } from '#proto/types/objects.ts';
import type { IpamConfig, NetworkSpec } from '#proto/types/specs.ts';
import { networkRow } from '../leader/rows.ts';
import { SimulatedCluster } from '../leader/simulated-cluster.ts';

function created(sim: SimulatedCluster, name: string, configs: readonly IpamConfig[] = []): Network {
  const spec: Partial<NetworkSpec> = { ipv6: true, ipam: { configs } };
  sim.commit([{ kind: 'putNetwork', network: networkRow(name, spec) }]);
  sim.settle();
  return sim.view.networks.byName(name) as Network;
}

test('IPv6 subnet: the requested one, or one for local use that each network has alone', (t) => {
  const sim = new SimulatedCluster();
  const six = created(sim, 'six', [{ subnet: 'fd00:1::/64' }]);
  t.deepEqual(six.ipam, [
    { subnet: '10.0.1.0/24', gateway: '10.0.1.1' },
    { subnet: 'fd00:1::/64', gateway: 'fd00:1::1' },
  ]);
  t.deepEqual((networkView(six).IPAM as { Config: unknown }).Config, [
    { Subnet: '10.0.1.0/24', Gateway: '10.0.1.1' },
    { Subnet: 'fd00:1::/64', Gateway: 'fd00:1::1' },
  ]);
  const [one, two] = ['one', 'two'].map((name) => created(sim, name).ipam?.[1]);
  t.regex(one?.subnet ?? '', /^fd[0-9a-f:]+::\/64$/);
  t.regex(one?.gateway ?? '', /^fd[0-9a-f:]+::1$/);
  t.not(one?.subnet, two?.subnet);
});

test('IPv6 addresses: have the number of the IPv4 address, in both directions', (t) => {
  const sim = new SimulatedCluster();
  const six = created(sim, 'six', [{ subnet: '10.7.0.0/24' }, { subnet: 'fd00:1::/64' }]);
  t.deepEqual(withIpv6(six, '10.7.0.16/24'), ['10.7.0.16/24', 'fd00:1::10/64']);
  t.is(ipv4AddressFor(six, 'fd00:1::10'), '10.7.0.16');
  t.throws(() => ipv4AddressFor(six, 'fd00:2::10'), { message: /^no configured subnet contains/ });
  t.throws(() => ipv4AddressFor(six, 'fd00:1::1:0'), {
    message: /has no counterpart: .* choose one from fd00:1::2 to fd00:1::fe$/,
  });
  const plain = { ...six, spec: { ...six.spec, ipv6: false } };
  t.deepEqual(withIpv6(plain, '10.7.0.16/24'), ['10.7.0.16/24']);
});

test('IPv6 settings: small, overlapping and invalid subnets are refused', (t) => {
  const sim = new SimulatedCluster();
  created(sim, 'six', [{ subnet: 'fd00:1::/64' }]);
  const check =
    (subnet: string, more: IpamConfig = {}) =>
    (): void =>
      checkAddressing(sim.view, { name: 'new', ipv6: true, ipam: { configs: [{ subnet, ...more }] } });
  t.notThrows(check('fd00:2::/64'));
  t.throws(check('fd00:1::/56'), { message: /Pool overlaps .* of network 'six'/ });
  t.throws(check('fd00:2::/112'), { message: /is too small, the smallest is \/96/ });
  t.throws(check('fd00:x::/64'), { message: /invalid subnet fd00:x::\/64$/ });
  t.throws(check('fd00:2::/64', { gateway: 'fd00:x::1' }), { message: /invalid gateway fd00:x::1$/ });
});
