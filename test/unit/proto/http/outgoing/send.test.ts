import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { httpSender } from '#proto/http/outgoing/send.ts';
import { selfSignedFiles } from '#test/support/self-signed.ts';
import { ProxyServer } from '#test/support/servers/proxy-server.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';
import { waitFor } from '#test/support/wait-for.ts';

/** A server that only the proxy knows by its name. It never answers `/silent`. */
async function serverBehindProxy() {
  await using stack = new AsyncDisposableStack();
  const folder = mkdtempSync(join(tmpdir(), 'shoal-send-'));
  stack.defer(() => rmSync(folder, { recursive: true }));
  const files = selfSignedFiles(join(folder, 'server'), 'DNS:ca.test');
  const [roots, paths] = [readFileSync(files.certificate, 'utf8'), [] as unknown[]];
  const server = createServer({ cert: roots, key: readFileSync(files.key) }, ({ url }, reply) => {
    paths.push(url);
    if (url !== '/silent')
      reply.writeHead(url === '/moved' ? 302 : 200, { location: '/' }).end('twelve bytes');
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  stack.defer(() => server.close().closeAllConnections());
  const place = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const proxy = stack.use(await ProxyServer.open({ 'ca.test:443': place }));
  const clock = new VirtualClock();
  const send = httpSender({ https: proxy.address }, clock);
  const get = (path: string, more = {}) =>
    send({ method: 'GET', url: `https://ca.test${path}`, roots, msMax: 3_000, bytesMax: 12, ...more });
  return Object.assign(stack.move(), { get, proxy, clock, paths });
}

test('send: tunnels through the proxy, checks the server, and follows no redirect', async (t) => {
  await using lab = await serverBehindProxy();
  t.is(String((await lab.get('/')).body), 'twelve bytes');
  t.like(await lab.get('/moved'), { status: 302 });
  await t.throwsAsync(lab.get('/', { roots: undefined }), { code: 'DEPTH_ZERO_SELF_SIGNED_CERT' });
  t.deepEqual([[...new Set(lab.proxy.asked)], lab.paths], [['CONNECT ca.test:443'], ['/', '/moved']]);
});

test('send: ends at its size limit and at its deadline', async (t) => {
  await using lab = await serverBehindProxy();
  await t.throwsAsync(lab.get('/', { bytesMax: 11 }), { message: 'the response is larger than 11 bytes' });
  const late = t.throwsAsync(lab.get('/silent'), { code: 'LATE', message: 'no response within 3 s' });
  await waitFor('the request', () => lab.paths.includes('/silent'));
  await lab.clock.advance(3_000);
  await late;
});

test('send: a stall of the daemon does not count against the deadline', async (t) => {
  await using lab = await serverBehindProxy();
  const response = lab.get('/');
  await lab.clock.stall(60_000);
  t.is(String((await response).body), 'twelve bytes');
});
