import test from 'ava';
import { systemClock } from '#proto/base/clock.ts';
import { nullLog } from '#proto/base/log.ts';
import { openDialer } from '#proto/rpc/client.ts';
import { listenRpc } from '#proto/rpc/server.ts';
import { testCa } from '#test/support/certificates.ts';

/** No other test uses this address, so none takes the port while the server is stopped. */
const HOST = '127.0.23.77';

test('the first call to a node that is back succeeds, although the call before was refused', async (t) => {
  const { identity } = await (await testCa()).node('manager');
  const modules = { identity, clock: systemClock, log: nullLog };
  const stopped = await listenRpc({ host: HOST, port: 0 }, modules);
  const { port } = stopped;
  await stopped[Symbol.asyncDispose]();
  await using dialer = openDialer({}, modules);
  const control = dialer.client('Control', `${HOST}:${port}`, 'manager');
  await t.throwsAsync(control.call({}), { code: 'UNAVAILABLE', message: /ECONNREFUSED/ });

  await using server = await listenRpc({ host: HOST, port }, modules);
  server.add('Control', 'manager', { call: async () => ({ status: 204 }) });
  t.like(await control.call({}), { status: 204 });
});
