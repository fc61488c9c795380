import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import test from 'ava';
import { EngineClient } from '#deploy/cli/engine-client.ts';
import { engineVersionOf } from '#proto/types/version.ts';
import { PREVIOUS_RELEASE } from '#test/support/releases.ts';

const CHUNK = new Uint8Array(1 << 20);
const CHUNKS = 5;

/** Calls `run` with a client whose requests the listener answers. */
async function withEngine(
  listener: RequestListener,
  run: (client: EngineClient) => Promise<void>,
): Promise<void> {
  const folder = await mkdtemp(join(tmpdir(), 'shoal-test-client-'));
  const socket = join(folder, 'engine.sock');
  const server = createServer(listener);
  try {
    await once(server.listen(socket), 'listening');
    await run(new EngineClient(`unix://${socket}`));
  } finally {
    server.closeAllConnections();
    server.close();
    await rm(folder, { recursive: true });
  }
}

test('client: a body from a stream arrives whole before the reply', async (t) => {
  async function* data(): AsyncGenerator<Uint8Array> {
    for (let sent = 0; sent < CHUNKS; sent++) yield CHUNK;
  }
  const listener: RequestListener = (request, response) =>
    void buffer(request).then((body) => response.end(JSON.stringify({ bytes: body.length })));
  await withEngine(listener, async (client) => {
    const content = { type: 'application/x-tar', data: data() };
    t.deepEqual(await client.call('POST', '/images/load', { content }), { bytes: CHUNKS * CHUNK.length });
  });
});

test('client: the source of a body is closed when the daemon reports an error before its end', async (t) => {
  const closed = Promise.withResolvers<string>();
  async function* endless(): AsyncGenerator<Uint8Array> {
    try {
      for (;;) yield CHUNK;
    } finally {
      closed.resolve('closed');
    }
  }
  const listener: RequestListener = (request, response) =>
    void request.once('data', () => {
      request.pause();
      response.write('{"error":"no space left"}\n');
    });
  await withEngine(listener, async (client) => {
    const content = { type: 'application/x-tar', data: endless() };
    for await (const line of client.lines('POST', '/images/load', { content })) {
      t.deepEqual(line, { error: 'no space left' });
      break;
    }
    t.is(await closed.promise, 'closed');
  });
});

test('releases: a daemon more than one release away is named, gets no further change, and still tells its version', async (t) => {
  let release = '0.5.0';
  const methods = new Set<unknown>();
  await using server = createServer(({ method }, response) => {
    methods.add(method);
    response.setHeader('Server', `Docker/${engineVersionOf(release)} (linux)`).end('[]');
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const client = new EngineClient(`tcp://127.0.0.1:${(server.address() as AddressInfo).port}`);
  await t.throwsAsync(client.call('GET', '/services'), {
    message: /^the daemon runs Shoal 0\.5\.0, .* first bring all nodes and clients to 0\.6$/,
  });
  await t.notThrowsAsync(client.call('GET', '/version'));
  await t.throwsAsync(client.call('POST', '/services/create'), { message: /to 0\.6$/ });
  t.deepEqual([...methods], ['GET']);
  release = PREVIOUS_RELEASE;
  await client.call('GET', '/version');
  t.deepEqual(await client.call('GET', '/services'), []);
});
