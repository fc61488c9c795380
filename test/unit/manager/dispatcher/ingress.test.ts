import { deepStrictEqual } from 'node:assert';
import test from 'ava';
import { ingressStateOf } from '#agent/ingress/plan/assigned-state.ts';
import { splitDiff } from '#manager/dispatcher/agent-session.ts';
import { Dispatcher, type DispatcherModules } from '#manager/dispatcher/dispatcher.ts';
import { LivenessClock } from '#manager/dispatcher/liveness-clock.ts';
import { changedRows } from '#manager/dispatcher/plan/touched.ts';
import { Sessions } from '#manager/dispatcher/sessions.ts';
import { DEFAULT_HOST } from '#manager/orchestrator/certificates/served.ts';
import type { Change } from '#manager/store/changes.ts';
import { nullLog } from '#proto/base/log.ts';
import { nullMetrics } from '#proto/base/metrics.ts';
import { seededRandom } from '#proto/base/random.ts';
import { nodeDescription } from '#proto/convert/node.ts';
import type { AgentMessage } from '#proto/gen/shoal.ts';
import { decode, encode } from '#proto/rpc/codec.ts';
import type { PeerIdentity } from '#proto/rpc/types.ts';
import type { NetworkId, SecretOrConfigId, ServiceId, TaskId } from '#proto/types/ids.ts';
import type { IngressState } from '#proto/types/ingress/state.ts';
import type { Cluster } from '#proto/types/objects.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { TaskState } from '#proto/types/states.ts';
import { sized } from '#test/support/suite.ts';
import fc from '../../../support/fast-check.ts';
import type { TestStore } from '../../../support/local-log.ts';
import {
  allocationOf,
  descriptionOf,
  nodeReady,
  nodeState,
  placeTask,
  taskStatusIs,
} from '../../../support/store-changes.ts';
import { cluster, Listener } from './listener.ts';

const NODES = [nodeReady('n1', { meshIndex: 1, labels: { edge: 'yes' } }), nodeReady('n2', { meshIndex: 2 })];

/** Returns the changes that create or update a service with the host ID.test. */
function routed(id: string, labels: LabelMap = {}, image = 'image'): Change[] {
  return labelled(id, { 'shoal.http.host': `${id}.test`, ...labels }, image);
}

function labelled(id: string, labels: LabelMap, image = 'image'): Change[] {
  const mode = { kind: 'replicated', replicas: 2 } as const;
  const spec = { name: id, labels, mode, task: { container: { image } } };
  return [{ kind: 'putService', service: { id: id as ServiceId, spec } }, allocationOf(id)];
}

function certificate(host: string, chain = 'chain ', more: object = {}): Change {
  const times = { notBeforeMs: 1, notAfterMs: 2, obtainedAtMs: 1 };
  const issued = { source: 'cluster', origin: '', chain, key: host, issuerName: 'root', ...times } as const;
  return { kind: 'putCertificate', certificate: { id: host, issued, ...more } };
}

function secret(id: string, name: string, text = id): Change {
  return {
    kind: 'putSecret',
    secret: { id: id as SecretOrConfigId, spec: { name, data: Buffer.from(text) } },
  };
}

function swarmLabels({ store }: TestStore, labels: LabelMap): Change {
  const row = store.view().cluster as Cluster;
  return { kind: 'putCluster', cluster: { ...row, spec: { ...row.spec, labels } } };
}

function commit({ store }: TestStore, ...changes: Change[]): Promise<unknown> {
  return store.update({ changes });
}

async function runTask(at: TestStore, service: string, slot: number, node = 'n2'): Promise<TaskId> {
  const id = await placeTask(at, { service, slot, node });
  await commit(
    at,
    taskStatusIs(id, TaskState.Running, { meshAddr: `100.64.0.${16 * slot}`, imagePorts: [8080] }),
  );
  return id;
}

function stateOf(node: Listener, previous?: IngressState): IngressState | undefined {
  node.next();
  return ingressStateOf(node.known, previous);
}

function taskIds(node: Listener): TaskId[] | undefined {
  return stateOf(node)?.routes[0]?.tasks.map(({ id }) => id);
}

test('ingress: a node serves from the first route until the last is removed', async (t) => {
  await using at = await cluster(...NODES, certificate('web.test'), certificate(DEFAULT_HOST));
  const n1 = new Listener(at, 'n1');
  t.is(stateOf(n1), undefined);
  t.is(n1.known.ingressFiles.size, 0);
  await commit(at, ...routed('web'));
  const id = await runTask(at, 'web', 1);
  t.like(stateOf(n1), {
    settings: { httpPort: 80, httpsPort: 443, trustedProxies: [], accessLog: true },
    routes: [{ serviceName: 'web', tasks: [{ id, address: '100.64.0.17', port: 8080, isCanary: false }] }],
    certificates: new Map([['web.test', 'chain web.test']]),
    defaultCertificate: `chain ${DEFAULT_HOST}`,
  });
  await commit(at, ...labelled('web', {}));
  t.is(stateOf(n1), undefined);
  t.is(n1.known.ingressFiles.size + n1.known.services.size + n1.known.endpoints.size, 0);
});

test('ingress: a node learns of balancers, and of its own drain', async (t) => {
  await using at = await cluster(...NODES, ...routed('web'));
  const [n1, n2] = [new Listener(at, 'n1'), new Listener(at, 'n2')];
  await commit(at, swarmLabels(at, { 'shoal.ingress.proxy-protocol': '10.0.0.0/24' }));
  t.deepEqual(stateOf(n1)?.settings.proxyProtocolFrom, ['10.0.0.0/24']);
  const { node } = nodeReady('n1') as Extract<Change, { kind: 'putNode' }>;
  await commit(at, { kind: 'putNode', node: { ...node, spec: { ...node.spec, availability: 'drain' } } });
  t.deepEqual(
    [n1, n2].map((each) => stateOf(each)?.settings.isLeaving),
    [true, undefined],
  );
  await commit(at, nodeReady('n1'));
  t.is(stateOf(n1)?.settings.isLeaving, undefined);
});

test('ingress: keys and secrets reach only ingress nodes, and leave a node that stops being one', async (t) => {
  const web = routed('web', { 'shoal.http.basic-auth': 'users' });
  await using at = await cluster(...NODES, ...web, secret('s1', 'users'), secret('s2', 'other'));
  await commit(at, swarmLabels(at, { 'shoal.ingress.nodes': 'edge=yes' }));
  const [n1, n2] = [new Listener(at, 'n1'), new Listener(at, 'n2')];
  await commit(at, certificate('web.test'));
  t.is(stateOf(n1)?.routes[0]?.users, 's1');
  t.is(n1.known.ingressFiles.size, 2);
  t.is(stateOf(n2), undefined);
  t.deepEqual(
    n2.heard.flatMap(({ putIngressFiles }) => putIngressFiles),
    [],
  );
  await commit(at, nodeReady('n1', { labels: { edge: 'no' } }), nodeReady('n2', { labels: { edge: 'yes' } }));
  t.is(stateOf(n1), undefined);
  t.is(n1.known.ingressFiles.size, 0);
  t.is(stateOf(n2)?.certificates.size, 1);
});

test("ingress: a route gets its stack's secret first, and the new version after a rotation", async (t) => {
  const web = routed('web', { 'shoal.http.basic-auth': 'users', [STACK_LABEL]: 'shop' });
  await using at = await cluster(...NODES, ...web, secret('global', 'users'));
  const n1 = new Listener(at, 'n1');
  t.is(stateOf(n1)?.routes[0]?.users, 'global');
  await commit(at, secret('first', 'shop_users'));
  t.is(stateOf(n1)?.routes[0]?.users, 'first');
  await commit(at, secret('first', 'shop_users.1'), secret('second', 'shop_users'));
  t.is(stateOf(n1)?.routes[0]?.users, 'second');
  await commit(at, ...routed('web'));
  n1.next();
  t.is(n1.known.ingressFiles.size, 0);
});

test('ingress: the thumbprint and the settings of the swarm reach the nodes', async (t) => {
  await using at = await cluster(...NODES, ...routed('web'));
  const n1 = new Listener(at, 'n1');
  await commit(at, { kind: 'putIssuer', issuer: { id: 'acme', key: 'private', thumbprint: 'abc' } });
  t.is(stateOf(n1)?.settings.acmeThumbprint, 'abc');
  await commit(at, swarmLabels(at, { 'shoal.ingress.https-port': '8443' }));
  t.is(stateOf(n1)?.settings.httpsPort, 8443);
});

test('ingress: a task on a down node gets requests only while no other task is active', async (t) => {
  await using at = await cluster(...NODES, ...routed('web'));
  const [near, far] = [await runTask(at, 'web', 1, 'n1'), await runTask(at, 'web', 2, 'n2')];
  const n1 = new Listener(at, 'n1');
  await commit(at, nodeState('n2', 'down'));
  t.deepEqual(taskIds(n1), [near]);
  await commit(at, { kind: 'setDesired', taskId: near, desired: TaskState.Shutdown });
  t.deepEqual(taskIds(n1), [far]);
});

test('ingress: during an update each task has its own port, and new ones are canaries until promoted', async (t) => {
  await using at = await cluster(...NODES, ...routed('web', { 'shoal.http.port': '81' }));
  const old = await runTask(at, 'web', 1);
  const n1 = new Listener(at, 'n1');
  const canary = { 'shoal.update.canary': '1', 'shoal.update.canary.weight': '10%' };
  await commit(at, ...routed('web', { 'shoal.http.port': '82', ...canary }, 'next'));
  const targetVersion = at.store.view().services.get('web' as ServiceId)?.specVersion as number;
  const update = { state: 'updating', startedAtMs: 1, message: '', targetVersion } as const;
  await commit(at, { kind: 'setUpdateStatus', serviceId: 'web' as ServiceId, update });
  t.is(stateOf(n1)?.routes[0]?.canary, undefined);
  const fresh = await runTask(at, 'web', 2);
  const [route] = stateOf(n1)?.routes ?? [];
  const byId = Object.fromEntries(route?.tasks.map((task) => [task.id, task]) ?? []);
  t.like(byId, { [old]: { port: 81, isCanary: false }, [fresh]: { port: 82, isCanary: true } });
  t.deepEqual(route?.canary, { percent: 10 });
  await commit(at, {
    kind: 'setUpdateStatus',
    serviceId: 'web' as ServiceId,
    update: { ...update, promoted: true },
  });
  t.false(stateOf(n1)?.routes[0]?.tasks.some(({ isCanary }) => isCanary));
});

test("ingress: a task in the host's network is reached at its node's address", async (t) => {
  const network = { id: 'host' as NetworkId, spec: { name: 'host', driver: 'host' } };
  await using at = await cluster(...NODES, { kind: 'putNetwork', network }, ...routed('web'));
  const id = await placeTask(at, { service: 'web', slot: 1, node: 'n2', networks: ['host'] });
  await commit(at, taskStatusIs(id, TaskState.Running, { imagePorts: [3000] }));
  t.like(stateOf(new Listener(at, 'n1'))?.routes[0]?.tasks, [{ address: '10.0.0.1', port: 3000 }]);
});

test('ingress: a route names the route that authenticates its requests', async (t) => {
  const auth = labelled('auth', { 'shoal.http.api.host': 'auth.test' });
  await using at = await cluster(
    ...NODES,
    ...auth,
    ...routed('web', { 'shoal.http.forward-auth': 'auth/check' }),
  );
  t.deepEqual(stateOf(new Listener(at, 'n1'))?.routes[1]?.authRoute, { serviceId: 'auth', name: 'api' });
});

test('ingress: with 1,000 routes and certificates, a change sends one row and renews one route', async (t) => {
  const names = Array.from({ length: 1_000 }, (_, at) => `s${at}`);
  const rows = names.flatMap((name) => [...routed(name), certificate(`${name}.test`, 'x'.repeat(4_000))]);
  await using at = await cluster(...NODES);
  await commit(at, ...rows);
  const n1 = new Listener(at, 'n1');
  t.true(n1.heard.flatMap(splitDiff).length > 1);
  const first = stateOf(n1) as IngressState;
  t.is(stateOf(n1, first), first);
  await runTask(at, 's5', 1);
  t.like(n1.next(), { putServices: [], putIngressFiles: [], putEndpoints: { length: 1 } });
  const second = stateOf(n1, first) as IngressState;
  t.is(second.certificates, first.certificates);
  t.is(second.routes.filter((route, index) => route !== first.routes[index]).length, 1);
  await commit(at, certificate('s7.test', 'renewed'));
  t.like(n1.next(), { self: undefined, putIngressFiles: { length: 1 } });
  t.is(stateOf(n1, second)?.routes, second.routes);
  await commit(at, certificate('s7.test', 'renewed', { isRenewalRequested: true }));
  t.is(n1.next(), undefined);
  t.is(ingressStateOf(new Listener(at, 'n1').known, second)?.routes, second.routes);
});

test('ingress: a task that begins or ends to get requests is sent ahead of paced changes', async (t) => {
  await using at = await cluster(...NODES, ...routed('web'));
  const urgent: boolean[] = [];
  at.store.subscribe((batch) => {
    const rows = changedRows(batch, at.store.view()).filter(({ topic }) => topic === 'endpoints');
    urgent.push(...rows.map(({ isUrgent = false }) => isUrgent));
  });
  const taskId = await runTask(at, 'web', 1);
  await commit(at, { kind: 'setDesired', taskId, desired: TaskState.Shutdown });
  t.deepEqual(urgent, [false, true, true]);
});

test('ingress: an agent resumes with its files, unless its last manager sent nothing of routes', async (t) => {
  await using at = await cluster(...NODES, ...routed('web'), certificate('web.test'));
  const n1 = new Listener(at, 'n1');
  n1.lose();
  t.true(n1.resume());
  await commit(at, certificate('web.test', 'renewed '));
  t.is(stateOf(n1)?.certificates.get('web.test'), 'renewed web.test');
  const { ingress: _unsent, ...self } = n1.known.self;
  n1.known = { ...n1.known, self, ingressFiles: new Map() };
  n1.lose();
  t.false(n1.resume());
  t.is(stateOf(n1)?.certificates.size, 1);
});

test("ingress: nodes agree on an old task's port after its labels have left the history", async (t) => {
  await using at = await cluster(...NODES, ...routed('web', { 'shoal.http.port': '81' }));
  await runTask(at, 'web', 1, 'n1');
  const n1 = new Listener(at, 'n1');
  await commit(at, ...routed('web', { 'shoal.http.port': '82' }));
  for (const other of ['a', 'b']) {
    await commit(at, ...routed('web', { other }, 'next'));
    n1.next();
  }
  t.deepEqual({ ...n1.known, version: 0 }, { ...new Listener(at, 'n1').known, version: 0 });
});

type Step = (at: TestStore, node: Listener) => unknown;

const name = fc.constantFrom('a', 'b');
const anyLabels = fc.dictionary(
  fc.constantFrom('shoal.http.basic-auth', STACK_LABEL, 'other'),
  fc.constantFrom('a', 'b'),
);
const anyStep = fc.oneof(
  fc.tuple(name, anyLabels, name).map(
    ([id, labels, image]): Step =>
      (at) =>
        commit(at, ...routed(id, labels, image)),
  ),
  fc.tuple(name, fc.constantFrom('81', '82')).map(
    ([id, port]): Step =>
      (at) =>
        commit(at, ...routed(id, { 'shoal.http.port': port })),
  ),
  name.map(
    (id): Step =>
      (at) =>
        commit(at, ...labelled(id, {})),
  ),
  name.map(
    (id): Step =>
      (at) =>
        runTask(at, id, 1),
  ),
  fc.tuple(name, fc.constantFrom('a', 'b', 'a_a', 'a_b')).map(
    ([id, full]): Step =>
      (at) =>
        at.store.view().secrets.byName(full) ?? commit(at, secret(id, full)),
  ),
  fc.tuple(name, name, fc.boolean()).map(
    ([host, chain, isUnused]): Step =>
      (at) =>
        commit(at, certificate(`${host}.test`, chain, isUnused ? { unusedSinceMs: 1 } : {})),
  ),
  fc.constantFrom('edge', 'edge=yes', 'core').map(
    (nodes): Step =>
      (at) =>
        commit(at, swarmLabels(at, { 'shoal.ingress.nodes': nodes })),
  ),
  fc.constantFrom('yes', 'no').map(
    (edge): Step =>
      (at) =>
        commit(at, nodeReady('n1', { meshIndex: 1, labels: { edge } })),
  ),
  fc.constantFrom<Step[]>(
    (_, node) => node.next(),
    (_, node) => node.lose(),
    (_, node) => node.resume(),
  ),
);

test('ingress: after any changes, what a node has built from diffs equals its complete assignments', async (t) => {
  const property = fc.property(fc.array(anyStep, { maxLength: 25, size: 'max' }), async (steps) => {
    await using at = await cluster(...NODES, ...labelled('a', {}), ...labelled('b', {}));
    const n1 = new Listener(at, 'n1');
    for (const step of steps) await step(at, n1);
    n1.resume();
    n1.next();
    deepStrictEqual({ ...n1.known, version: 0 }, { ...new Listener(at, 'n1').known, version: 0 });
  });
  await t.notThrowsAsync(fc.assert(property, { numRuns: sized({ short: 30, full: 100 }) }));
});

test('ingress: only ingress nodes report requests and wake services', async (t) => {
  await using at = await cluster(...NODES, ...routed('web', {}));
  await commit(at, swarmLabels(at, { 'shoal.ingress.nodes': 'edge=yes' }));
  const { store, clock } = at;
  const heard: string[] = [];
  const ignore = (): undefined => undefined;
  const reporter = {
    ...{
      changed: ignore,
      departed: ignore,
      deliver: ignore,
      measured: ignore,
      appliedVersionChanged: ignore,
    },
    measuredRequests: (id: string) => void heard.push(`requests of ${id}`),
    wakeService: (id: string) => void heard.push(`wake ${id}`),
    contact: { reasonToAvoid: ignore, reasonToLeave: ignore } as DispatcherModules['reporter']['contact'],
  };
  using livenessClock = new LivenessClock(clock);
  await using dispatcher = new Dispatcher({
    ...{ store, clock, livenessClock, reporter, sessions: new Sessions(), periodMs: () => 5_000 },
    ...{ random: seededRandom(1), log: nullLog, metrics: nullMetrics },
  });
  const sent = (message: object): AgentMessage => decode('AgentMessage', encode('AgentMessage', message));
  async function* messages(nodeId: string): AsyncGenerator<AgentMessage> {
    yield sent({ hello: { description: nodeDescription.toWire(descriptionOf(nodeId)) } });
    await clock.sleep(100);
    yield sent({ heartbeat: { requests: Uint8Array.of(8, 1) } });
    yield sent({ wake: { serviceIds: ['web'] } });
  }
  for (const nodeId of ['n1', 'n2']) {
    const call = {
      peer: { nodeId } as PeerIdentity,
      peerAddr: `${nodeId}:1`,
      signal: new AbortController().signal,
    };
    void Array.fromAsync(dispatcher.session(messages(nodeId), call)).catch(ignore);
  }
  await clock.advance(3_000);
  t.deepEqual(heard, ['requests of n1', 'wake web']);
});
