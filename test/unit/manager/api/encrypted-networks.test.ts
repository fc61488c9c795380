import test from 'ava';
import { nextWireguardStage, withWireguard } from '#manager/orchestrator/nodes/wireguard.ts';
import type { Cluster } from '#proto/types/objects.ts';
import type { ClusterWireguard } from '#proto/types/wireguard.ts';
import { ApiLab } from './lab.ts';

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

test('rotation of keys: needs an encrypted network, and each one is counted for the nodes', async (t) => {
  await using lab = await ApiLab.open();
  await create(lab, 'plain');
  await create(lab, 'safe', { encrypted: '' });
  await t.throwsAsync(lab.control.networks.rotateKeys('plain'), { message: /is not encrypted/ });
  await lab.control.networks.rotateKeys('safe');
  await lab.control.cluster.enableWireguard(4_000);
  await lab.control.networks.rotateKeys('safe');
  t.deepEqual(lab.view.cluster?.wireguard, { port: 4_000, stage: 'accept', keyRotations: 2 });
});
