import test from 'ava';
import { type SwarmSettings, withCurrentAddresses } from '#deploy/node/swarm/swarm-settings.ts';

const ANYWHERE = { host: '0.0.0.0', port: 2377 };

function settingsAt(advertiseHost: string, more: Partial<SwarmSettings> = {}): SwarmSettings {
  return {
    ...{ listen: ANYWHERE, raftPort: 2378, peerPort: 7946, advertiseHost, dataPathAddr: advertiseHost },
    ...more,
  };
}

const ON_ETH0 = { advertiseDevice: 'eth0', dataPathDevice: 'eth0' };

test('addresses: the interfaces of an older release’s settings are recorded', (t) => {
  const now = new Map([['eth0', ['10.0.0.1']]]);
  t.deepEqual(withCurrentAddresses(settingsAt('10.0.0.1'), now), settingsAt('10.0.0.1', ON_ETH0));
});

test('addresses: an address that is gone is replaced by the one that its interface has', (t) => {
  const now = new Map([
    ['docker0', ['172.17.0.1']],
    ['eth0', ['10.0.0.77', '10.0.0.78']],
  ]);
  t.deepEqual(
    withCurrentAddresses(settingsAt('10.0.0.1', ON_ETH0), now),
    settingsAt('10.0.0.77', { ...ON_ETH0, formerHost: '10.0.0.1' }),
  );
  const own = { listen: { host: '10.0.0.1', port: 2377 }, ...ON_ETH0 };
  t.is(withCurrentAddresses(settingsAt('10.0.0.1', own), now).listen.host, '10.0.0.77');
});

test('addresses: kept while the interface has none, and if they were never on an interface', (t) => {
  const offline = settingsAt('10.0.0.1', ON_ETH0);
  t.deepEqual(withCurrentAddresses(offline, new Map([['lo', []]])), offline);
  const behindNat = settingsAt('198.51.100.7');
  t.deepEqual(withCurrentAddresses(behindNat, new Map([['eth0', ['10.0.0.1']]])), behindNat);
});

test('addresses: one that has moved to another interface is kept', (t) => {
  const now = new Map([
    ['eth0', ['10.0.0.5']],
    ['bond0', ['10.0.0.1']],
  ]);
  const { advertiseHost, advertiseDevice } = withCurrentAddresses(settingsAt('10.0.0.1', ON_ETH0), now);
  t.deepEqual([advertiseHost, advertiseDevice], ['10.0.0.1', 'bond0']);
});
