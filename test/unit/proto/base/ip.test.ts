import test from 'ava';
import { Address4, Address6 } from 'ip-address';
import {
  containsAddress,
  firstFreeSubnet,
  formatAddress,
  formatSubnet,
  overlaps,
  parseAddress,
  parseAddress6,
  parseSubnet,
  subnet6Of,
  subnetOf,
} from '#proto/base/ip.ts';
import fc from '#test/support/fast-check.ts';

test('subnets: have the ends that the library computes, in both families', async (t) => {
  await fc.assert(
    fc.property(fc.ipV4(), fc.nat(32), fc.ipV6(), fc.nat(126), (ip, bits, ip6, bits6) => {
      t.is(formatAddress(parseAddress(ip) ?? 0), ip);
      const pairs = [
        [subnetOf(`${ip}/${bits}`), new Address4(`${ip}/${bits}`)],
        [subnet6Of(`${ip6}/${bits6}`), new Address6(`${ip6}/${bits6}`)],
      ] as const;
      for (const [{ first, last }, expected] of pairs) {
        t.is(BigInt(first), expected.startAddress().bigInt());
        t.is(BigInt(last), expected.endAddress().bigInt());
      }
    }),
  );
});

test('subnets: are written without host bits, in the kernel’s notation', (t) => {
  t.is(formatSubnet(subnetOf('10.1.2.3/16')), '10.1.0.0/16');
  t.is(formatSubnet(subnet6Of('FD00:0a::9/64')), 'fd00:a::/64');
});

test('subnets: overlap if one contains the other, and contain no address of the other family', (t) => {
  t.true(overlaps(subnetOf('10.0.0.0/8'), subnetOf('10.9.0.0/16')));
  t.false(overlaps(subnetOf('10.0.0.0/24'), subnetOf('10.0.1.0/24')));
  t.true(overlaps(subnet6Of('fd00::/16'), subnet6Of('fd00:a::/64')));
  t.false(overlaps(subnet6Of('fd00:b::/64'), subnet6Of('fd00:a::/64')));
  t.false(containsAddress(subnet6Of('::/0'), 1));
});

test('parsing: invalid text is refused', (t) => {
  for (const wrong of ['10.0.0.0', '10.0.0/8', '10.0.0.0/33', '256.0.0.0/8', '010.0.0.0/8', '10.0.0.0/8/8'])
    t.is(parseSubnet(wrong), undefined);
  t.is(parseAddress6('fd00::1/64'), undefined);
  for (const wrong of ['10.0.0.0/8', 'fd00::', 'fd00::/127', 'fd00::/200', 'x/64'])
    t.throws(() => subnet6Of(wrong), { message: `invalid CIDR address: ${wrong}` });
});

test('first free subnet: skips smaller and larger taken subnets, and never leaves the pool', (t) => {
  const taken = ['10.0.0.128/25', '10.0.1.0/30', '10.0.2.0/23'].map(subnetOf);
  t.deepEqual(firstFreeSubnet(subnetOf('10.0.0.0/16'), 24, taken), subnetOf('10.0.4.0/24'));
  t.is(firstFreeSubnet(subnetOf('10.0.0.0/22'), 24, taken), undefined);
  t.is(firstFreeSubnet(subnetOf('10.0.0.0/24'), 16, []), undefined);
});
