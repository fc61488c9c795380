import { invalid } from '#proto/base/errors.ts';
import type { Platform } from '#proto/image/platform.ts';
import { HOST_PLATFORM } from '#proto/image/platform.ts';
import type { Reference } from '#proto/image/reference.ts';
import type { ContentLease } from '../content-leases.ts';
import type { ImageStore } from '../image-store.ts';
import type { StoredImage } from '../image-table.ts';
import type { RunConfig } from '../run-config.ts';
import { writeImage, writeLayer } from '../write.ts';
import { spoolToFile, temporaryOf } from './spool.ts';

export interface ImportOpts {
  readonly name?: Reference;
  readonly run: RunConfig;
  readonly comment: string;
  /** Default: the platform of this machine. */
  readonly platform?: Platform | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** `docker import`: creates an image with one layer from a tar archive, compressed or not. */
export async function importImage(
  store: ImageStore,
  body: AsyncIterable<Uint8Array>,
  opts: ImportOpts,
): Promise<StoredImage> {
  const { name, platform = HOST_PLATFORM, signal } = opts;
  if (platform.os !== HOST_PLATFORM.os)
    throw invalid(`cannot import an image for ${platform.os}: operating system is not supported`);
  await using file = await spoolToFile(store, body, signal);
  using lease = store.lease();
  const image = await imageOf(store, file.path, opts, lease).catch(async (error: unknown) => {
    lease[Symbol.dispose]();
    await store.collectIfFull(error);
    throw error;
  });
  if (name) await store.setName(name, { image });
  store.event('import', image.id, { name: image.id });
  return image;
}

async function imageOf(
  store: ImageStore,
  archive: string,
  { run, comment, platform = HOST_PLATFORM, signal }: ImportOpts,
  lease: ContentLease,
): Promise<StoredImage> {
  using tree = await store.layerStore.newTree();
  await using blob = temporaryOf(store);
  const packed = await store.pool.run('import', { archive, target: blob.path, tree: tree.path }, { signal });
  const files = { tree: tree.path, adopt: true, keepEmpty: true, packed: { ...packed, file: blob.path } };
  const layer = await writeLayer(store, undefined, files, lease);
  return await writeImage(store, { base: undefined, layer, run, platform, history: { comment } });
}
