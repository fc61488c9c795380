import test, { type ExecutionContext } from 'ava';
import { ImageUploads } from '#agent/core/image/archives/uploads.ts';
import { singleChunk } from '#agent/core/image/blobs.ts';
import { MEDIA_TYPES } from '#agent/core/image/oci.ts';
import { noProgress } from '#agent/core/image/progress.ts';
import { sourceOfBlobs } from '#agent/core/image/transfer/source.ts';
import { withCheckedContent } from '#manager/control/images/content.ts';
import { systemClock } from '#proto/base/clock.ts';
import { ADMINISTRATOR } from '#proto/http/access.ts';
import { NODE_PLATFORM } from '#proto/image/platform.ts';
import { parseReference } from '#proto/image/reference.ts';
import type { Node, Service } from '#proto/types/objects.ts';
import type { TaskSpec } from '#proto/types/specs.ts';
import { callerOf } from '#test/support/routes.ts';
import { ScriptedRegistry } from '../registry/scripted-registry.ts';
import { ContentCluster } from './content-cluster.ts';
import { makeImage, openStore, tarOf } from './support.ts';

/* A member knows all digests of an image of the project blog, but not its content. */

const FILES = [{ name: 'key', content: 'of blog' }];
const OF_BLOG = 'shoal.internal/blog/web:latest';
const nodes = [{ description: { platform: NODE_PLATFORM } } as Node];
const { signal } = new AbortController();

/** Only a worker has the image. The registry serves its manifest, and its config in place of each blob. */
async function openCluster(t: ExecutionContext) {
  const [cluster, registry] = [new ContentCluster(), await ScriptedRegistry.start(t)];
  const m1 = await cluster.add(t, 'm1');
  const w1 = await cluster.add(t, 'w1', { isWorker: true });
  const image = await makeImage(w1.store, { files: FILES, name: OF_BLOG });
  registry.serve(w1.store, image);
  registry.standIn = (await w1.store.blobs.read(image.id)).toString();
  const admit = async (
    task: TaskSpec,
    before?: Service,
    caller = callerOf('ann', { shop: 'deployer' }),
  ): Promise<TaskSpec> => {
    const context = { images: m1.images, clock: systemClock, signal, caller };
    return (await withCheckedContent({ task, before, nodes, warnings: [] }, context)).task;
  };
  const name = `${registry.host}/copy:1`;
  return { registry, m1, w1, image, admit, name, pinned: `${name}@${image.manifest.digest}` };
}

const NOT_SENT = { code: 'FORBIDDEN', message: /the registry names sha256:\w+, but has not sent it/ };

test("a member's service gets no stored content that its registry only names", async (t) => {
  const { registry, admit, name, pinned } = await openCluster(t);
  const mounting = (source: string): TaskSpec => ({
    container: { image: 'shoal.internal/shop/web', mounts: [{ type: 'image', source, target: '/files' }] },
  });
  for (const image of [name, pinned]) {
    await t.throwsAsync(admit({ container: { image } }), NOT_SENT);
    await t.throwsAsync(admit(mounting(image)), NOT_SENT);
  }

  // The tag has moved since the member set it.
  const task = { container: { image: name }, pinned: { image: `${name}@sha256:${'a'.repeat(64)}` } };
  const before = { spec: { task }, isConfined: true } as Service;
  t.deepEqual(await admit(task, before), task);
  await t.throwsAsync(admit({ container: task.container }, before), NOT_SENT);
  await t.throwsAsync(admit({ ...task, pinned: { image: pinned } }, before, ADMINISTRATOR), NOT_SENT);

  registry.standIn = undefined;
  t.is((await admit({ container: { image: name } })).pinned?.image, pinned);
  t.deepEqual(await admit(mounting(name)), mounting(pinned));
});

test('a registry from which a node has pulled the content need not send all of it again', async (t) => {
  const { registry, w1, admit, name, pinned } = await openCluster(t);
  await w1.images.pull(parseReference(name), { progress: noProgress });
  t.like(await admit({ container: { image: pinned } }), { container: { image: pinned } });
  registry.failure = 403;
  await t.throwsAsync(admit({ container: { image: pinned.replace('/copy', '/other') } }), {
    code: 'FORBIDDEN',
  });
});

test('an image gets no unpacked layer by naming its diff id beside another blob', async (t) => {
  const { w1, image } = await openCluster(t);
  const own = await openStore(t);
  const { layers } = (await makeImage(own, { files: [{ name: 'other' }] })).content;
  const put = async (mediaType: string, document: object) => {
    const bytes = Buffer.from(JSON.stringify(document));
    return { mediaType, digest: await own.blobs.put(bytes), size: bytes.length };
  };
  const config = await put(MEDIA_TYPES.ociConfig, { ...image.config, author: 'ann' });
  const manifest = await put(MEDIA_TYPES.ociManifest, { schemaVersion: 2, config, layers });
  const opts = { source: sourceOfBlobs(own.blobs), progress: noProgress };
  // The second attempt finds the blob stored.
  for (const _ of [1, 2])
    await t.throwsAsync(w1.images.fetchForBuild(manifest, opts), { message: /has the diff id/ });
  t.is(w1.store.table.get(config.digest), undefined);
});

test("a member's upload gets only the layers that the member has sent, or the project has", async (t) => {
  const { w1, image } = await openCluster(t);
  const uploads = new ImageUploads(w1.store);
  const add = (project: string, member: string): ReturnType<ImageUploads['addImage']> =>
    uploads.addImage(
      Buffer.from(JSON.stringify(image.config)),
      [parseReference(`shoal.internal/${project}/copy`)],
      signal,
      member,
    );
  const missing = { missing: image.config.rootfs.diff_ids };
  t.deepEqual(await add('shop', 'ann'), missing);
  t.true('digest' in (await add('blog', 'bob')));
  await uploads.addLayer(singleChunk(tarOf(...FILES)), signal, 'eve');
  t.deepEqual(await add('shop', 'ann'), missing);
  t.true('digest' in (await add('news', 'eve')));
});
