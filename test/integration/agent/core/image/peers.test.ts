import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import type { ImageStore } from '#agent/core/image/image-store.ts';
import { noProgress } from '#agent/core/image/progress.ts';
import { removeImage } from '#agent/core/image/remove.ts';
import { Fetcher } from '#agent/core/image/transfer/fetcher.ts';
import { type ContentSource, firstAvailable } from '#agent/core/image/transfer/source.ts';
import type { Clock } from '#proto/base/clock.ts';
import { systemClock } from '#proto/base/clock.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { seededRandom } from '#proto/base/random.ts';
import { parseReference } from '#proto/image/reference.ts';
import { releaseTest } from '#test/support/suite.ts';
import { ContentCluster } from './content-cluster.ts';
import { makeImage, openStore, sha256 } from './support.ts';

/** Larger than the limit below which blobs are sent even by a busy node. */
const FILES = [{ name: 'app', content: noise(450_000).toString('base64') }];

test('content peers: an image built on one node is available to another by name and by digest, without a registry', async (t) => {
  const cluster = new ContentCluster();
  const [one, two, three] = [
    await cluster.add(t, 'one:1'),
    await cluster.add(t, 'two:1'),
    await cluster.add(t, 'three:1'),
  ];
  const image = await makeImage(one.store, { files: FILES, name: 'app:1', run: { Cmd: ['/app'] } });
  const resolved = await two.images.resolve('app:1');
  t.is(resolved.digest, image.manifest.digest);
  t.is(resolved.platforms[0]?.os, 'linux');
  await two.images.ensure(`app:1@${resolved.digest}`);
  t.is(two.store.resolve(`app:1@${resolved.digest}`), image.id);
  t.is(readFileSync(join(two.store.layers(image.id)[0] as string, 'app'), 'utf8').length, 600_000);
  await three.images.ensure('app:1');
  t.is(three.store.resolve('app:1'), image.id);
});

test('content peers: a tag pulled from a registry is reported as movable, also by nodes that copied it from a peer', async (t) => {
  const cluster = new ContentCluster();
  const [one, two, three] = [
    await cluster.add(t, 'one:1'),
    await cluster.add(t, 'two:1'),
    await cluster.add(t, 'three:1'),
  ];
  const made = await makeImage(one.store, { files: FILES, name: 'app:made' });
  const pulled = await makeImage(one.store, { files: FILES.slice(1), name: 'app:pulled' });
  await one.store.setName(parseReference(`app@${pulled.manifest.digest}`), { image: pulled });
  t.true(one.images.resolveLocal('app:pulled')?.mayHaveMoved);
  t.falsy(one.images.resolveLocal('app:made')?.mayHaveMoved);

  for (const tag of ['made', 'pulled']) await two.images.ensure(`app:${tag}`);
  t.true(two.images.resolveLocal('app:pulled')?.mayHaveMoved);
  t.falsy(two.images.resolveLocal('app:made')?.mayHaveMoved);
  t.is((await three.images.resolve('app:made')).digest, made.manifest.digest);
});

test('content peers: the least busy node sends the blob; a busy node refuses further reads', async (t) => {
  const cluster = new ContentCluster();
  const busy = await cluster.add(t, 'busy:1', { readsMax: 1 });
  const image = await makeImage(busy.store, { files: FILES, name: 'app:1' });
  const free = await cluster.add(t, 'free:1');
  await free.images.ensure('app:1');
  busy.given.length = 0;
  const layer = image.content.layers[0]?.digest ?? '';
  const reading = busy.content.read({ digest: layer })[Symbol.asyncIterator]();
  await reading.next();
  await t.throwsAsync(busy.content.read({ digest: layer })[Symbol.asyncIterator]().next(), {
    instanceOf: ShoalError,
    message: /already sends 1 blobs/,
  });
  busy.given.length = 0;
  // With a stopped clock, all nodes have the same response time.
  const wanting = await cluster.add(t, 'wanting:1', { clock: { ...systemClock, monotonicMs: () => 0 } });
  await wanting.images.ensure('app:1');
  t.deepEqual(busy.given, [], 'the busy node was not asked');
  await reading.return?.();
  t.is((await busy.content.have({ digests: [layer] })).readsInProgress, 0);
});

test('content peers: while all nodes with the blob are busy, the reader waits for a free one', async (t) => {
  const cluster = new ContentCluster();
  const busy = await cluster.add(t, 'busy:1', { readsMax: 1 });
  const image = await makeImage(busy.store, { files: FILES, name: 'app:1' });
  const reading = busy.content
    .read({ digest: image.content.layers[0]?.digest ?? '' })
    [Symbol.asyncIterator]();
  await reading.next();
  let waits = 0;
  const clock: Clock = {
    ...systemClock,
    sleep: async () => {
      waits += 1;
      await reading.return?.();
    },
  };
  const wanting = await cluster.add(t, 'wanting:1', { clock });
  await wanting.images.ensure('app:1');
  t.is(waits, 1);
  t.is(wanting.store.resolve('app:1'), image.id);
});

test('content peers: if a node fails during a transfer, another continues at the same offset', async (t) => {
  const cluster = new ContentCluster();
  const [one, two] = [await cluster.add(t, 'one:1'), await cluster.add(t, 'two:1')];
  const image = await makeImage(one.store, {
    files: [{ name: 'noise', content: noise(2_000_000) }],
    name: 'app:1',
  });
  await two.images.ensure('app:1');
  const three = await cluster.add(t, 'three:1');
  let pieces = 0;
  cluster.onPiece = (address) => {
    pieces += 1;
    // The two documents take one chunk each. Continue until some chunks of the layer have arrived.
    if (pieces !== 5) return;
    cluster.nodes.delete(address);
    throw new ShoalError('UNAVAILABLE', `${address} is gone`);
  };
  await three.images.ensure('app:1');
  t.is(three.store.resolve('app:1'), image.id);
  t.is(cluster.nodes.size, 2);
});

function noise(bytes: number): Buffer {
  return Buffer.from(seededRandom(7).bytes(bytes));
}

test('content peers: content that does not match its digest is not stored, whichever node sent it', async (t) => {
  const cluster = new ContentCluster();
  const [liar, wanting] = [await cluster.add(t, 'liar:1'), await cluster.add(t, 'wanting:1')];
  const image = await makeImage(liar.store, { files: FILES, name: 'app:1' });
  const layer = image.content.layers[0]?.digest;
  const honest = liar.content.read;
  Object.assign(liar.content, {
    async *read(request: { digest: string; offset: number }) {
      if (request.digest !== layer) yield* honest(request);
      else yield { data: Buffer.alloc(image.content.layers[0]?.size ?? 0) };
    },
  });
  await t.throwsAsync(wanting.images.ensure('app:1'), { message: /verification failed for digest/ });
  t.deepEqual(wanting.store.table.images(), []);
  await wanting.store.collect();
  t.deepEqual(wanting.store.blobs.all(), []);
});

test('content peers: if no node has the blob, the error is that of the registry, and names a silent manager', async (t) => {
  const cluster = new ContentCluster();
  const [one, two] = [await cluster.add(t, 'one:1'), await cluster.add(t, 'two:1')];
  const name = `${await emptyRegistry(t)}/app:1`;
  await makeImage(one.store, { files: FILES, name });
  await removeImage(one.store, name, { force: false, prune: true });
  const error = await t.throwsAsync(two.images.ensure(name), { instanceOf: ShoalError });
  t.is(
    error?.message,
    `manifest for ${name} not found: manifest unknown: no such image. ` +
      'No response came from manager gone:1 (no such node): if the image was built there, try again when it responds',
  );
  t.is(two.images.resolveLocal(familiar(name)), undefined);
});

test('content peers: a node that responds too late is asked again when the registry lacks its image', async (t) => {
  const cluster = new ContentCluster();
  const [slow, wanting] = [await cluster.add(t, 'slow:1'), await cluster.add(t, 'wanting:1')];
  const name = `${await emptyRegistry(t)}/app:1`;
  const image = await makeImage(slow.store, { files: FILES, name });
  const prompt = slow.content.have;
  const have: typeof prompt = (request, { timeoutMs = 0 } = {}) =>
    timeoutMs < 3_000 ? Promise.reject(new ShoalError('DEADLINE_EXCEEDED', 'late')) : prompt(request);
  Object.assign(slow.content, { have });
  await wanting.images.ensure(name);
  t.is(wanting.store.resolve(name), image.id);
});

/** Starts a registry without images on the loopback address, until the test ends. Returns `host:port`. */
async function emptyRegistry(t: ExecutionContext): Promise<string> {
  const errors = [{ code: 'MANIFEST_UNKNOWN', message: 'no such image' }];
  const server = createServer(({ url }, response) => {
    response.writeHead(url === '/v2/' ? 200 : 404).end(JSON.stringify({ errors }));
  });
  t.teardown(() => {
    server.close();
    server.closeAllConnections();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

function familiar(name: string): string {
  const { domain, path, tag } = parseReference(name);
  return `${domain}/${path}:${tag}`;
}

test('content peers: an invalid digest is refused, an invalid reference is not found', async (t) => {
  const cluster = new ContentCluster();
  const one = await cluster.add(t, 'one:1');
  t.is((await one.content.resolve({ reference: '../../etc/passwd' })).found, false);
  t.deepEqual((await one.content.have({ digests: ['../../etc/passwd', 'sha256:zz'] })).digests, []);
  await t.throwsAsync(one.content.read({ digest: '../../../etc/passwd' })[Symbol.asyncIterator]().next(), {
    message: /invalid digest/,
  });
});

test('content peers: if a node sends invalid content, another node with the correct blob is asked', async (t) => {
  const cluster = new ContentCluster();
  const [liar, honest] = [await cluster.add(t, 'liar:1'), await cluster.add(t, 'honest:1')];
  const image = await makeImage(liar.store, { files: FILES, name: 'app:1' });
  await honest.images.ensure('app:1');
  const layer = image.content.layers[0]?.digest;
  const read = liar.content.read;
  let lies = 0;
  Object.assign(liar.content, {
    async *read(request: { digest: string; offset: number }) {
      if (request.digest !== layer) return yield* read(request);
      lies += 1;
      yield { data: Buffer.alloc(image.content.layers[0]?.size ?? 0) };
    },
    // The node with valid content reports more reads, so it is asked last.
    have: async ({ digests }: { digests: string[] }) => ({ digests, readsInProgress: 0 }),
  });
  const { have } = honest.content;
  Object.assign(honest.content, {
    have: async (request: object) => ({ ...(await have(request)), readsInProgress: 1 }),
  });
  // With a stopped clock, all nodes have the same response time.
  const wanting = await cluster.add(t, 'wanting:1', { clock: { ...systemClock, monotonicMs: () => 0 } });
  await wanting.images.ensure('app:1');
  t.true(wanting.store.isComplete(wanting.store.find('app:1')));
  t.is(lies, 1);
  t.true(honest.given.includes(layer ?? ''));
});

test('content peers: a damaged copy on one node does not fail the pull if another source has the blob', async (t) => {
  const [source, wanting] = [await openStore(t), await openStore(t)];
  const image = await makeImage(source, { files: FILES, name: 'app:1' });
  const whole: ContentSource = {
    document: (digest) => source.blobs.read(digest),
    blob: (digest, offset) => Promise.resolve(source.blobs.stream(digest, offset)),
  };
  const layer = image.content.layers[0];
  const damaged: ContentSource = {
    document: whole.document,
    async blob() {
      return (async function* () {
        yield await Promise.resolve(Buffer.alloc(layer?.size ?? 0));
      })();
    },
  };
  const fetched = await new Fetcher(wanting).fetch(image.manifest, {
    source: firstAvailable([damaged, whole]),
    progress: noProgress,
  });
  t.is(fetched.id, image.id);
});

test('pull: a layer blob that was damaged on the local disk is downloaded again', async (t) => {
  const [source, wanting] = [await openStore(t), await openStore(t)];
  const image = await makeImage(source, { files: FILES, name: 'app:1' });
  const layer = image.content.layers[0]?.digest ?? '';
  const lease = wanting.lease(layer);
  await wanting.blobs.ingest(layer, () => source.blobs.stream(layer));
  const file = wanting.blobs.path(layer);
  const bytes = readFileSync(file);
  bytes.fill(0, bytes.length >> 1);
  writeFileSync(file, bytes);
  const fetched = await new Fetcher(wanting).fetch(image.manifest, {
    source: {
      document: (digest) => source.blobs.read(digest),
      blob: (digest, offset) => Promise.resolve(source.blobs.stream(digest, offset)),
    },
    progress: noProgress,
  });
  lease[Symbol.dispose]();
  t.true(wanting.isComplete(fetched));
  t.is(sha256(readFileSync(file)), layer);
});

releaseTest(
  'content peers: a large layer is read from several idle nodes in parallel, and a failing one is replaced',
  async (t) => {
    const cluster = new ContentCluster();
    const holders = [
      await cluster.add(t, 'one:1'),
      await cluster.add(t, 'two:1'),
      await cluster.add(t, 'three:1'),
    ];
    const [first, ...others] = holders;
    const files = [{ name: 'noise', content: noise(20 * 1024 * 1024) }];
    const image = await makeImage(first?.store as ImageStore, { files, name: 'app:1' });
    for (const { images } of others) await images.ensure('app:1');
    for (const { given } of holders) given.length = 0;
    const wanting = await cluster.add(t, 'wanting:1');
    let pieces = 0;
    cluster.onPiece = (address) => {
      pieces += 1;
      if (address !== 'two:1' || pieces < 20) return;
      cluster.nodes.delete(address);
      throw new ShoalError('UNAVAILABLE', `${address} is gone`);
    };
    await wanting.images.ensure('app:1');
    t.true(wanting.store.isComplete(wanting.store.find('app:1')));
    const layer = image.content.layers[0]?.digest;
    const parts = holders.map(({ given }) => given.filter((digest) => digest === layer).length);
    t.true(
      parts.every((count) => count > 0),
      `each node sent a part: ${parts.join()}`,
    );
    t.is(cluster.nodes.has('two:1'), false);
  },
);
