import { once } from 'node:events';
import test from 'ava';
import { managerRelayService } from '#agent/api/relay/service.ts';
import { callNode, wholeBody } from '#manager/api/node-call.ts';
import { systemClock } from '#proto/base/clock.ts';
import { nullLog } from '#proto/base/log.ts';
import { ADMINISTRATOR, mayTake } from '#proto/http/access.ts';
import { route } from '#proto/http/router.ts';
import { json } from '#proto/http/types.ts';
import { openDialer } from '#proto/rpc/client.ts';
import { listenRpc } from '#proto/rpc/server.ts';
import type { CallInfo } from '#proto/rpc/types.ts';
import type { Node } from '#proto/types/objects.ts';
import { ENGINE_VERSION } from '#proto/types/version.ts';
import { testCa } from '#test/support/certificates.ts';
import { callerOf } from '#test/support/routes.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

const routes = [
  route('GET /containers/{id}/logs', 'logs', ({ caller }) => json(caller.name)),
  route('POST /containers/{id}/kill', 'engine', () => json('killed')),
];

/** A node behind TLS, and a manager that calls it. */
async function openNode() {
  await using stack = new AsyncDisposableStack();
  const ca = await testCa();
  const [manager, worker] = [await ca.node('manager'), await ca.node('worker')];
  const listen = { host: '127.0.0.1', port: 0, stopGraceMs: 100 };
  const server = stack.use(
    await listenRpc(listen, { clock: systemClock, log: nullLog, identity: worker.identity }),
  );
  const wholeApi = Promise.resolve({ routes, permits: mayTake });
  server.add('ApiRelay', 'manager', managerRelayService({ wholeApi, log: nullLog }));
  const clock = new VirtualClock();
  const dialer = stack.use(openDialer({}, { identity: manager.identity }));
  const call = async (
    line: string,
    { caller = ADMINISTRATOR, state = 'ready', version = ENGINE_VERSION } = {},
  ) => {
    const description = { hostname: 'w1', peerAddr: `127.0.0.1:${server.port}`, engine: { version } };
    const node = { status: { state }, description } as Node;
    const [method = '', target = ''] = line.split(' ');
    const { signal } = new AbortController();
    const { head } = await callNode(node, { caller, method, target, signal }, { dialer, clock });
    return `${head.statusCode} ${await wholeBody(node, head)}`;
  };
  return Object.assign(stack.move(), { server, clock, call });
}

const LOGS = 'GET /containers/a/logs';

test('the caller travels with the request, and the node checks its role', async (t) => {
  await using node = await openNode();
  t.is(await node.call(LOGS, { caller: callerOf('ann', { shop: 'deployer' }) }), '200 "ann"\n');
  t.regex(await node.call(LOGS, { caller: callerOf('ben', { shop: 'viewer' }) }), /^403 /);
  t.regex(await node.call('POST /containers/a/kill'), /^404 /, 'changes of containers are not relayed');
});

test('a node that is down or silent is named', async (t) => {
  await using node = await openNode();
  await t.throwsAsync(node.call(LOGS, { state: 'down' }), { message: /^node w1 is down/ });
  node.server.add('ApiRelay', 'manager', {
    async *connect(_requests: unknown, { signal }: CallInfo) {
      await once(signal, 'abort');
      yield { data: new Uint8Array() };
    },
  });
  const silent = t.throwsAsync(node.call(LOGS), { message: /^node w1 does not respond.*within 5 seconds/ });
  await node.clock.advance(5_000);
  await silent;
});
