import test from 'ava';
import { nextWireguardStage, withWireguard } from '#manager/orchestrator/nodes/wireguard.ts';
import type { Cluster } from '#proto/types/objects.ts';
import type { ClusterWireguard, NodeWireguard } from '#proto/types/wireguard.ts';
import { descriptionOf } from '#test/support/store-changes.ts';
import { ApiLab, SELF } from './lab.ts';

async function create(lab: ApiLab, Name: string, Options = {}): Promise<void> {
  await lab.networks.create({ Name, Driver: 'overlay', Options });
}

async function setTunnel(lab: ApiLab, wireguard: ClusterWireguard): Promise<void> {
  await lab.write(...withWireguard(lab.view.cluster as Cluster, wireguard).changes);
}

/** Takes the leader's next step, and returns the tunnel's settings afterwards. */
async function step(lab: ApiLab): Promise<ClusterWireguard | undefined> {
  const update = nextWireguardStage(lab.view);
  if (update !== undefined) await lab.write(...update.changes);
  return lab.view.cluster?.wireguard;
}

test('encrypted network: the leader begins the switch to WireGuard, and reverses the way back', async (t) => {
  await using lab = await ApiLab.open();
  await create(lab, 'plain');
  t.is(await step(lab), undefined);
  await create(lab, 'safe', { encrypted: '' });
  t.deepEqual(await step(lab), { port: 51_820, stage: 'accept' });
  await setTunnel(lab, { port: 4_000, stage: 'send', isSwitchingOff: true });
  t.deepEqual(await step(lab), { port: 4_000, stage: 'send' });
});

test('encrypted network: WireGuard can be turned off only after its removal', async (t) => {
  await using lab = await ApiLab.open();
  await create(lab, 'safe', { encrypted: '' });
  await setTunnel(lab, { port: 51_820, stage: 'require' });
  await t.throwsAsync(lab.control.cluster.disableWireguard(), { message: /remove safe first/ });
  await lab.control.networks.remove('safe');
  await lab.control.cluster.disableWireguard();
  t.true(lab.view.cluster?.wireguard?.isSwitchingOff);
});

test('encrypted network: a mistyped option is refused', async (t) => {
  await using lab = await ApiLab.open();
  for (const option of ['Encrypted', 'encrypt', 'secure'])
    await t.throwsAsync(create(lab, 'safe', { [option]: 'true' }), {
      message: new RegExp(`^network safe: unknown option "${option}": expected "encrypted"`),
    });
  t.is(lab.view.networks.byName('safe'), undefined);
  await create(lab, 'safe', { 'com.docker.network.driver.mtu': '1400' });
});

test('rotation of keys: needs an encrypted network and working tunnels, also after an earlier rotation', async (t) => {
  await using lab = await ApiLab.open();
  const rotate = (network = 'safe') => lab.control.networks.rotateKeys(network);
  const report = (more: Partial<NodeWireguard>, state: 'ready' | 'down' = 'ready') => {
    const wireguard = {
      publicKey: '',
      stage: 'require' as const,
      isUserspace: false,
      unreached: [],
      relayed: [],
      ...more,
    };
    const description = { ...descriptionOf('m1'), wireguard };
    return lab.write({ kind: 'setNodeStatus', nodeId: SELF, status: { state }, description });
  };
  await create(lab, 'plain');
  await create(lab, 'safe', { encrypted: '' });
  await t.throwsAsync(rotate('plain'), { message: /is not encrypted/ });
  await report({ stage: 'accept' });
  await t.throwsAsync(rotate(), { message: /WireGuard is not on yet/ });
  await setTunnel(lab, { port: 4_000, stage: 'require' });
  await report({}, 'down');
  await t.throwsAsync(rotate(), { message: /node m1: it is down/ });

  await report({});
  await rotate();
  await t.throwsAsync(rotate(), { message: /node m1: it has not replaced its key yet/ });
  await report({ keyRotations: 1 });
  await rotate();
  t.deepEqual(lab.view.cluster?.wireguard, { port: 4_000, stage: 'require', keyRotations: 2 });
});
