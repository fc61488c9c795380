import { X509Certificate } from 'node:crypto';
import test, { type ExecutionContext } from 'ava';
import { newPrivateKey, signingRequest } from '#agent/session/keys.ts';
import { newClusterState } from '#manager/ca/found.ts';
import { nodeIdOf, requestedKey } from '#manager/ca/issue.ts';
import { CaService } from '#manager/ca/service.ts';
import { joinToken } from '#manager/ca/tokens.ts';
import type { Leadership, Member } from '#manager/consensus/consensus.ts';
import type { Change } from '#manager/store/changes.ts';
import type { FailureCode, ShoalError } from '#proto/base/errors.ts';
import { nullLog } from '#proto/base/log.ts';
import { systemRandom } from '#proto/base/random.ts';
import type { IssueCertificateRequest } from '#proto/gen/shoal.ts';
import { keyDigest } from '#proto/rpc/certificates.ts';
import { rootsOnlyIdentity } from '#proto/rpc/identity.ts';
import { identityOf } from '#proto/rpc/tls.ts';
import type { CallInfo, Client, PeerIdentity, RpcDialer } from '#proto/rpc/types.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Cluster } from '#proto/types/objects.ts';
import { SHOAL_VERSION } from '#proto/types/version.ts';
import { PREVIOUS_RELEASE } from '#test/support/releases.ts';
import { clusterRow, type TestCa, testCa } from '../../../support/certificates.ts';
import { openTestStoreWith, type TestStore } from '../../../support/local-log.ts';
import { descriptionOf } from '../../../support/store-changes.ts';

const SELF = 'manager-here' as NodeId;
const DAY_MS = 24 * 3_600_000;

let ca: TestCa;
test.before(async () => {
  ca = await testCa();
});

interface Office extends TestStore {
  readonly service: CaService;
  readonly cluster: Cluster;
  /** Members of the Raft group. */
  readonly members: Member[];
  /** Called when a certificate is about to be issued. */
  onIssue: () => void;
  update(...changes: Change[]): Promise<number>;
  issue(
    request: Partial<IssueCertificateRequest>,
    peer?: PeerIdentity,
  ): ReturnType<CaService['issueCertificate']>;
}

/** A leader's CA over a store with nothing but the cluster in it. */
async function office(leadership?: Partial<Leadership>, dialer?: RpcDialer): Promise<Office> {
  const opened = await openTestStoreWith([{ kind: 'putCluster', cluster: clusterRow(ca) }]);
  const { store, log, clock } = opened;
  const members: Member[] = [];
  const service = new CaService({
    store,
    consensus: {
      leadership: () => ({ ...log.leadership(), ...leadership }),
      members() {
        made.onIssue();
        return members;
      },
    },
    dialer: dialer ?? nobody,
    nodeId: SELF,
    identity: rootsOnlyIdentity(''),
    clock,
    random: systemRandom,
    log: nullLog,
  });
  const made: Office = Object.assign(opened, {
    onIssue: () => undefined,
    service,
    members,
    cluster: store.view().cluster as Cluster,
    update: (...changes: Change[]) => store.update({ changes }),
    issue: (request: Partial<IssueCertificateRequest>, peer?: PeerIdentity) =>
      service.issueCertificate({ ...BLANK, ...request }, callFrom(peer)),
  });
  return made;
}

const BLANK: IssueCertificateRequest = {
  csr: '',
  token: '',
  availability: '',
  forNode: '',
  release: SHOAL_VERSION,
};
const nobody: RpcDialer = {
  client: () => {
    throw new Error('nobody is to be called');
  },
};

function callFrom(peer?: PeerIdentity): CallInfo {
  const signal = new AbortController().signal;
  return peer === undefined ? { peerAddr: '10.0.0.9:1', signal } : { peer, peerAddr: '10.0.0.9:1', signal };
}

function peerOf(nodeId: string, role: PeerIdentity['role']): PeerIdentity {
  return { nodeId: nodeId as NodeId, role, clusterId: ca.clusterId };
}

async function refused(
  t: ExecutionContext,
  call: Promise<unknown>,
  code: FailureCode,
  message = /./,
): Promise<void> {
  const error = await t.throwsAsync<ShoalError>(call);
  t.is(error?.code, code, error?.message);
  t.regex(error?.message ?? '', message);
}

async function csr(): Promise<string> {
  return await signingRequest(newPrivateKey());
}

test('join: a node more than one release away is refused, and is not stored', async (t) => {
  await using ca1 = await office();
  const before = ca1.store.view().nodes.size;
  const join = async (release: string): Promise<unknown> =>
    ca1.issue({ csr: await csr(), token: joinToken(ca1.cluster, 'worker'), release });
  for (const release of ['', '0.5.0', '0.99.0'])
    await refused(t, join(release), 'FAILED_PRECONDITION', /^this node runs Shoal .* one release at a time/);
  t.is(ca1.store.view().nodes.size, before);
  await t.notThrowsAsync(join(PREVIOUS_RELEASE));
});

test('join: the token decides the role, and the node is in the store before the answer', async (t) => {
  await using ca1 = await office();
  for (const role of ['worker', 'manager'] as const) {
    const reply = await ca1.issue({ csr: await csr(), token: joinToken(ca1.cluster, role) });
    const who = identityOf(reply.certificate as string);
    t.deepEqual(who, { nodeId: reply.nodeId, role, clusterId: ca1.cluster.id });
    t.is(reply.rootCertificates, ca1.cluster.rootCa.certificate);
    const node = ca1.store.view().nodes.get(who.nodeId);
    t.deepEqual(node?.spec, { role, availability: 'active' });
    t.is(node?.role, role);
    t.is(node?.status.state, 'unknown');
  }
});

test("join: the certificate has the lifetime of the cluster's settings, and its end is stored", async (t) => {
  await using ca1 = await office();
  const reply = await ca1.issue({ csr: await csr(), token: joinToken(ca1.cluster, 'worker') });
  const expiresAtMs = new X509Certificate(reply.certificate as string).validToDate.getTime();
  t.is(expiresAtMs, ca1.clock.wallMs() + 90 * DAY_MS);
  t.is(ca1.store.view().nodes.get(reply.nodeId as NodeId)?.certificateExpiresAtMs, expiresAtMs);
});

test('join: a node may ask to start drained or paused, and nothing else', async (t) => {
  await using ca1 = await office();
  const token = joinToken(ca1.cluster, 'worker');
  const { nodeId } = await ca1.issue({ csr: await csr(), token, availability: 'drain' });
  t.is(ca1.store.view().nodes.get(nodeId as NodeId)?.spec.availability, 'drain');
  await refused(
    t,
    ca1.issue({ csr: await csr(), token, availability: 'asleep' }),
    'INVALID_ARGUMENT',
    /asleep/,
  );
  t.is(ca1.store.view().nodes.size, 1);
});

test('join: two requests with one key create one node', async (t) => {
  await using ca1 = await office();
  const request = { csr: await csr(), token: joinToken(ca1.cluster, 'worker') };
  const first = await ca1.issue(request);
  const second = await ca1.issue(request);
  t.is(first.nodeId, second.nodeId);
  t.is(ca1.store.view().nodes.size, 1);
});

test('join: a wrong token, or none, is refused and changes nothing', async (t) => {
  await using ca1 = await office();
  const token = joinToken(ca1.cluster, 'manager');
  for (const wrong of [`${token.slice(0, -1)}#`, 'x', '']) {
    await refused(
      t,
      ca1.issue({ csr: await csr(), token: wrong }),
      'UNAUTHENTICATED',
      /^A valid join token is necessary to join this cluster$/,
    );
  }
  t.is(ca1.store.view().nodes.size, 0);
});

test('join: a request that is no signing request changes nothing', async (t) => {
  await using ca1 = await office();
  await refused(
    t,
    ca1.issue({ csr: 'x', token: joinToken(ca1.cluster, 'worker') }),
    'INVALID_ARGUMENT',
    /CSR/,
  );
  t.is(ca1.store.view().nodes.size, 0);
});

test("renewal: keeps the node id, takes the role from the node's spec, and stores it", async (t) => {
  await using ca1 = await office();
  const { nodeId } = await ca1.issue({ csr: await csr(), token: joinToken(ca1.cluster, 'worker') });
  const node = ca1.store.view().nodes.get(nodeId as NodeId);
  await ca1.update({ kind: 'putNode', node: { ...node!, spec: { ...node!.spec, role: 'manager' } } });
  const reply = await ca1.issue({ csr: await csr() }, peerOf(nodeId as string, 'worker'));
  t.deepEqual(identityOf(reply.certificate as string), peerOf(nodeId as string, 'manager'));
  t.is(ca1.store.view().nodes.get(nodeId as NodeId)?.role, 'manager');
});

test("renewal: a demoted manager gets a worker's certificate only after it has left the Raft group", async (t) => {
  await using ca1 = await office();
  const { nodeId } = await ca1.issue({ csr: await csr(), token: joinToken(ca1.cluster, 'manager') });
  const id = nodeId as NodeId;
  const manager = { raftId: 2, addr: 'a:1', raftAddr: 'a:2', reachability: 'reachable' } as const;
  const node = ca1.store.view().nodes.get(id);
  await ca1.update({ kind: 'putNode', node: { ...node!, manager, spec: { ...node!.spec, role: 'worker' } } });
  t.is((await ca1.issue({ csr: await csr() }, peerOf(id, 'manager'))).role, 'manager');
  await ca1.update({ kind: 'setManagerStatus', nodeId: id });
  t.is((await ca1.issue({ csr: await csr() }, peerOf(id, 'manager'))).role, 'worker');
});

test('renewal: a Raft member that is not stored as a manager yet keeps its role', async (t) => {
  await using ca1 = await office();
  const { nodeId } = await ca1.issue({ csr: await csr(), token: joinToken(ca1.cluster, 'manager') });
  const id = nodeId as NodeId;
  ca1.members.push({ raftId: 2, nodeId: id, raftAddr: 'a:2', controlAddr: 'a:1', learner: true });
  await ca1.update({ kind: 'setNodeSpec', nodeId: id, spec: { role: 'worker', availability: 'active' } });
  t.is((await ca1.issue({ csr: await csr() }, peerOf(id, 'manager'))).role, 'manager');
  ca1.members.length = 0;
  t.is((await ca1.issue({ csr: await csr() }, peerOf(id, 'manager'))).role, 'worker');
});

test('renewal: if the role changes during the request, the certificate has the new role', async (t) => {
  await using ca1 = await office();
  const { nodeId } = await ca1.issue({ csr: await csr(), token: joinToken(ca1.cluster, 'worker') });
  const id = nodeId as NodeId;
  ca1.onIssue = () => {
    ca1.onIssue = () => undefined;
    void ca1.update({ kind: 'setNodeSpec', nodeId: id, spec: { role: 'manager', availability: 'active' } });
  };
  const reply = await ca1.issue({ csr: await csr() }, peerOf(id, 'worker'));
  t.is(reply.role, 'manager');
  t.is(ca1.store.view().nodes.get(id)?.role, 'manager');
});

test('renewal: refused for a removed node', async (t) => {
  await using ca1 = await office();
  const { nodeId } = await ca1.issue({ csr: await csr(), token: joinToken(ca1.cluster, 'worker') });
  await ca1.update({ kind: 'delete', table: 'node', id: nodeId as string });
  const call = ca1.issue({ csr: await csr() }, peerOf(nodeId as string, 'worker'));
  await refused(t, call, 'FORBIDDEN', /not part of the swarm/);
});

test('renewal: only a manager can request a certificate for another node', async (t) => {
  await using ca1 = await office();
  const { nodeId } = await ca1.issue({ csr: await csr(), token: joinToken(ca1.cluster, 'worker') });
  const request = { csr: await csr(), forNode: nodeId as string };
  await refused(t, ca1.issue(request, peerOf('other', 'worker')), 'FORBIDDEN', /only a manager/);
  t.is((await ca1.issue(request, peerOf('other', 'manager'))).nodeId, nodeId);
});

test('renewal without a valid certificate: the key of the last certificate proves the identity', async (t) => {
  await using ca1 = await office();
  const first = await csr();
  const { nodeId } = await ca1.issue({ csr: first, token: joinToken(ca1.cluster, 'worker') });
  const forNode = nodeId as string;
  t.is((await ca1.issue({ csr: first, forNode })).nodeId, nodeId);
  await refused(
    t,
    ca1.issue({ csr: await csr(), forNode }),
    'UNAUTHENTICATED',
    /not signed with the last key/,
  );
  const second = await csr();
  await ca1.issue({ csr: second }, peerOf(forNode, 'worker'));
  await refused(t, ca1.issue({ csr: first, forNode }), 'UNAUTHENTICATED', /not signed with the last key/);
  t.is((await ca1.issue({ csr: second, forNode })).nodeId, nodeId);
  await ca1.update({ kind: 'delete', table: 'node', id: forNode });
  await refused(t, ca1.issue({ csr: second, forNode }), 'FORBIDDEN', /not part of the swarm/);
});

test('renewal without a valid certificate: a node whose last certificate got lost uses the key that it reported', async (t) => {
  await using ca1 = await office();
  const first = await csr();
  const { nodeId } = await ca1.issue({ csr: first, token: joinToken(ca1.cluster, 'worker') });
  const id = nodeId as NodeId;
  const key = keyDigest(await requestedKey(first));
  const description = { ...descriptionOf('n'), tls: { issuer: '', trusted: [], key } };
  await ca1.update({ kind: 'setNodeStatus', nodeId: id, status: { state: 'ready' }, description });
  await ca1.issue({ csr: await csr() }, peerOf(id, 'worker'));
  t.is((await ca1.issue({ csr: first, forNode: id })).nodeId, nodeId);
});

test('renewal without a valid certificate: a node stored by an older release uses the key that it joined with', async (t) => {
  await using ca1 = await office();
  const first = await csr();
  const id = nodeIdOf(await requestedKey(first));
  const spec = { role: 'worker', availability: 'active' } as const;
  await ca1.update({ kind: 'putNode', node: { id, spec, role: 'worker', status: { state: 'down' } } });
  t.is((await ca1.issue({ csr: first, forNode: id })).nodeId, id);
  await ca1.update({ kind: 'putNode', node: { id, spec, role: 'worker', status: { state: 'down' } } });
  await refused(t, ca1.issue({ csr: await csr(), forNode: id }), 'UNAUTHENTICATED');
});

/** A leader on another node, and the requests that it received. */
function elsewhere(): {
  leadership: Partial<Leadership>;
  dialer: RpcDialer;
  asked: Partial<IssueCertificateRequest>[];
} {
  const requests: Partial<IssueCertificateRequest>[] = [];
  const leader = { nodeId: 'leader', controlAddr: '10.0.0.1:2377' } as unknown as Member;
  const client = {
    issueCertificate: async (request: Partial<IssueCertificateRequest>) => {
      requests.push(request);
      return { nodeId: 'n' };
    },
  } as unknown as Client<'Ca'>;
  const dialer = {
    client(_service: string, addr: string, expect: string) {
      if (addr !== leader.controlAddr || expect !== 'manager') throw new Error(`${addr} ${expect}`);
      return client;
    },
  } as unknown as RpcDialer;
  return { leadership: { leading: false, leader }, dialer, asked: requests };
}

test('follower: forwards requests to the leader with the id of the requesting node', async (t) => {
  const { leadership, dialer, asked } = elsewhere();
  await using ca1 = await office(leadership, dialer);
  t.is((await ca1.issue({ csr: 'c' }, peerOf('w1', 'worker'))).nodeId, 'n');
  await ca1.issue({ csr: 'c', token: 't' });
  t.deepEqual(asked, [
    { csr: 'c', token: '', availability: '', forNode: 'w1', release: SHOAL_VERSION },
    { csr: 'c', token: 't', availability: '', forNode: '', release: SHOAL_VERSION },
  ]);
});

test('follower: a forwarded request is not forwarded again; the error names the leader', async (t) => {
  const { leadership, dialer } = elsewhere();
  await using ca1 = await office(leadership, dialer);
  for (const request of [{ forNode: 'w1' }, { token: 't' }]) {
    await refused(t, ca1.issue(request, peerOf('m2', 'manager')), 'UNAVAILABLE', /10\.0\.0\.1:2377/);
  }
});

test('follower: without a leader, or before it leads itself, requests fail with UNAVAILABLE', async (t) => {
  for (const leader of [undefined, { nodeId: SELF } as Member]) {
    await using ca1 = await office({ leading: false, leader: leader as Member });
    await refused(t, ca1.issue({}, peerOf('w1', 'worker')), 'UNAVAILABLE', /leader/);
  }
});

test('new cluster: the first manager has a certificate of the new root, and join tokens exist', async (t) => {
  const modules = { clock: { wallMs: () => Date.now() }, random: systemRandom };
  const founded = await newClusterState(await csr(), { lifetimeMs: 90 * DAY_MS }, modules);
  const { nodeId, clusterId } = founded;
  t.deepEqual(identityOf(founded.certificate), { nodeId, role: 'manager', clusterId });
  t.true(
    new X509Certificate(founded.certificate).verify(
      new X509Certificate(founded.rootCa.certificate).publicKey,
    ),
  );
  t.not(founded.joinSecrets.worker, founded.joinSecrets.manager);
});
