import type { ApiVersion } from '#proto/http/types.ts';
import type { BuildCache } from '../../core/build/cache/build-cache.ts';
import type { CacheRecord } from '../../core/build/cache/records.ts';
import { timestamp } from '../../core/containers/record.ts';
import type { Images } from '../../core/image/images.ts';
import { listImages } from '../../core/image/list.ts';
import { sharedLayers, summaryShape } from './image-shapes.ts';

/** Information about the image store for `docker info` and `docker system df`. */
export interface ImageStoreInfo {
  count(): number;
  usage(version: ApiVersion): { readonly LayersSize: number; readonly Images: readonly ImageUsage[] };
  buildCache(): Promise<readonly CacheUsage[]>;
}

/** The fields of an image's summary from which the use of the disk is computed. */
interface ImageUsage extends Readonly<Record<'Size' | 'SharedSize' | 'Containers', number>> {
  readonly Id?: string;
  readonly RepoTags?: readonly string[] | null;
}

/** A record of the build cache as the API shows it. */
interface CacheUsage extends Readonly<Record<string, unknown>> {
  readonly Size: number;
  readonly InUse: boolean;
  readonly Shared: boolean;
}

const NO_FILTERS = new Map<string, string[]>();

/** Returns the information functions of a store and of the build cache. */
export function imageStoreInfo(
  { store }: Pick<Images, 'store'>,
  cache: Pick<BuildCache, 'records'>,
): ImageStoreInfo {
  return {
    count: () => store.table.images().filter(({ removed, hidden }) => !removed && !hidden).length,
    usage: (version) => {
      const opts = { version, shared: sharedLayers(store) };
      return {
        LayersSize: store.layerStore.all().reduce((sum, { size }) => sum + size, 0),
        Images: listImages(store, NO_FILTERS, false).map(({ image, names }) => ({
          ...(summaryShape(store, image, names, opts) as ImageUsage),
          Containers: store.users.containersOf(image.id).length,
        })),
      };
    },
    buildCache: async () => (await cache.records()).map(cacheShape),
  };
}

function cacheShape(record: CacheRecord): CacheUsage {
  const { id, parents, kind, description, inUse, shared, bytes, createdAtMs, usedAtMs, useCount } = record;
  return {
    ID: id,
    ...(parents.length > 0 && { Parents: parents }),
    Type: kind,
    Description: description,
    InUse: inUse,
    Shared: shared,
    Size: bytes,
    CreatedAt: timestamp(createdAtMs),
    LastUsedAt: usedAtMs === undefined ? null : timestamp(usedAtMs),
    UsageCount: useCount,
  };
}
