import test from 'ava';
import { newSwarm } from '#deploy/node/swarm/founding.ts';
import { type InitRequest, initRequest } from '#manager/api/convert/swarm-requests.ts';
import { createRootCa } from '#manager/ca/root.ts';
import { systemClock } from '#proto/base/clock.ts';
import { seededRandom } from '#proto/base/random.ts';

const modules = { clock: systemClock, random: seededRandom(1) };

function asked(more: object): InitRequest {
  return initRequest({ ListenAddr: '0.0.0.0:2377', AdvertiseAddr: '10.0.0.1', ...more });
}

test('a swarm begins with what was asked for beside the defaults', async (t) => {
  const { changes } = await newSwarm(
    asked({ Spec: { Orchestration: { TaskHistoryRetentionLimit: 2 } } }),
    modules,
  );
  const cluster = changes.find((change) => change.kind === 'putCluster')?.cluster;
  t.is(cluster?.spec.taskHistoryPerSlot, 2);
  t.is(cluster?.spec.name, 'default');
});

test('a swarm that locks its managers begins with a key, any other with none', async (t) => {
  const keyOf = async (body: object): Promise<string | undefined> => {
    const { changes } = await newSwarm(asked(body), modules);
    return changes.find((change) => change.kind === 'putCluster')?.cluster.unlockKey;
  };
  t.is(Buffer.from((await keyOf({ AutoLockManagers: true })) ?? '', 'base64').length, 32);
  t.is(await keyOf({}), undefined);
});

test('a swarm is not made with settings that could not be updated to', async (t) => {
  const spec = { CAConfig: { NodeCertExpiry: 1_000_000_000 } };
  await t.throwsAsync(newSwarm(asked({ Spec: spec }), modules), {
    message: 'minimum certificate expiry time is: 1h0m0s',
  });
});

test('a swarm begins with the root certificate that the user supplies', async (t) => {
  const { certificate, key } = await createRootCa(modules);
  const Spec = { CAConfig: { SigningCACert: certificate, SigningCAKey: key } };
  const { identity } = await newSwarm(asked({ Spec }), modules);
  t.is(identity.roots, certificate);
});

async function rangesOf(body: object, routes: readonly string[] = []): Promise<unknown> {
  const { changes } = await newSwarm(asked(body), modules, routes);
  const mesh = changes.find((change) => change.kind === 'putCluster')?.cluster.meshPool;
  const ingress = changes.find((change) => change.kind === 'putNetwork')?.network.spec.ipam?.configs?.[0];
  return [mesh, ingress?.subnet, ingress?.gateway];
}

test('ingress: gets the first subnet of the default address pool', async (t) => {
  t.deepEqual(await rangesOf({}), ['248.0.0.0/10', '10.0.0.0/24', '10.0.0.1']);
  t.deepEqual(await rangesOf({ DefaultAddrPool: ['172.28.0.0/16'], SubnetSize: 26 }), [
    '248.0.0.0/10',
    '172.28.0.0/26',
    '172.28.0.1',
  ]);
  t.deepEqual(await rangesOf({ MeshAddrPool: '10.0.3.4/12' }), ['10.0.0.0/12', '10.16.0.0/24', '10.16.0.1']);
});

test('mesh pool: the default avoids the routes of the machine, but not the halves of a default route', async (t) => {
  t.like(await rangesOf({}, ['248.1.0.0/16', '0.0.0.0/1', '128.0.0.0/1']), ['248.64.0.0/10']);
  t.like(await rangesOf({ DefaultAddrPool: ['248.0.0.0/9'] }), ['248.128.0.0/10']);
});

for (const [body, message] of [
  [{ MeshAddrPool: 'mesh' }, /invalid mesh address pool mesh: expected an IPv4 subnet from \/8 to \/18/],
  [{ MeshAddrPool: '10.64.0.0/24' }, /each node takes a \/20/],
  [{ MeshAddrPool: '127.0.0.0/10' }, /cannot have the addresses 127.0.0.0\/8/],
  [{ MeshAddrPool: '192.168.0.0/16' }, /this machine has a route to 192.168.1.0\/24/],
  [{ MeshAddrPool: '10.0.0.0/8' }, /leaves no subnet in the default address pool/],
  [{ DefaultAddrPool: ['10.5.0.0/25'] }, /10.5.0.0\/25 is smaller than its subnets of \/24/],
  [{ Spec: { CAConfig: { SigningCACert: 'PEM' } } }, /SigningCACert and SigningCAKey only together/],
] as const)
  test(`init: refuses ${JSON.stringify(body)}`, async (t) => {
    await t.throwsAsync(rangesOf(body, ['192.168.1.0/24']), { message });
  });
