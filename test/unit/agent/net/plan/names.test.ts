import test from 'ava';
import { gatewayLink, instanceNames, outerVethName } from '#agent/net/plan/names.ts';

test('default instance: names have no suffix', (t) => {
  t.deepEqual(instanceNames(''), {
    table: 'shoal',
    meshDevice: 'shoal-mesh',
    wireguardDevice: 'shoal-wg',
    translator: { ipv6: 'ipv6-shoal', ipv4: 'ipv4-shoal', client: '169.254.64.0' },
    defaultBridge: 'shoal0',
    insideGroup: 77,
    meshGroup: 78,
    leavingGroup: 79,
    markBase: 0x5a000000,
    balancedSubnet: '240.0.0.0/16',
    rulePriority: 9000,
  });
});

test('other instances: every name differs, and device names have at most 15 characters', (t) => {
  const all = ['', 'blue', 'green', 'a-name-that-is-rather-long', 'UPPER'].map(instanceNames);
  for (const key of Object.keys(all[0] as object) as (keyof (typeof all)[0])[])
    t.is(new Set(all.map((names) => names[key])).size, all.length, key);
  for (const names of all)
    for (const device of [names.meshDevice, names.defaultBridge]) t.true(device.length <= 15, device);
  const id = 'f'.repeat(64);
  for (const device of [gatewayLink(id), outerVethName(id, 99)]) t.true(device.length <= 15, device);
});
