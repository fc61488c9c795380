import test from 'ava';
import { connectionEndOf, proxyHeader } from '#agent/net/proxy/relay.ts';

/* Expected bytes: sections 2.1 and 2.2 of https://www.haproxy.org/download/3.2/doc/proxy-protocol.txt */

const CLIENT = { address: '192.168.0.1', port: 56_324 };
const SERVER = { address: '192.168.0.11', port: 443 };
const CLIENT6 = { address: '2001:db8::1', port: 56_324 };
const SERVER6 = { address: '2001:db8::ff00:42:8329', port: 443 };
const SIGNATURE = '0d0a0d0a000d0a515549540a';

test('version 1: one line of text with the family, both addresses and both ports', (t) => {
  t.is(
    proxyHeader('v1', CLIENT, SERVER).toString('latin1'),
    'PROXY TCP4 192.168.0.1 192.168.0.11 56324 443\r\n',
  );
  t.is(
    proxyHeader('v1', CLIENT6, SERVER6).toString('latin1'),
    'PROXY TCP6 2001:db8::1 2001:db8::ff00:42:8329 56324 443\r\n',
  );
});

test('version 1: the longest header has the 104 bytes that the specification counts', (t) => {
  const end = { address: 'ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff', port: 65_535 };
  t.is(proxyHeader('v1', end, end).length, 104);
});

test('version 2: signature, command, family and length come before addresses and ports', (t) => {
  t.is(
    proxyHeader('v2', CLIENT, SERVER).toString('hex'),
    `${SIGNATURE}2111000c${'c0a80001'}${'c0a8000b'}${'dc04'}${'01bb'}`,
  );
  t.is(
    proxyHeader('v2', CLIENT6, SERVER6).toString('hex'),
    `${SIGNATURE}21210024${'20010db8000000000000000000000001'}${'20010db8000000000000ff0000428329'}${'dc04'}${'01bb'}`,
  );
});

test('ends of a connection: IPv4 addresses lose the form of IPv6, link-local ones the name of the device', (t) => {
  t.deepEqual(connectionEndOf('::ffff:10.0.0.1', 80), { address: '10.0.0.1', port: 80 });
  t.deepEqual(connectionEndOf('fe80::1%eth0', 80), { address: 'fe80::1', port: 80 });
  t.deepEqual(connectionEndOf('::1', 80), { address: '::1', port: 80 });
});
