import type { Digest } from '#proto/image/digest.ts';
import { choosePlatform, HOST_PLATFORM } from '#proto/image/platform.ts';
import { familiarName, type Reference } from '#proto/image/reference.ts';
import type { ImageStore } from '../image-store.ts';
import { isIndexType, parseIndex } from '../oci.ts';
import { noProgress } from '../progress.ts';
import type { Fetcher } from '../transfer/fetcher.ts';
import type { ContentSource } from '../transfer/source.ts';

interface Built {
  readonly names: readonly Reference[];
  readonly digest: Digest;
  readonly signal: AbortSignal;
}

interface Modules {
  readonly store: ImageStore;
  readonly fetcher: Fetcher;
  /** The other nodes. */
  readonly source: ContentSource;
}

/** Fetches an image with all its platforms, and then names it as if this node had built it. */
export async function storeBuiltImage(
  { names, digest, signal }: Built,
  { store, fetcher, source }: Modules,
): Promise<void> {
  using lease = store.lease(digest);
  const opts = { source, signal, progress: noProgress, forBuild: { hidden: true } } as const;
  const target = await fetcher.descriptorOf(digest, opts);
  const manifests = isIndexType(target.mediaType) ? parseIndex(await store.blobs.read(digest)).manifests : [];
  const main = choosePlatform(manifests, HOST_PLATFORM) ?? manifests[0] ?? target;
  for (const other of manifests.filter((each) => each !== main))
    lease.add((await fetcher.fetch(other, opts)).id);
  const image = await fetcher.fetch(main, opts);
  lease.add(image.id);
  for (const name of names) {
    await store.setName(name, { image, target });
    store.event('tag', image.id, { name: familiarName(name) });
  }
}
