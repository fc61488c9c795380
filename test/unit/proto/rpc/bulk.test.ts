import { once } from 'node:events';
import { connect } from 'node:tls';
import test, { type ExecutionContext } from 'ava';
import { systemClock } from '#proto/base/clock.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { nullLog } from '#proto/base/log.ts';
import { messageFrame } from '#proto/rpc/bulk/wire.ts';
import { openDialer } from '#proto/rpc/client.ts';
import { listenRpc, type RpcServerModules } from '#proto/rpc/server.ts';
import { connectTls } from '#proto/rpc/tls.ts';
import type { Client, Implementation, RpcServer } from '#proto/rpc/types.ts';
import { testCa } from '#test/support/certificates.ts';
import { timeLimit, waitFor } from '#test/support/wait-for.ts';

const ca = await testCa();
const [callee, caller] = [await ca.node('worker'), await ca.node('worker')];

type Pass = Implementation<'VolumeTransfer'>['pass'];

async function serve(
  t: ExecutionContext,
  pass: Pass,
  more: Partial<RpcServerModules> = {},
): Promise<{ server: RpcServer; client: Client<'VolumeTransfer'> }> {
  const modules = { identity: callee.identity, clock: systemClock, log: nullLog, ...more };
  const server = await listenRpc({ host: '127.0.0.1', port: 0 }, modules);
  const dialer = openDialer({}, { identity: caller.identity });
  t.teardown(() => server[Symbol.asyncDispose]());
  t.teardown(() => dialer[Symbol.asyncDispose]());
  server.add('VolumeTransfer', 'node', { pass });
  return { server, client: dialer.client('VolumeTransfer', `127.0.0.1:${server.port}`, 'node') };
}

async function* messages(...texts: readonly string[]): AsyncGenerator<{ data: Uint8Array }> {
  for (const text of texts) yield { data: Buffer.from(text) };
}

async function textsOf(replies: AsyncIterable<{ data: Uint8Array }>): Promise<string[]> {
  return (await Array.fromAsync(replies)).map(({ data }) => Buffer.from(data).toString());
}

test('bulk call: carries messages of any size in both directions, and names the caller', async (t) => {
  const { client } = await serve(t, async function* (requests, { peer }) {
    for await (const { data } of requests) yield { data };
    yield* messages(peer?.nodeId ?? '');
  });
  const texts = ['', 'a', 'b'.repeat(1_000_000)];
  t.deepEqual(await textsOf(client.pass(messages(...texts))), [...texts, caller.nodeId]);
});

test('bulk call: fails with the failure of the service, and hides unexpected ones', async (t) => {
  const failures = [new ShoalError('NOT_FOUND', 'no such volume'), new Error('secret')];
  const { client } = await serve(t, async function* () {
    yield* messages('first');
    throw failures.shift();
  });
  await t.throwsAsync(textsOf(client.pass(messages())), { code: 'NOT_FOUND', message: 'no such volume' });
  await t.throwsAsync(textsOf(client.pass(messages())), { code: 'INTERNAL', message: 'internal error' });
});

test('bulk call: a caller that does not read slows the service down, and one that leaves cancels it', async (t) => {
  const state = { sent: 0, isCancelled: false };
  const { client } = await serve(t, async function* (_requests, { signal }) {
    signal.addEventListener('abort', () => (state.isCancelled = true));
    for (; state.sent < 1_000; state.sent++) yield { data: new Uint8Array(100_000) };
  });
  for await (const _first of client.pass(messages())) {
    let before = -1;
    await waitFor('the service waits', () => {
      const isWaiting = before === state.sent;
      before = state.sent;
      return isWaiting;
    });
    break;
  }
  await waitFor('the call is cancelled', () => state.isCancelled);
  t.true(state.sent < 1_000);
});

test('bulk call: a removed node is refused, and a stopped server is unavailable', async (t) => {
  const { server, client } = await serve(t, () => messages('data'), { accepts: () => false });
  await t.throwsAsync(textsOf(client.pass(messages())), { code: 'FORBIDDEN' });
  await server[Symbol.asyncDispose]();
  await t.throwsAsync(textsOf(client.pass(messages())), { code: 'UNAVAILABLE' });
});

test('bulk call: gets no byte without a certificate of the swarm, for another method, or for a bad frame', async (t) => {
  const { server } = await serve(t, () => messages('data'));
  const anyServer = { host: '127.0.0.1', port: server.port, rejectUnauthorized: false };
  const foreign = (await (await testCa(ca.clusterId)).node('worker')).identity.current();
  const member = () => connectTls(`127.0.0.1:${server.port}`, caller.identity.current(), 'node');
  const pass = messageFrame(Buffer.from('/shoal.v1.VolumeTransfer/Pass'));
  const attempts = [
    [() => connect(anyServer), pass],
    [() => connect({ ...anyServer, cert: foreign.certificate, key: foreign.key }), pass],
    [member, messageFrame(Buffer.from('/shoal.v1.Content/Read'))],
    [member, Buffer.alloc(8, 0xff)],
  ] as const;
  for (const [open, bytes] of attempts) {
    const socket = open().on('data', () => t.fail());
    socket.write(bytes);
    // The server may reset the connection.
    await once(socket, 'close', { signal: timeLimit() }).catch(() => undefined);
    t.true(socket.destroyed);
  }
});
