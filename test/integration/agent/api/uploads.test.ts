import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import test, { type ExecutionContext } from 'ava';
import { uploadRoutes } from '#agent/api/images/uploads.ts';
import { EngineClient } from '#deploy/cli/engine-client.ts';
import type { SavedImage } from '#deploy/cli/stack/build/own-docker.ts';
import { sendImage } from '#deploy/cli/stack/build/send-image.ts';
import type { Transport } from '#proto/api/client.ts';
import { nullLog } from '#proto/base/log.ts';
import { mayTake } from '#proto/http/access.ts';
import { serveApi } from '#proto/http/server.ts';
import { callerOf } from '#test/support/routes.ts';
import { makeImage, openStore, sha256, tarOf, temporaryFolder } from '../core/image/support.ts';

/* The uploads of `shoal deploy --build-on`, from the client's code to a node's store. */

const NAME = 'shoal.internal/shop/web';
const PLATFORM = 'linux/amd64';

/** Each layer has one file with this name. The last one is compressed, as by Docker's containerd store. */
function savedImage(t: ExecutionContext, names: readonly string[], architecture = 'amd64'): SavedImage {
  const folder = temporaryFolder(t);
  const archives = names.map((name) => tarOf({ name, content: name }));
  for (const [at, archive] of archives.entries())
    writeFileSync(join(folder, `${at}`), at === names.length - 1 ? gzipSync(archive) : archive);
  const config = { os: 'linux', architecture, rootfs: { type: 'layers', diff_ids: archives.map(sha256) } };
  return { config: Buffer.from(JSON.stringify(config)), layers: names.map((_, at) => join(folder, `${at}`)) };
}

async function openNode(t: ExecutionContext) {
  const store = await openStore(t);
  const path = join(temporaryFolder(t), 'api.sock');
  const api = {
    routes: uploadRoutes(store),
    permits: mayTake,
    caller: callerOf('ann', { shop: 'deployer' }),
  };
  const server = await serveApi({ ...api, listen: [{ kind: 'unix', path }] }, { log: nullLog });
  t.teardown(() => server[Symbol.asyncDispose]());
  return { store, client: new EngineClient(`unix://${path}`) };
}

function send(image: SavedImage, client: Transport, name = NAME): ReturnType<typeof sendImage> {
  const { signal } = new AbortController();
  return sendImage(image, client, { names: [name], platform: PLATFORM, signal, onStep: () => undefined });
}

/** Returns a client that calls `act` before its request with this number, counted from 1. */
function before(client: Transport, number: number, act: () => Promise<unknown>): Transport {
  let calls = 0;
  return {
    async call(...request) {
      if (++calls === number) await act();
      return await client.call(...request);
    },
  };
}

test('upload: only the layers that no image of the project, and no shared one, has are sent', async (t) => {
  const { store, client } = await openNode(t);
  await makeImage(store, { files: [{ name: 'base', content: 'base' }], name: 'shoal.internal/base' });
  const first = await send(savedImage(t, ['base', 'libs', 'one']), client);
  t.regex(first.note ?? '', /^sent 2 of 3 layers/);
  t.deepEqual(await send(savedImage(t, ['base', 'libs', 'one']), client), {
    digest: first.digest,
    note: 'sent 0 of 3 layers, 0B',
  });
  t.regex((await send(savedImage(t, ['base', 'libs', 'two']), client)).note ?? '', /^sent 1 of 3 layers/);
  t.is(readFileSync(join(store.layers(store.resolve(NAME))[0] ?? '', 'two'), 'utf8'), 'two');
});

test('upload: after an interruption no image exists, and the whole layers are not sent again', async (t) => {
  const { store, client } = await openNode(t);
  const image = savedImage(t, ['a', 'b', 'c']);
  await t.throwsAsync(
    send(
      image,
      before(client, 4, () => Promise.reject(new Error('lost'))),
    ),
  );
  t.deepEqual(store.table.images(), []);
  t.regex((await send(image, client)).note ?? '', /^sent 1 of 3 layers/);
});

test('upload: a layer that a prune has removed meanwhile is sent again', async (t) => {
  const { store, client } = await openNode(t);
  await send(
    savedImage(t, ['a', 'b']),
    before(client, 3, () => store.collect()),
  );
  t.true(store.isComplete(store.find(NAME)));
});

test('upload: an image for another platform, of another project or with a wrong layer is refused', async (t) => {
  const { store, client } = await openNode(t);
  await t.throwsAsync(send(savedImage(t, ['a'], 'arm64'), client), {
    message: /is for linux\/arm64, expected linux\/amd64/,
  });
  await t.throwsAsync(send(savedImage(t, ['a']), client, 'shoal.internal/blog/web'), {
    message: /may not store/,
  });
  t.deepEqual(store.blobs.all(), []);
  const damaged = { ...savedImage(t, ['a']), layers: savedImage(t, ['b']).layers };
  await t.throwsAsync(send(damaged, client), { message: /still lacks the layer/ });
  t.deepEqual(store.table.images(), []);
});
