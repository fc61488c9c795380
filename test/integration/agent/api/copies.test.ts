import type { IncomingMessage } from 'node:http';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import test, { type ExecutionContext } from 'ava';
import { uploadRoutes } from '#agent/api/images/uploads.ts';
import { ImageExports } from '#agent/core/image/cluster/exports.ts';
import type { ImageStore } from '#agent/core/image/image-store.ts';
import { localTag } from '#agent/core/image/lookup.ts';
import { MEDIA_TYPES } from '#agent/core/image/oci.ts';
import { EngineClient } from '#deploy/cli/engine-client.ts';
import { copyImage } from '#deploy/cli/stack/promotion/copy.ts';
import { ApiError } from '#proto/api/client.ts';
import { nullLog } from '#proto/base/log.ts';
import { ADMINISTRATOR, mayTake } from '#proto/http/access.ts';
import { serveApi } from '#proto/http/server.ts';
import { callerOf } from '#test/support/routes.ts';
import { makeImage, openStore, temporaryFolder } from '../core/image/support.ts';

/* The copies of `shoal deploy --images-from`, from one store through the client's code to another. */

const TAG = 'shoal.internal/shop/web:latest';
const ANN = callerOf('ann', { shop: 'deployer' });
const { signal } = new AbortController();

async function openTarget(t: ExecutionContext, caller = ANN) {
  const store = await openStore(t);
  const path = join(temporaryFolder(t), 'api.sock');
  const api = { routes: uploadRoutes(store), permits: mayTake, caller };
  const server = await serveApi({ ...api, listen: [{ kind: 'unix', path }] }, { log: nullLog });
  t.teardown(() => server[Symbol.asyncDispose]());
  return { store, client: new EngineClient(`unix://${path}`) };
}

/** `change` gets the content of each blob, and the number of its request, counted from 1. */
function copy(
  from: ImageStore,
  digest: string,
  target: EngineClient,
  change: (content: Buffer, request: number) => Buffer = (content) => content,
): Promise<number> {
  let requests = 0;
  const source = {
    async call<T>(): Promise<T> {
      const blobs = await new ImageExports({ store: from }).blobsOf(digest, signal);
      return blobs.map(({ digest: Digest, size: Size }) => ({ Digest, Size })) as T;
    },
    async open(_method: string, path: string): Promise<IncomingMessage> {
      const content = await from.blobs.read(new URL(path, 'http://source').searchParams.get('blob') ?? '');
      return Readable.from([change(content, ++requests)]) as IncomingMessage;
    },
  };
  return copyImage({ digest, tag: TAG }, { source, stack: 'shop', target, signal, onStep: () => undefined });
}

function imageWith(store: ImageStore, content: string, name?: string): ReturnType<typeof makeImage> {
  return makeImage(store, { files: [{ name: 'file', content }], ...(name && { name }) });
}

function putIndex(store: ImageStore, amd64: object, arm64: object): Promise<string> {
  const manifests = Object.entries({ amd64, arm64 }).map(([architecture, manifest]) => ({
    ...manifest,
    platform: { os: 'linux', architecture },
  }));
  return store.blobs.put(
    Buffer.from(JSON.stringify({ schemaVersion: 2, mediaType: MEDIA_TYPES.ociIndex, manifests })),
  );
}

test('copy: an index keeps its digest and all platforms, also through a garbage collection', async (t) => {
  const [from, { store, client }] = [await openStore(t), await openTarget(t)];
  const [amd, arm] = [await imageWith(from, 'amd'), await imageWith(from, 'arm')];
  const digest = await putIndex(from, amd.manifest, arm.manifest);
  t.true((await copy(from, digest, client)) > 0);
  await store.collect();
  t.deepEqual(store.blobs.all().sort(), from.blobs.all().sort());
  const found = localTag(store.table, `other-name@${digest}`);
  t.deepEqual(
    [found?.digest, found?.platforms.map(({ architecture }) => architecture)],
    [digest, ['amd64', 'arm64']],
  );
  t.is(await copy(from, digest, client), 0);
});

test('copy: a blob that breaks off is sent again, and the next attempt continues a copy that has failed', async (t) => {
  const [from, { store, client }] = [await openStore(t), await openTarget(t)];
  const { manifest, content } = await imageWith(from, 'one');
  const failing = copy(from, manifest.digest, client, (bytes, request) => {
    if (request === 4) throw new ApiError(404, 'gone');
    return request === 1 ? bytes.subarray(0, 10) : bytes;
  });
  await t.throwsAsync(failing, { message: 'gone' });
  t.deepEqual(store.table.images(), []);
  t.is(await copy(from, manifest.digest, client), content.layers[0]?.size ?? -1);
  t.is(localTag(store.table, TAG)?.digest, manifest.digest);
});

test('copy: content with another digest is refused', async (t) => {
  const [from, { store, client }] = [await openStore(t), await openTarget(t)];
  const { manifest } = await imageWith(from, 'one');
  await t.throwsAsync(
    copy(from, manifest.digest, client, (bytes) => bytes.toReversed() as Buffer),
    {
      message: /verification failed/,
    },
  );
  t.deepEqual(store.blobs.all(), []);
});

test('copy: a member gets no image of another project by naming its digests', async (t) => {
  const [from, { store, client }] = [await openStore(t), await openTarget(t)];
  const { manifest } = await imageWith(store, 'secret', 'shoal.internal/blog/web');
  const ask = (Digest: string, Blobs: string[]): Promise<unknown> =>
    client.call('POST', '/shoal/uploads/copy', { query: { t: TAG }, body: { Digest, Blobs } });
  t.like(await ask(manifest.digest, store.blobs.all()), { Missing: { length: 3 } });
  const content = { type: 'application/octet-stream', data: await store.blobs.read(manifest.digest) };
  await client.call('POST', '/shoal/uploads/blob', { query: { digest: manifest.digest }, content });
  await t.throwsAsync(ask(manifest.digest, []), { message: /expected it in Blobs/ });
  const index = await putIndex(from, manifest, (await imageWith(from, 'own')).manifest);
  await t.throwsAsync(copy(from, index, client), { message: /lacks the image for linux\/amd64/ });
  const own = {
    ...(await imageWith(from, 'own')).manifest,
    platform: { os: 'linux', architecture: 'amd64' },
  };
  const manifests = [own, { ...manifest, platform: { os: 'unknown', architecture: 'unknown' } }];
  const attested = await from.blobs.put(Buffer.from(JSON.stringify({ schemaVersion: 2, manifests })));
  await t.throwsAsync(copy(from, attested, client), { message: /lacks the image for unknown/ });
  t.is(localTag(store.table, TAG), undefined);
  const ofAdministrator = await openTarget(t, ADMINISTRATOR);
  await copy(from, index, ofAdministrator.client);
  t.is(localTag(ofAdministrator.store.table, TAG)?.digest, index);
});
