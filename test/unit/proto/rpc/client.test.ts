import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import test from 'ava';
import { systemClock } from '#proto/base/clock.ts';
import { nullLog } from '#proto/base/log.ts';
import { openDialer } from '#proto/rpc/client.ts';
import { listenRpc } from '#proto/rpc/server.ts';
import { testCa } from '#test/support/certificates.ts';
import { PATIENCE_MS, waitFor } from '#test/support/wait-for.ts';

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

test('a call with a longer limit for pings outlasts a stall that ends other calls', async (t) => {
  const { identity } = await (await testCa()).node('manager');
  const modules = { identity, clock: systemClock, log: nullLog };
  await using server = await listenRpc({ host: '127.0.0.1', port: 0, stopGraceMs: 100 }, modules);
  const response = Promise.withResolvers<{ status: number }>();
  let calls = 0;
  const call = () => {
    calls++;
    return response.promise;
  };
  server.add('Control', 'manager', { call });
  using proxy = await proxyTo(server.port);
  await using dialer = openDialer({ keepaliveMs: 1_000 }, modules);
  const patient = dialer.client('Control', proxy.addr, 'manager', { pingMsMax: PATIENCE_MS }).call({});
  await waitFor('the first call arrives', () => calls === 1);
  const usual = t.throwsAsync(dialer.client('Control', proxy.addr, 'manager').call({}), {
    code: 'UNAVAILABLE',
  });
  await waitFor('the second call arrives', () => calls === 2);

  for (const socket of proxy.sockets) socket.pause();
  await usual;
  for (const socket of proxy.sockets) socket.resume();
  response.resolve({ status: 204 });
  t.like(await patient, { status: 204 });
});

async function proxyTo(port: number) {
  const sockets: Socket[] = [];
  const proxy = createServer((near) => {
    const far = connect(port, '127.0.0.1');
    for (const socket of [near, far]) sockets.push(socket.on('error', () => undefined));
    near.pipe(far).pipe(near);
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  return {
    addr: `127.0.0.1:${(proxy.address() as AddressInfo).port}`,
    sockets,
    [Symbol.dispose]() {
      proxy.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}
