import test from 'ava';
import { chooseAddresses } from '#deploy/cli/fleet/nat.ts';

const CLOUD = [
  { inner: '172.31.0.5', outer: '203.0.113.5' },
  { inner: '172.31.16.6', outer: '203.0.113.6' },
];
const PUBLIC = { inner: '198.51.100.1', outer: '198.51.100.1' };

test('1:1 NAT: servers of one cloud keep their private addresses', (t) => {
  t.deepEqual(chooseAddresses(CLOUD, []), ['172.31.0.5', '172.31.16.6']);
  t.deepEqual(chooseAddresses(CLOUD, ['10.1.0.1', '']), ['172.31.0.5', '172.31.16.6']);
});

test('1:1 NAT: beside a host or node on the Internet, servers take their public addresses', (t) => {
  t.deepEqual(chooseAddresses([...CLOUD, PUBLIC], []), ['203.0.113.5', '203.0.113.6', PUBLIC.inner]);
  t.deepEqual(chooseAddresses(CLOUD, [PUBLIC.inner]), ['203.0.113.5', '203.0.113.6']);
});

test('1:1 NAT: a public address, a given one and a missing one stay', (t) => {
  const hosts = [
    { ...PUBLIC, outer: '203.0.113.9' },
    { inner: '10.0.0.1' },
    { inner: '', outer: '203.0.113.7' },
  ];
  t.deepEqual(chooseAddresses(hosts, ['198.51.100.2']), [PUBLIC.inner, '10.0.0.1', '']);
});
