import test from 'ava';
import { interfaceAddresses } from '#deploy/node/swarm/addresses.ts';
import { controlAddrOf } from '#deploy/node/swarm/manager.ts';
import { directAddress, type SwarmSettings, withAddresses } from '#deploy/node/swarm/swarm-settings.ts';

const SETTINGS: SwarmSettings = {
  ...{ listen: { host: '0.0.0.0', port: 2377 }, raftPort: 2378, peerPort: 7946 },
  ...{ advertiseHost: '127.0.0.1', advertiseDevice: 'eth0', dataPathAddr: '127.0.0.1' },
};

test('settings: a requested address that no interface has is not tied to the interface of the previous one', (t) => {
  const { advertiseDevice: _previous, ...others } = SETTINGS;
  const requested = { listenAddr: '', advertiseAddr: '203.0.113.7' };
  t.deepEqual(withAddresses(SETTINGS, requested), { ...others, advertiseHost: '203.0.113.7' });
});

test('settings: without requested addresses, those that the machine has lost are replaced', (t) => {
  const lost = '203.0.113.7';
  for (const [device, [address = lost]] of interfaceAddresses())
    t.is(withAddresses({ ...SETTINGS, advertiseHost: lost, advertiseDevice: device }).advertiseHost, address);
  t.is(withAddresses({ ...SETTINGS, advertiseHost: lost, advertiseDevice: 'none' }).advertiseHost, lost);
});

test('settings: behind NAT, the data path follows a new advertised address', (t) => {
  const before = { ...SETTINGS, advertiseHost: '203.0.113.7', dataPathAddr: '203.0.113.7' };
  t.is(withAddresses(before, { listenAddr: '', advertiseAddr: '203.0.113.8' }).dataPathAddr, '203.0.113.8');
});

test('settings: an advertised port may differ from the listen port, which the node itself then dials', (t) => {
  const forwarded = withAddresses(SETTINGS, { listenAddr: '', advertiseAddr: '203.0.113.7:4000' });
  t.is(controlAddrOf(forwarded), '203.0.113.7:4000');
  t.is(directAddress(forwarded, '203.0.113.7:4000'), '127.0.0.1:2377');
  t.is(withAddresses(forwarded, { listenAddr: '', advertiseAddr: '203.0.113.7' }).advertisePort, undefined);
  t.is(
    withAddresses(SETTINGS, { listenAddr: '0.0.0.0:4000', advertiseAddr: '203.0.113.7:4000' }).listen.port,
    4000,
  );
});

test('settings: a node reaches its own ports without the router that has its address', (t) => {
  const { advertiseDevice: _none, ...behindNat } = { ...SETTINGS, advertiseHost: '203.0.113.7' };
  t.is(directAddress(behindNat, '203.0.113.7:2377'), '127.0.0.1:2377');
  for (const other of ['203.0.113.8:2377', '203.0.113.7:3377']) t.is(directAddress(behindNat, other), other);
  t.is(directAddress({ ...behindNat, advertiseDevice: 'eth0' }, '203.0.113.7:2377'), '203.0.113.7:2377');
});
