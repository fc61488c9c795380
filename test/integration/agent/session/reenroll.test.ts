import test from 'ava';
import { newPrivateKey, signingRequest } from '#agent/session/keys.ts';
import { issueCertificate, requestedKey } from '#manager/ca/issue.ts';
import { crossSign } from '#manager/ca/root.ts';
import { withoutStoredFields } from '#manager/store/unstored.ts';
import { systemClock } from '#proto/base/clock.ts';
import { systemRandom } from '#proto/base/random.ts';
import { keyDigest } from '#proto/rpc/certificates.ts';
import type { TlsIdentity } from '#proto/rpc/types.ts';
import { type NodeId, newId } from '#proto/types/ids.ts';
import type { RootCa } from '#proto/types/objects.ts';
import { testCa } from '../../../support/certificates.ts';
import { openTestCluster, type TestCluster, until } from '../../../support/managers.ts';

/* Nodes that return with a certificate that managers do not accept any more. */

const DAY_MS = 24 * 3_600_000;
const PERIOD_MS = 20_000;

interface Absentee {
  readonly nodeId: NodeId;
  readonly identity: TlsIdentity;
}

/** A node of the cluster that was off since its certificate of 90 days was issued, `days` ago. */
async function absentee({ ca, at }: TestCluster, days: number): Promise<Absentee> {
  const key = newPrivateKey();
  const publicKey = await requestedKey(await signingRequest(key));
  const nodeId = newId<'node'>(systemRandom);
  const clock = { wallMs: () => systemClock.wallMs() - days * DAY_MS };
  const subject = { nodeId, role: 'worker', clusterId: ca.clusterId, lifetimeMs: 90 * DAY_MS } as const;
  const { certificate } = await issueCertificate(ca.root, subject, publicKey, {
    clock,
    random: systemRandom,
  });
  const node = {
    id: nodeId,
    spec: { role: 'worker', availability: 'active' },
    role: 'worker',
    status: { state: 'down' },
    certificateKey: keyDigest(publicKey),
  } as const;
  await at.store.update({ changes: [{ kind: 'putNode', node }] });
  return { nodeId, identity: { certificate, key, roots: ca.root.certificate } };
}

function isReady({ at }: TestCluster, nodeId: NodeId): boolean {
  return at.store.view().nodes.get(nodeId)?.status.state === 'ready';
}

/** Replaces the cluster's root while all nodes but the managers are off. */
async function replaceRoot({ ca, at, managers, cluster }: TestCluster): Promise<RootCa> {
  const next = await testCa(ca.clusterId);
  const { certificate, key = '' } = ca.root;
  const crossSigned = await crossSign(next.root.certificate, { certificate, key }, systemRandom);
  const rootCa = { ...next.root, crossSigned };
  const row = { ...withoutStoredFields(cluster()), rootCa };
  await at.store.update({ changes: [{ kind: 'putCluster', cluster: row }] });
  for (const { identity, nodeId } of managers) {
    const managerKey = newPrivateKey();
    const publicKey = await requestedKey(await signingRequest(managerKey));
    const subject = { nodeId, role: 'manager', clusterId: ca.clusterId, lifetimeMs: DAY_MS } as const;
    const modules = { clock: systemClock, random: systemRandom };
    const issued = await issueCertificate(next.root, subject, publicKey, modules);
    identity.set({ certificate: issued.certificate, key: managerKey, roots: next.root.certificate });
  }
  return rootCa;
}

test('returning node: with an expired certificate, needs no join token', async (t) => {
  await using cluster = await openTestCluster({ managers: 1, periodMs: PERIOD_MS });
  const { nodeId, identity } = await absentee(cluster, 200);
  const agent = await cluster.resume(identity);
  await until('the node is ready', () => isReady(cluster, nodeId));
  t.is(agent.nodeId, nodeId);
  t.true(agent.identity.validity().untilMs > systemClock.wallMs() + 80 * DAY_MS);
});

test('returning node: after a root rotation, needs no join token', async (t) => {
  await using cluster = await openTestCluster({ managers: 2, periodMs: PERIOD_MS });
  const { nodeId, identity } = await absentee(cluster, 1);
  const root = await replaceRoot(cluster);
  const agent = await cluster.resume(identity);
  await until('the node is ready', () => isReady(cluster, nodeId));
  t.is(agent.identity.current().roots, root.certificate);
  t.is(agent.identity.tls().issuer, root.digest);
});

test('returning node: refused if it was removed and its certificate has expired', async (t) => {
  await using cluster = await openTestCluster({ managers: 1, periodMs: PERIOD_MS });
  const { nodeId, identity } = await absentee(cluster, 200);
  await cluster.at.store.update({ changes: [{ kind: 'delete', table: 'node', id: nodeId }] });
  const agent = await cluster.resume(identity);
  await until('it is refused', () => agent.session.status().refusal !== undefined);
  t.deepEqual(agent.identity.current(), identity);
});
