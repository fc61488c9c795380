import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import type { ClientHttp2Stream, Http2Session } from 'node:http2';
import { connect } from 'node:net';
import { Readable } from 'node:stream';
import test, { type ExecutionContext } from 'ava';
import { systemClock } from '#proto/base/clock.ts';
import { type FailureCode, ShoalError } from '#proto/base/errors.ts';
import { nullLog } from '#proto/base/log.ts';
import { openDialer } from '#proto/rpc/client.ts';
import { HeldIdentity, rootsOnlyIdentity } from '#proto/rpc/identity.ts';
import { listenRpc } from '#proto/rpc/server.ts';
import type { IdentitySource, Implementation, PeerIdentity, RpcDialer, RpcServer } from '#proto/rpc/types.ts';
import { type TestCa, type TestNode, testCa } from '../../../support/certificates.ts';

const DAY_MS = 24 * 3_600_000;

interface Wire extends AsyncDisposable {
  readonly server: RpcServer;
  readonly addr: string;
  /** The callers of the server's method. */
  readonly seen: Seen;
  dial(identity?: IdentitySource): RpcDialer;
}

/** Starts a server on loopback that offers Ca to anyone, Control to managers and Dispatcher to nodes. */
async function wire(node: TestNode, accepts?: (peer: PeerIdentity) => boolean): Promise<Wire> {
  await using stack = new AsyncDisposableStack();
  const modules = { identity: node.identity, clock: systemClock, log: nullLog, ...(accepts && { accepts }) };
  const server = stack.use(await listenRpc({ host: '127.0.0.1', port: 0, stopGraceMs: 100 }, modules));
  const seen: Seen = [];
  server.add('Ca', 'anyone', caOf(seen));
  server.add('Control', 'manager', controlOf(seen));
  server.add('Membership', 'node', membershipOf(seen));
  const stop = stack.move();
  return {
    server,
    seen,
    addr: `127.0.0.1:${server.port}`,
    dial: (identity) => stop.use(openDialer({}, identity === undefined ? {} : { identity })),
    [Symbol.asyncDispose]: () => stop.disposeAsync(),
  };
}

type Seen = (PeerIdentity | undefined)[];

function caOf(seen: Seen): Implementation<'Ca'> {
  return {
    async getRootCa(_request, call) {
      seen.push(call.peer);
      return { certificate: call.peerAddr };
    },
    async issueCertificate(request) {
      throw new ShoalError('CONFLICT', `not you, ${request.availability}`);
    },
  };
}

function controlOf(seen: Seen): Implementation<'Control'> {
  return {
    async call(_request, call) {
      seen.push(call.peer);
      return { status: 204 };
    },
  };
}

function membershipOf(seen: Seen): Implementation<'Membership'> {
  return {
    async join(_request, call) {
      seen.push(call.peer);
      return { raftId: 3 };
    },
    leave: async () => ({}),
  };
}

async function refused(
  t: ExecutionContext,
  call: Promise<unknown>,
  code: FailureCode,
  message: RegExp,
): Promise<void> {
  const error = await t.throwsAsync<ShoalError>(call);
  t.is(error?.code, code, error?.message);
  t.regex(error?.message ?? '', message);
}

let ca: TestCa;
let manager: TestNode;
let worker: TestNode;
test.before(async () => {
  ca = await testCa();
  manager = await ca.node('manager');
  worker = await ca.node('worker');
});

test.serial('relay: only a caller with a certificate may send more than 64 KiB ahead', async (t) => {
  await using net = await wire(worker);
  net.server.add('ApiRelay', 'anyone', {
    async *connect(requests: AsyncIterable<unknown>) {
      for await (const _ of requests) yield { data: new Uint8Array() };
    },
  });
  let session: Http2Session | undefined;
  const note = (message: unknown): void => {
    session = (message as { stream: ClientHttp2Stream }).stream.session;
  };
  subscribe('http2.client.stream.created', note);
  t.teardown(() => void unsubscribe('http2.client.stream.created', note));
  const windowOf = async (dialer: RpcDialer, expect: 'node' | 'anyone'): Promise<number> => {
    await Array.fromAsync(dialer.client('ApiRelay', net.addr, expect).connect(Readable.from([{}])));
    return Math.min(session?.remoteSettings.initialWindowSize ?? 0, session?.state.remoteWindowSize ?? 0);
  };
  t.true((await windowOf(net.dial(manager.identity), 'node')) > 1_000_000);
  t.true((await windowOf(net.dial(), 'anyone')) < 65_536);
});

test("call: the response arrives, and the server knows the caller's identity", async (t) => {
  await using net = await wire(manager);
  const reply = await net
    .dial(manager.identity)
    .client('Control', net.addr, 'manager')
    .call({ method: 'GET' });
  t.is(reply.status, 204);
  const { nodeId, role, clusterId } = manager;
  t.deepEqual(net.seen, [{ nodeId, role, clusterId }]);
});

test('call: a failure arrives with its code and message', async (t) => {
  await using net = await wire(manager);
  const client = net.dial(worker.identity).client('Ca', net.addr, 'manager');
  await refused(t, client.issueCertificate({ availability: 'ann' }), 'CONFLICT', /^not you, ann$/);
});

test("call: the server gets the caller's address as host:port", async (t) => {
  await using net = await wire(manager);
  const { certificate } = await net.dial().client('Ca', net.addr, 'anyone').getRootCa({});
  t.regex(certificate, /^127\.0\.0\.1:\d+$/);
});

test('access: without a certificate, only services for anyone can be called', async (t) => {
  await using net = await wire(manager);
  const dialer = net.dial();
  await dialer.client('Ca', net.addr, 'anyone').getRootCa({});
  t.deepEqual(net.seen, [undefined]);
  await refused(
    t,
    dialer.client('Membership', net.addr, 'anyone').join({}),
    'UNAUTHENTICATED',
    /certificate/,
  );
  t.is(net.seen.length, 1);
});

test('access: a worker cannot call a service for managers', async (t) => {
  await using net = await wire(manager);
  const dialer = net.dial(worker.identity);
  await refused(t, dialer.client('Control', net.addr, 'manager').call({}), 'FORBIDDEN', /expected a manager/);
  t.is((await dialer.client('Membership', net.addr, 'manager').join({})).raftId, 3);
});

test('access: a certificate from another root counts as none', async (t) => {
  await using net = await wire(manager);
  const rogue = await (await testCa()).node('manager');
  const mixed = new HeldIdentity({ ...rogue.identity.current(), roots: ca.root.certificate });
  const dialer = net.dial(mixed);
  await refused(
    t,
    dialer.client('Membership', net.addr, 'anyone').join({}),
    'UNAUTHENTICATED',
    /certificate/,
  );
  await refused(t, dialer.client('Membership', net.addr, 'manager').join({}), 'UNAVAILABLE', /another swarm/);
  t.deepEqual(net.seen, []);
});

test('access: an expired certificate counts as none', async (t) => {
  await using net = await wire(manager);
  const expired = await ca.node('worker', 91 * DAY_MS);
  const client = net.dial(expired.identity).client('Membership', net.addr, 'manager');
  await refused(t, client.join({}), 'UNAUTHENTICATED', /none that is valid/);
});

test('access: a removed node is refused although its certificate is valid', async (t) => {
  const removed = new Set([worker.nodeId]);
  await using net = await wire(manager, (peer) => !removed.has(peer.nodeId));
  const client = net.dial(worker.identity).client('Membership', net.addr, 'manager');
  await refused(t, client.join({}), 'FORBIDDEN', new RegExp(worker.nodeId));
  removed.clear();
  t.is((await client.join({})).raftId, 3);
});

test('client: refuses a server with the wrong role, another root or an expired certificate', async (t) => {
  for (const [impostor, why] of [
    [worker, /expected a manager/],
    [await (await testCa()).node('manager'), /self.signed|unable to/],
    [await ca.node('manager', 91 * DAY_MS), /expired/],
  ] as const) {
    await using net = await wire(impostor);
    const client = net.dial(manager.identity).client('Ca', net.addr, 'manager');
    await refused(t, client.getRootCa({}), 'UNAVAILABLE', why);
    t.deepEqual(net.seen, []);
  }
});

test('client: accepts a worker if any node is expected', async (t) => {
  await using net = await wire(worker);
  t.is((await net.dial(manager.identity).client('Membership', net.addr, 'node').join({})).raftId, 3);
});

test('client: with root certificates only, verifies the server and presents no certificate', async (t) => {
  await using net = await wire(manager);
  const dialer = net.dial(rootsOnlyIdentity(ca.root.certificate));
  await dialer.client('Ca', net.addr, 'manager').getRootCa({});
  t.deepEqual(net.seen, [undefined]);
  await using other = await wire(await (await testCa()).node('manager'));
  await refused(t, dialer.client('Ca', other.addr, 'manager').getRootCa({}), 'UNAVAILABLE', /./);
});

test('renewal: the next call uses the renewed certificate, without a new server or dialer', async (t) => {
  const caller = await ca.node('worker');
  await using net = await wire(manager);
  const client = net.dial(caller.identity).client('Membership', net.addr, 'manager');
  await client.join({});
  const renewed = await ca.node('worker');
  caller.identity.set(renewed.identity.current());
  await client.join({});
  t.deepEqual(
    net.seen.map((peer) => peer?.nodeId),
    [caller.nodeId, renewed.nodeId],
  );
});

test('rotation: while a server changes its root, clients that trust both roots are not interrupted', async (t) => {
  const next = await testCa(ca.clusterId);
  const both = `${ca.root.certificate}${next.root.certificate}`;
  const [server, prudent, behind] = [
    await ca.node('manager'),
    await ca.node('worker'),
    await ca.node('worker'),
  ];
  await using net = await wire(server);
  const renewed = await next.node('manager');
  prudent.identity.set({ ...prudent.identity.current(), roots: both });
  const call = (node: TestNode) => net.dial(node.identity).client('Membership', net.addr, 'manager').join({});
  await call(prudent);
  server.identity.set({ ...renewed.identity.current(), roots: both });
  await call(prudent);
  await refused(t, call(behind), 'UNAVAILABLE', /./);
  behind.identity.set({ ...behind.identity.current(), roots: both });
  await call(behind);
  server.identity.set({ ...renewed.identity.current(), roots: next.root.certificate });
  await refused(t, call(prudent), 'UNAUTHENTICATED', /none that is valid/);
});

test('renewal: running calls continue', async (t) => {
  const [server, caller] = [await ca.node('manager'), await ca.node('worker')];
  await using net = await wire(server);
  const waiting = Promise.withResolvers<void>();
  const asked = Promise.withResolvers<void>();
  const slow: Implementation<'Membership'> = {
    async join() {
      asked.resolve();
      await waiting.promise;
      return { raftId: 9 };
    },
    leave: async () => ({}),
  };
  net.server.add('Membership', 'node', slow);
  const client = net.dial(caller.identity).client('Membership', net.addr, 'manager');
  const call = client.join({});
  await asked.promise;
  caller.identity.set((await ca.node('worker')).identity.current());
  server.identity.set((await ca.node('manager')).identity.current());
  await client.leave({});
  waiting.resolve();
  t.is((await call).raftId, 9);
});

test('server: an inactive service fails with UNAVAILABLE', async (t) => {
  await using net = await wire(manager);
  const client = net.dial(worker.identity).client('NodeLogs', net.addr, 'manager');
  const read = async (): Promise<void> => void (await Array.fromAsync(client.read({})));
  await refused(t, read(), 'UNAVAILABLE', /does not offer NodeLogs/);
  net.server.add('NodeLogs', 'node', { read: async function* () {}, search: async function* () {} });
  await read();
  net.server.remove('NodeLogs');
  await refused(t, read(), 'UNAVAILABLE', /does not offer NodeLogs/);
});

test('server: once stopped, it no longer follows the identity, even if a connection lingers', async (t) => {
  let followers = 0;
  const identity: IdentitySource = {
    current: () => manager.identity.current(),
    onChange: () => {
      followers++;
      return () => void followers--;
    },
  };
  const opts = { host: '127.0.0.1', port: 0, stopGraceMs: 0 };
  await using server = await listenRpc(opts, { identity, clock: systemClock, log: nullLog });
  const silent = connect(server.port, opts.host).on('error', () => undefined);
  t.teardown(() => void silent.destroy());
  await once(silent, 'connect');
  await using dialer = openDialer({}, { identity: worker.identity });
  // The server accepts connections in order, so it has the silent one when it answers this call.
  await t.throwsAsync(dialer.client('Membership', `${opts.host}:${server.port}`, 'manager').join({}));
  await server[Symbol.asyncDispose]();
  t.is(followers, 0);
});

test('client: an unreachable server fails with UNAVAILABLE and the address', async (t) => {
  const net = await wire(manager);
  await using dialer = openDialer({}, { identity: worker.identity });
  await net[Symbol.asyncDispose]();
  const call = dialer.client('Membership', net.addr, 'manager').join({});
  await refused(t, call, 'UNAVAILABLE', new RegExp(net.addr));
});
