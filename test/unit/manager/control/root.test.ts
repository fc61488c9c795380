import { X509Certificate } from 'node:crypto';
import test, { type ExecutionContext } from 'ava';
import { newPrivateKey, signingRequest } from '#agent/session/keys.ts';
import { signNodeCertificate } from '#manager/ca/certify.ts';
import { requestedKey } from '#manager/ca/issue.ts';
import { createRootCa } from '#manager/ca/root.ts';
import { clusterAfterTransition } from '#manager/ca/rotation-transition.ts';
import { type RootModules, type SuppliedRoot, withRequestedRoot } from '#manager/control/root.ts';
import { systemClock } from '#proto/base/clock.ts';
import { nullLog } from '#proto/base/log.ts';
import { systemRandom } from '#proto/base/random.ts';
import { verifiedRoots } from '#proto/rpc/certificates.ts';
import { identityOf } from '#proto/rpc/tls.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Cluster, RootCa, RootRotation, Stored } from '#proto/types/objects.ts';
import type { ExternalCa } from '#proto/types/specs.ts';
import { clusterRow, type TestCa, testCa } from '../../../support/certificates.ts';
import { type CfsslServer, startCfssl } from '../../../support/servers/cfssl.ts';

/* Supplied roots and external CAs; the external CA is a server of the test on loopback. */

type ClusterRow = Omit<Cluster, keyof Stored>;

let ca: TestCa;
let modules: RootModules;
test.before(async () => {
  ca = await testCa();
  const { identity } = await ca.node('manager');
  modules = { identity, clock: systemClock, random: systemRandom, log: nullLog };
});

function requested(cluster: ClusterRow, root: SuppliedRoot, isForced = false): Promise<ClusterRow> {
  return withRequestedRoot(cluster, root, isForced, modules);
}

function withExternal(cluster: ClusterRow, ...externalCas: ExternalCa[]): ClusterRow {
  return { ...cluster, spec: { ...cluster.spec, externalCas } };
}

function externalOf({ url }: CfsslServer, root?: RootCa): ExternalCa {
  return { protocol: 'cfssl', url, ...(root && { caCert: root.certificate }) };
}

async function refused(t: ExecutionContext, change: Promise<unknown>, message: RegExp): Promise<void> {
  await t.throwsAsync(change, { message });
}

async function certifyNode(cluster: ClusterRow): Promise<string> {
  const csr = await signingRequest(newPrivateKey());
  const node = { nodeId: 'n1' as NodeId, role: 'worker' } as const;
  return (await signNodeCertificate(cluster, node, { csr, key: await requestedKey(csr) }, modules))
    .certificate;
}

test('a forced rotation creates a root that the current one vouches for', async (t) => {
  const cluster = clusterRow(ca);
  t.is(await requested(cluster, {}), cluster);
  const { rootCa, rootRotation } = await requested(cluster, {}, true);
  t.is(rootCa, cluster.rootCa);
  const { next } = rootRotation as RootRotation;
  t.is(verifiedRoots(rootCa.certificate, next.certificate, next.crossSigned ?? '').length, 1);
});

test('a supplied root becomes the next one; an update during the rotation keeps it', async (t) => {
  const next = await createRootCa(modules);
  const rotating = await requested(clusterRow(ca), next);
  t.like(rotating.rootRotation?.next, { digest: next.digest, key: next.key });
  t.deepEqual(await requested(rotating, next), rotating);
  t.is((await requested(rotating, ca.root)).rootRotation, undefined, 'the current root ends the rotation');
});

test('supplied roots that cannot be used are refused', async (t) => {
  const cluster = clusterRow(ca);
  const { certificate, key = '' } = await createRootCa(modules);
  const other = await createRootCa(modules);
  const past = { ...modules, clock: { wallMs: () => Date.now() - 19.5 * 365 * 24 * 3_600_000 } };
  const old = await createRootCa(past);
  const { certificate: leaf } = (await ca.node('worker')).identity.current();
  await refused(
    t,
    requested(cluster, { key }),
    /^if a signing CA key is provided, the signing CA cert must also/,
  );
  await refused(
    t,
    requested(cluster, { certificate: certificate + other.certificate, key }),
    /multiple certificates/,
  );
  await refused(t, requested(cluster, { certificate, key: other.key ?? '' }), /key does not belong to/);
  await refused(t, requested(cluster, old), /^CA certificate expires too soon$/);
  await refused(t, requested(cluster, { certificate: leaf, key }), /not belong to a CA/);
  await refused(
    t,
    requested(cluster, { certificate }),
    /reachable external CA corresponding to the desired CA/,
  );
});

test('an external CA for the current root signs certificates instead of this manager', async (t) => {
  await using cfssl = await startCfssl(ca.root);
  const cluster = withExternal(clusterRow(ca), externalOf(cfssl));
  const certificate = await certifyNode(cluster);
  t.deepEqual(identityOf(certificate), { nodeId: 'n1' as NodeId, role: 'worker', clusterId: cluster.id });
  t.is(cfssl.requests.length, 1);
  t.is(cfssl.requests[0]?.caller, identityOf(modules.identity.current().certificate).nodeId);
  t.deepEqual(cfssl.requests[0]?.request.hosts, ['swarm-worker', 'n1']);

  cfssl.reply = { success: false, errors: [{ code: 1, message: 'policy violated' }] };
  await refused(
    t,
    certifyNode(cluster),
    /no external CA has signed the certificate: https:.*policy violated/,
  );
  cfssl.reply = { success: true, result: { certificate: ca.root.certificate } };
  await refused(t, certifyNode(cluster), /not a node certificate/);
});

test('an external CA does not answer: the manager signs if it has the key', async (t) => {
  const cfssl = await startCfssl(ca.root);
  await cfssl[Symbol.asyncDispose]();
  const cluster = withExternal(clusterRow(ca), externalOf(cfssl));
  t.is(identityOf(await certifyNode(cluster)).nodeId, 'n1' as NodeId);
  const { key: _, ...rootCa } = cluster.rootCa;
  await refused(
    t,
    certifyNode({ ...cluster, rootCa }),
    /no external CA has signed the certificate: .*ECONNREFUSED/,
  );
});

test('an external CA for another root is not asked', async (t) => {
  const other = await createRootCa(modules);
  await using cfssl = await startCfssl(other);
  const certificate = await certifyNode(withExternal(clusterRow(ca), externalOf(cfssl, other)));
  t.true(new X509Certificate(certificate).verify(new X509Certificate(ca.root.certificate).publicKey));
  t.is(cfssl.requests.length, 0);
});

test('an external CA of the old root is not asked for certificates of the new one', async (t) => {
  await using cfssl = await startCfssl(ca.root);
  const rotating = await requested(withExternal(clusterRow(ca), externalOf(cfssl)), {}, true);
  await certifyNode(clusterAfterTransition(clusterAfterTransition(rotating, 'issue'), 'finish'));
  t.is(cfssl.requests.length, 0);
});

test('a rotation to an external CA that has stopped is replaced by one to a generated root', async (t) => {
  const outside = await createRootCa(modules);
  const cfssl = await startCfssl(outside);
  const cluster = withExternal(clusterRow(ca), externalOf(cfssl, outside));
  const rotating = await requested(cluster, { certificate: outside.certificate });
  await cfssl[Symbol.asyncDispose]();
  await refused(t, requested(rotating, {}), /corresponding to the next CA certificate$/);
  const { rootRotation } = await requested(rotating, {}, true);
  t.not(rootRotation?.next.digest, outside.digest);
  t.truthy(rootRotation?.next.key);
});

test('rotation to a root whose key only an external CA has, and back to one with a key', async (t) => {
  const outside = await createRootCa(modules);
  await using cfssl = await startCfssl(outside);
  const cluster = withExternal(clusterRow(ca), externalOf(cfssl, outside));
  const rotating = await requested(cluster, { certificate: outside.certificate });
  t.is(rotating.rootRotation?.next.key, undefined);
  const external = clusterAfterTransition(clusterAfterTransition(rotating, 'issue'), 'finish');
  t.is(identityOf(await certifyNode(external)).nodeId, 'n1' as NodeId);

  const another = await createRootCa(modules);
  await refused(
    t,
    requested(withExternal(external), {}, true),
    /corresponding to the current CA certificate$/,
  );
  const signed = cfssl.requests.length;
  const back = (await requested(external, another)).rootRotation?.next as RootCa;
  t.is(cfssl.requests.length, signed + 1, 'the external CA vouches for the next root');
  t.is(verifiedRoots(outside.certificate, back.certificate, back.crossSigned ?? '').length, 1);
  await using next = await startCfssl(another);
  const both = withExternal(external, externalOf(cfssl), externalOf(next, another));
  await refused(
    t,
    requested(both, { certificate: another.certificate }),
    /^rotating from one external CA to a/,
  );
});
