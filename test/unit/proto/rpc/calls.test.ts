import { Worker } from 'node:worker_threads';
import test, { type ExecutionContext } from 'ava';
import { systemClock } from '#proto/base/clock.ts';
import { type FailureCode, ShoalError } from '#proto/base/errors.ts';
import { LIMITS } from '#proto/base/limits.ts';
import { nullLog } from '#proto/base/log.ts';
import { openDialer } from '#proto/rpc/client.ts';
import { listenRpc } from '#proto/rpc/server.ts';
import type { Client, Implementation, RpcServer } from '#proto/rpc/types.ts';
import { PATIENCE_MS, repeatUntil } from '#test/support/wait-for.ts';
import { type TestNode, testCa } from '../../../support/certificates.ts';

const standby = async () => ({});

interface Wire extends AsyncDisposable {
  readonly server: RpcServer;
  readonly addr: string;
  readonly node: TestNode;
  readonly dispatcher: Client<'Dispatcher'>;
  readonly content: Client<'Content'>;
  readonly control: Client<'Control'>;
}

async function wire(): Promise<Wire> {
  const node = await (await testCa()).node('manager');
  await using stack = new AsyncDisposableStack();
  const modules = { identity: node.identity, clock: systemClock, log: nullLog };
  const server = stack.use(await listenRpc({ host: '127.0.0.1', port: 0, stopGraceMs: 100 }, modules));
  const addr = `127.0.0.1:${server.port}`;
  const dialer = stack.use(openDialer({}, modules));
  const stop = stack.move();
  return {
    server,
    addr,
    node,
    dispatcher: dialer.client('Dispatcher', addr, 'manager'),
    content: dialer.client('Content', addr, 'node'),
    control: dialer.client('Control', addr, 'manager'),
    [Symbol.asyncDispose]: () => stop.disposeAsync(),
  };
}

/** Returns a Content service with this `read`; its other methods are not called. */
function contentOf(read: Implementation<'Content'>['read']): Implementation<'Content'> {
  return { read, resolve: async () => ({}), have: async () => ({}), turn: async () => ({}) };
}

function controlOf(call: Implementation<'Control'>['call']): Implementation<'Control'> {
  return { call };
}

async function fails(
  t: ExecutionContext,
  run: Promise<unknown>,
  code: FailureCode,
  message = /./,
): Promise<void> {
  const error = await t.throwsAsync<ShoalError>(run);
  t.is(error?.code, code, error?.message);
  t.regex(error?.message ?? '', message);
}

/** Makes some other calls on the same connection, so that a sender that ignores flow control would get ahead. */
async function roundTrips({ server, control }: Wire): Promise<void> {
  server.add(
    'Control',
    'manager',
    controlOf(async () => ({})),
  );
  for (let i = 0; i < 50; i++) await control.call({});
}

/** Collects names. `all` resolves when `count` names have arrived. */
function gathering(count: number) {
  const names: string[] = [];
  const { promise: all, resolve } = Promise.withResolvers<void>();
  const add = (name: string): void => {
    if (names.push(name) === count) resolve();
  };
  return { names, all, add };
}

/** Yields one message, then stays open until the promise settles. */
async function* heldOpen(until: Promise<void>): AsyncGenerator<object> {
  yield { heartbeat: {} };
  await until;
}

test('responses: a stream arrives complete and in order, then ends', async (t) => {
  await using net = await wire();
  net.server.add(
    'Content',
    'node',
    contentOf(async function* (request) {
      for (let i = 0; i < 300; i++) yield { data: Buffer.from(`${request.digest}${i}`) };
    }),
  );
  const chunks = await Array.fromAsync(net.content.read({ digest: 'd' }), (chunk) => chunk.data.toString());
  t.deepEqual(
    chunks,
    Array.from({ length: 300 }, (_, i) => `d${i}`),
  );
});

test('responses: a failure arrives after the messages sent before it', async (t) => {
  await using net = await wire();
  net.server.add(
    'Content',
    'node',
    contentOf(async function* () {
      yield { data: Buffer.from('a') };
      throw new ShoalError('NOT_FOUND', 'no such blob: x');
    }),
  );
  const got: number[] = [];
  const read = async (): Promise<void> => {
    for await (const { data } of net.content.read({})) got.push(data.length);
  };
  await fails(t, read(), 'NOT_FOUND', /^no such blob: x$/);
  t.deepEqual(got, [1]);
});

test('responses: the server sends no more than the client reads', async (t) => {
  await using net = await wire();
  let sent = 0;
  const ended = Promise.withResolvers<void>();
  net.server.add(
    'Content',
    'node',
    contentOf(async function* () {
      try {
        for (; sent < 4_000; sent++) yield { data: Buffer.alloc(64 * 1024) };
      } finally {
        ended.resolve();
      }
    }),
  );
  const reader = net.content.read({})[Symbol.asyncIterator]();
  await reader.next();
  await roundTrips(net);
  t.true(sent < 400, `${sent} of 4000 messages of 64 KiB were taken from a reader that took one`);
  await reader.return?.();
  await ended.promise;
});

test('responses: a client that stops reading ends the call on the server', async (t) => {
  await using net = await wire();
  const ended = Promise.withResolvers<unknown>();
  net.server.add(
    'Content',
    'node',
    contentOf(async function* (_request, call) {
      call.signal.addEventListener('abort', () => ended.resolve(call.signal.aborted));
      yield { data: Buffer.from('a') };
      await ended.promise;
    }),
  );
  for await (const { data } of net.content.read({})) {
    t.is(data.length, 1);
    break;
  }
  t.true(await ended.promise);
});

test('bidirectional: requests arrive in order, sent no faster than they are read', async (t) => {
  await using net = await wire();
  const seen: number[] = [];
  let made = 0;
  const [called, begin] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const reads: Implementation<'Dispatcher'> = {
    standby,
    async *session(requests) {
      called.resolve();
      await begin.promise;
      for await (const { reports } of requests) seen.push(reports?.serial ?? -1);
      yield {};
    },
  };
  net.server.add('Dispatcher', 'node', reads);
  const source = async function* (): AsyncGenerator<object> {
    for (; made < 2_000; made++)
      yield { reports: { serial: made, reports: [{ taskId: 'x'.repeat(16 * 1024) }] } };
  };
  const answers = Array.fromAsync(net.dispatcher.session(source()));
  await called.promise;
  await roundTrips(net);
  t.true(made < 400, `${made} messages of 16 KiB were sent to a server that read none`);
  begin.resolve();
  t.is((await answers).length, 1);
  t.deepEqual(
    seen,
    Array.from({ length: 2_000 }, (_, i) => i),
  );
});

test('bidirectional: if the source of requests fails, the call fails with that error', async (t) => {
  await using net = await wire();
  const reads: Implementation<'Dispatcher'> = {
    standby,
    async *session(requests) {
      for await (const _ of requests) yield {};
    },
  };
  net.server.add('Dispatcher', 'node', reads);
  const source = async function* (): AsyncGenerator<object> {
    yield {};
    throw new ShoalError('NOT_FOUND', 'the log is gone');
  };
  const session = Array.fromAsync(net.dispatcher.session(source()));
  await fails(t, session, 'NOT_FOUND', /^the log is gone$/);
});

test('bidirectional: if the server ends first, the source of requests is closed', async (t) => {
  await using net = await wire();
  const ends: Implementation<'Dispatcher'> = {
    standby,
    async *session() {
      yield {};
    },
  };
  net.server.add('Dispatcher', 'node', ends);
  const never = Promise.withResolvers<void>();
  t.is((await Array.fromAsync(net.dispatcher.session(heldOpen(never.promise)))).length, 1);
  never.resolve();
});

test('bidirectional: each direction continues after the other has ended', async (t) => {
  await using net = await wire();
  const answers: Implementation<'Dispatcher'> = {
    standby,
    async *session(requests) {
      let count = 0;
      for await (const { heartbeat } of requests) count += heartbeat ? 1 : 0;
      for (let i = 0; i < 3; i++) yield { reportsStored: { serial: count + i } };
    },
  };
  net.server.add('Dispatcher', 'node', answers);
  const beats = async function* (): AsyncGenerator<object> {
    for (let i = 0; i < 40; i++) yield { heartbeat: {} };
  };
  const serials = await Array.fromAsync(net.dispatcher.session(beats()), (m) => m.reportsStored?.serial);
  t.deepEqual(serials, [40, 41, 42]);
});

test('bidirectional: a server failure reaches a client that is still sending', async (t) => {
  await using net = await wire();
  const refuses: Implementation<'Dispatcher'> = {
    standby,
    async *session(requests) {
      for await (const { heartbeat } of requests) {
        if (heartbeat) throw new ShoalError('OUT_OF_SEQUENCE', 'too late');
        yield {};
      }
    },
  };
  net.server.add('Dispatcher', 'node', refuses);
  const never = Promise.withResolvers<void>();
  const session = Array.fromAsync(net.dispatcher.session(heldOpen(never.promise)));
  await fails(t, session, 'OUT_OF_SEQUENCE', /^too late$/);
  never.resolve();
});

test('bidirectional: a server failure arrives after messages that were still being written', async (t) => {
  await using net = await wire();
  const refuses: Implementation<'Dispatcher'> = {
    standby,
    async *session(requests) {
      void Array.fromAsync(requests).catch(() => undefined);
      yield* [{}, {}, {}];
      throw new ShoalError('FORBIDDEN', 'removed');
    },
  };
  net.server.add('Dispatcher', 'node', refuses);
  const never = Promise.withResolvers<void>();
  const session = net.dispatcher.session(heldOpen(never.promise), { timeoutMs: PATIENCE_MS });
  await fails(t, Array.fromAsync(session), 'FORBIDDEN', /^removed$/);
  never.resolve();
});

test("cancel: the caller's signal ends every kind of call on both sides", async (t) => {
  await using net = await wire();
  const [started, gone] = [gathering(3), gathering(3)];
  const wait = (name: string, signal: AbortSignal): Promise<never> =>
    new Promise((_, reject) => {
      started.add(name);
      signal.addEventListener('abort', () => {
        gone.add(name);
        reject(signal.reason);
      });
    });
  net.server.add(
    'Control',
    'manager',
    controlOf((_request, call) => wait('one', call.signal)),
  );
  net.server.add(
    'Content',
    'node',
    contentOf(async function* (_request, call) {
      yield await wait('answers', call.signal);
    }),
  );
  const both: Implementation<'Dispatcher'> = {
    standby,
    async *session(_requests, call) {
      yield await wait('both', call.signal);
    },
  };
  net.server.add('Dispatcher', 'node', both);
  const stop = new AbortController();
  const never = Promise.withResolvers<void>();
  const calls = [
    net.control.call({}, stop),
    Array.fromAsync(net.content.read({}, stop)),
    Array.fromAsync(net.dispatcher.session(heldOpen(never.promise), stop)),
  ];
  await started.all;
  stop.abort(new Error('enough'));
  for (const call of calls) await fails(t, call, 'CANCELLED', /enough/);
  await gone.all;
  t.deepEqual(gone.names.toSorted(), ['answers', 'both', 'one']);
  never.resolve();
});

test('cancel: with an aborted signal, no call is made', async (t) => {
  await using net = await wire();
  let calls = 0;
  net.server.add(
    'Control',
    'manager',
    controlOf(async () => ({ status: ++calls })),
  );
  await fails(t, net.control.call({}, { signal: AbortSignal.abort(new Error('no')) }), 'CANCELLED', /no/);
  await net.control.call({});
  t.is(calls, 1);
});

test('timeout: the call fails with DEADLINE_EXCEEDED and ends on the server', async (t) => {
  await using net = await wire();
  const ended = Promise.withResolvers<void>();
  let started = false;
  const waits: Implementation<'Control'>['call'] = async (_request, call) => {
    started = true;
    call.signal.addEventListener('abort', () => ended.resolve());
    return await new Promise<never>(() => undefined);
  };
  net.server.add('Control', 'manager', controlOf(waits));
  await repeatUntil(
    () => started,
    () => fails(t, net.control.call({}, { timeoutMs: 50 }), 'DEADLINE_EXCEEDED'),
  );
  await ended.promise;
});

test('removed service: its calls fail with UNAVAILABLE, others continue', async (t) => {
  await using net = await wire();
  const started = Promise.withResolvers<void>();
  const never = Promise.withResolvers<void>();
  net.server.add(
    'Control',
    'manager',
    controlOf(async () => ({ status: 1 })),
  );
  net.server.add('Dispatcher', 'node', {
    standby,
    session: async function* () {
      yield {};
      started.resolve();
      await never.promise;
    },
  });
  const session = Array.fromAsync(net.dispatcher.session(heldOpen(never.promise)));
  await started.promise;
  net.server.remove('Dispatcher');
  await fails(t, session, 'UNAVAILABLE', /does not offer Dispatcher/);
  t.is((await net.control.call({})).status, 1);
  never.resolve();
});

test('stopped server: ends every call and frees its port', async (t) => {
  const net = await wire();
  const never = Promise.withResolvers<void>();
  const started = Promise.withResolvers<void>();
  const waits: Implementation<'Control'>['call'] = async () => {
    started.resolve();
    await never.promise;
    return {};
  };
  net.server.add('Control', 'manager', controlOf(waits));
  const call = net.control.call({});
  await started.promise;
  const failed = fails(t, call, 'UNAVAILABLE');
  await net.server[Symbol.asyncDispose]();
  await failed;
  const again = { identity: net.node.identity, clock: systemClock, log: nullLog };
  const next = await listenRpc({ host: '127.0.0.1', port: net.server.port }, again);
  await next[Symbol.asyncDispose]();
  await net[Symbol.asyncDispose]();
  never.resolve();
});

test('closed dialer: ends its calls', async (t) => {
  await using net = await wire();
  const started = Promise.withResolvers<void>();
  const never = Promise.withResolvers<void>();
  const waits: Implementation<'Control'>['call'] = async () => {
    started.resolve();
    await never.promise;
    return {};
  };
  net.server.add('Control', 'manager', controlOf(waits));
  const dialer = openDialer({}, { identity: net.node.identity });
  const call = dialer.client('Control', net.addr, 'manager').call({});
  await started.promise;
  const failed = fails(t, call, 'CANCELLED', /stopping/);
  await dialer[Symbol.asyncDispose]();
  await failed;
  never.resolve();
});

test('limits: a message above the limit is refused, and the connection stays open', async (t) => {
  await using net = await wire();
  net.server.add(
    'Control',
    'manager',
    controlOf(async ({ body }) => ({ status: body.length })),
  );
  const call = net.control.call({ body: Buffer.alloc(LIMITS.grpcMessageBytesMax + 1) });
  await fails(t, call, 'RESOURCE_EXHAUSTED');
  t.is((await net.control.call({ body: Buffer.alloc(1_000_000) })).status, 1_000_000);
});

test('unexpected exception: the client gets INTERNAL without details', async (t) => {
  await using net = await wire();
  const breaks: Implementation<'Control'>['call'] = async () => {
    throw new TypeError('secret of the server');
  };
  net.server.add('Control', 'manager', controlOf(breaks));
  await fails(t, net.control.call({}), 'INTERNAL', /^internal error$/);
});

test('listen: a port in use fails with UNAVAILABLE and the address', async (t) => {
  await using net = await wire();
  const modules = { identity: net.node.identity, clock: systemClock, log: nullLog };
  await fails(
    t,
    listenRpc({ host: '127.0.0.1', port: net.server.port }, modules),
    'UNAVAILABLE',
    new RegExp(net.addr),
  );
});

test('worker thread: calls with an identity received in a message', async (t) => {
  await using net = await wire();
  net.server.add(
    'Control',
    'manager',
    controlOf(async ({ target }) => ({ headers: { target } })),
  );
  const worker = new Worker(
    `const { workerData, parentPort } = require('node:worker_threads');
     (async () => {
       const { openDialer } = await import(workerData.client);
       const { HeldIdentity } = await import(workerData.identity);
       await using dialer = openDialer({}, { identity: new HeldIdentity(workerData.own) });
       const reply = await dialer.client('Control', workerData.addr, 'manager').call({ target: 'from a thread' });
       parentPort.postMessage(reply.headers.target);
     })();`,
    {
      eval: true,
      workerData: {
        client: import.meta.resolve('#proto/rpc/client.ts'),
        identity: import.meta.resolve('#proto/rpc/identity.ts'),
        own: net.node.identity.current(),
        addr: net.addr,
      },
    },
  );
  const said = await new Promise((resolve, reject) => {
    worker.once('message', resolve);
    worker.once('error', reject);
  });
  t.is(said, 'from a thread');
  await worker.terminate();
});
