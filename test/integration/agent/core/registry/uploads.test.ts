import { globSync, rmSync } from 'node:fs';
import { createServer, type RequestListener } from 'node:http';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import type { ImageStore } from '#agent/core/image/image-store.ts';
import { noProgress } from '#agent/core/image/progress.ts';
import { HttpClient } from '#agent/core/registry/http.ts';
import { push } from '#agent/core/registry/push.ts';
import { Registries } from '#agent/core/registry/registries.ts';
import { systemClock } from '#proto/base/clock.ts';
import { parseReference } from '#proto/image/reference.ts';
import { makeImage, openStore } from '../image/support.ts';
import { makeAuthority } from './authority.ts';
import { startRegistry } from './registry-process.ts';
import { startTokenServer } from './token-server.ts';

async function serve(t: ExecutionContext, answer: RequestListener): Promise<string> {
  const server = createServer(answer);
  await new Promise<void>((resolve) => void server.listen(0, '127.0.0.1', resolve));
  t.teardown(() => {
    server.closeAllConnections();
    server.close();
  });
  return `127.0.0.1:${(server.address() as { port: number }).port}`;
}

/** Skips the pauses between retries. */
const clock = { ...systemClock, sleep: (): Promise<void> => Promise.resolve() };

function pusher(t: ExecutionContext, store: ImageStore): (name: string) => Promise<void> {
  const registries = new Registries({}, { clock });
  t.teardown(() => registries[Symbol.dispose]());
  return (name) => push(parseReference(name), { progress: noProgress }, { store, registries });
}

test('idle timeout: a silent download fails, while an upload may wait for the registry to store it', async (t) => {
  const stored = Promise.withResolvers<void>();
  const host = await serve(t, (request, response) => {
    request.resume();
    if (request.method === 'PUT') void stored.promise.then(() => response.writeHead(201).end());
  });
  using http = new HttpClient({ idleMsMax: 1000 });
  const url = new URL(`http://${host}/`);
  const upload = http.send({ method: 'PUT', url, body: Buffer.from('layer') });
  // The download is silent for at least as long as the upload was.
  await t.throwsAsync(http.send({ method: 'GET', url }), { message: /i\/o timeout$/ });
  stored.resolve();
  t.is((await upload).status, 201);
});

test('push: an interrupted upload is repeated as a new upload', async (t) => {
  const requests: string[] = [];
  const host = await serve(t, (request, response) => {
    const { method = '', url = '' } = request;
    const isBroken = method === 'PUT' && !requests.includes('PUT');
    requests.push(method);
    if (isBroken) return void request.socket.destroy();
    request.resume();
    const status = { GET: 200, HEAD: 404, POST: 202, PUT: 201 }[method] ?? 500;
    request.on('end', () => response.writeHead(status, { location: `${url}${requests.length}` }).end());
  });
  const store = await openStore(t, undefined, { clock });
  await makeImage(store, { files: [{ name: 'app', content: 'app' }], name: `${host}/app:1` });
  await pusher(t, store)(`${host}/app:1`);
  t.deepEqual(requests.slice(-9), ['HEAD', 'POST', 'PUT', 'POST', 'PUT', 'HEAD', 'POST', 'PUT', 'PUT']);
});

test("push: unused uploads are cancelled, also at a registry that checks the token's scopes", async (t) => {
  const tokens = await startTokenServer(t, makeAuthority(t, 'tokens'));
  const registry = await startRegistry(t, { tokens });
  const store = await openStore(t);
  const pushAs = pusher(t, store);
  const name = (path: string): string => `${registry.host}/${path}:1`;
  await makeImage(store, { files: [{ name: 'app', content: 'app' }], name: name('one') });
  for (const path of ['one', 'two']) {
    await store.tag(name('one'), parseReference(name(path)));
    await pushAs(name(path));
  }
  const repositories = join(registry.root, 'storage/docker/registry/v2/repositories');
  for (const path of ['one', 'two']) rmSync(join(repositories, path, '_layers'), { recursive: true });
  await store.tag(name('one'), parseReference(name('three')));
  await pushAs(name('three'));
  t.deepEqual(globSync(join(repositories, '*/_uploads/*/data')), []);
  t.is(globSync(join(repositories, 'three/_layers/sha256/*')).length, 2);
});
