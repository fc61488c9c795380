import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { tunnelProcess } from '#agent/net/encryption/tunnel-process.ts';
import { nullLog } from '#proto/base/log.ts';
import { yieldToEventLoop } from '#proto/base/yield-to-event-loop.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

const NO_NETWORKS = { local: '', port: 0, peers: [], networks: [] };

/** Returns the daemon's side of a process that an earlier daemon started. `server` stands for the process and reads nothing. */
async function runningProcess(t: ExecutionContext) {
  const directory = mkdtempSync(join(tmpdir(), 'shoal-test-tunnel-'));
  t.teardown(() => rmSync(directory, { recursive: true }));
  const server = createServer({ pauseOnConnect: true });
  t.teardown(() => server.close());
  const path = join(directory, 'tunnel.sock');
  await once(server.listen({ path }), 'listening');
  const clock = new VirtualClock();
  const tunnel = tunnelProcess({ directory, group: '/shoal-test/none' }, { clock, log: nullLog });
  writeFileSync(join(directory, 'tunnel.json'), '{}');
  return { server, path, clock, tunnel };
}

test('process that does not react: is given up after a time, so that the network can change', async (t) => {
  const { server, path, clock, tunnel } = await runningProcess(t);
  const arrived = once(server, 'connection');
  const applied = tunnel.apply(NO_NETWORKS);
  const [socket] = (await arrived) as [Socket];
  t.teardown(() => socket.destroy());
  await clock.advance(60_000);
  t.is(await applied, undefined);
  t.false(existsSync(path));
});

test('process that ends before it has read a request: the reset connection is no uncaught error', async (t) => {
  const { server, tunnel } = await runningProcess(t);
  const arrived = once(server, 'connection');
  const first = tunnel.apply(NO_NETWORKS);
  const [socket] = (await arrived) as [Socket];
  socket.write('{"failures":{}}\n');
  await first;
  const second = tunnel.apply({ ...NO_NETWORKS, port: 1 });
  await yieldToEventLoop();
  socket.destroy();
  t.is(await second, undefined);
});
