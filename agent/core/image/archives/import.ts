import { invalid } from '#proto/base/errors.ts';
import type { Platform } from '#proto/image/platform.ts';
import { HOST_PLATFORM } from '#proto/image/platform.ts';
import type { Reference } from '#proto/image/reference.ts';
import type { ContentLease } from '../content-leases.ts';
import type { ImageStore } from '../image-store.ts';
import type { StoredImage } from '../image-table.ts';
import type { RunConfig } from '../run-config.ts';
import { writeArchiveLayer, writeImage } from '../write.ts';
import { spoolToFile } from './spool.ts';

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
  const layer = await writeArchiveLayer(store, archive, lease, signal);
  lease.add(layer.diffId);
  await store.layerStore.unpack([layer.diffId], store.blobs.path(layer.descriptor.digest), { signal });
  return await writeImage(store, { base: undefined, layer, run, platform, history: { comment } });
}
