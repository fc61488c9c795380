import type { ApiVersion } from '#proto/http/types.ts';
import type { Digest } from '#proto/image/digest.ts';
import { familiarName, parseReference } from '#proto/image/reference.ts';
import { ZERO_TIME } from '../../core/containers/record.ts';
import type { ImageStore } from '../../core/image/image-store.ts';
import type { ImageName, StoredImage } from '../../core/image/image-table.ts';
import { createdMs, listImages } from '../../core/image/list.ts';
import { isDigestName } from '../../core/image/remove.ts';
import { configFields } from './image-config.ts';

/*
 * Images in the format of the Engine API. Clients depend on which fields are null, empty or absent.
 */

/** Up to API 1.43 the response repeats the size as `VirtualSize`. */
const VIRTUAL_SIZE_MINOR_MAX = 43;

/** Up to API 1.42 an image without a name is listed as `<none>:<none>`. */
const NONE_NAMES_MINOR_MAX = 42;

/** From API 1.51 the response contains the number of the image's containers. */
const CONTAINERS_MINOR_MIN = 51;

function familiar(names: readonly ImageName[]): string[] {
  return names.map(({ name }) => familiarName(parseReference(name)));
}

function tagsOf(names: readonly ImageName[]): string[] {
  return familiar(names.filter((name) => !isDigestName(name)));
}

function digestsOf(names: readonly ImageName[]): string[] {
  return familiar(names.filter(isDigestName));
}

function withVirtualSize(size: number, { minor }: ApiVersion): object {
  return minor <= VIRTUAL_SIZE_MINOR_MAX ? { Size: size, VirtualSize: size } : { Size: size };
}

export interface SummaryOpts {
  readonly version: ApiVersion;
  /** The result of `sharedLayers`, if the client wants `SharedSize`. */
  readonly shared: ReadonlySet<Digest> | undefined;
}

/** Returns one item of GET /images/json. */
export function summaryShape(
  store: ImageStore,
  image: StoredImage,
  names: readonly ImageName[],
  opts: SummaryOpts,
): object {
  const [tags, digests] = [tagsOf(names), digestsOf(names)];
  const isNameless = tags.length + digests.length === 0 && opts.version.minor <= NONE_NAMES_MINOR_MAX;
  return {
    Id: image.id,
    ParentId: image.parent ?? '',
    RepoTags: isNameless ? ['<none>:<none>'] : tags,
    RepoDigests: isNameless ? ['<none>@<none>'] : digests,
    Created: Math.floor(createdMs(image) / 1000),
    ...withVirtualSize(store.sizeOf(image), opts.version),
    SharedSize: opts.shared ? sharedSize(store, image, opts.shared) : -1,
    Labels: image.config.config?.Labels ?? null,
    Containers: opts.version.minor >= CONTAINERS_MINOR_MIN ? store.users.containersOf(image.id).length : -1,
  };
}

/** Returns the chain ids of the layers that several images contain. Build cache and intermediate images do not count. */
export function sharedLayers(store: ImageStore): Set<Digest> {
  const [seen, shared] = [new Set<Digest>(), new Set<Digest>()];
  for (const { image } of listImages(store, new Map(), false))
    for (const chainId of image.chain) (seen.has(chainId) ? shared : seen).add(chainId);
  return shared;
}

function sharedSize({ layerStore }: ImageStore, { chain }: StoredImage, shared: ReadonlySet<Digest>): number {
  return chain
    .filter((chainId) => shared.has(chainId))
    .reduce((sum, chainId) => sum + (layerStore.get(chainId)?.size ?? 0), 0);
}

/** Returns the response of GET /images/{name}/json. */
export function inspectShape(
  store: ImageStore,
  image: StoredImage,
  names: readonly ImageName[],
  version: ApiVersion,
): object {
  const { config } = image;
  const taggedAtMs = Math.max(0, ...names.map((name) => name.taggedAtMs));
  return {
    Id: image.id,
    RepoTags: tagsOf(names),
    RepoDigests: digestsOf(names),
    Parent: image.parent ?? '',
    Comment: config.comment ?? config.history?.at(-1)?.comment ?? '',
    DockerVersion: '',
    Author: config.author ?? '',
    ...configFields(config, version.minor),
    Architecture: config.architecture,
    ...(config.variant !== undefined && { Variant: config.variant }),
    Os: config.os,
    ...(config['os.version'] && { OsVersion: config['os.version'] }),
    ...withVirtualSize(store.sizeOf(image), version),
    GraphDriver: { Data: graphData(store, image), Name: 'overlay2' },
    RootFS: {
      Type: 'layers',
      ...(config.rootfs.diff_ids.length > 0 && { Layers: config.rootfs.diff_ids }),
    },
    Metadata: { LastTagTime: taggedAtMs === 0 ? ZERO_TIME : new Date(taggedAtMs).toISOString() },
  };
}

/**
 * Returns the layer folders in the format of Docker's overlay2 driver, which calls the top layer `UpperDir`. Null for
 * an image without layers, and for a variant that is not unpacked.
 */
function graphData(store: ImageStore, image: StoredImage): object | null {
  const [top, ...lowers] = image.chain.length > 0 && store.table.get(image.id) ? store.layers(image.id) : [];
  if (top === undefined) return null;
  return {
    ...(lowers.length > 0 && { LowerDir: lowers.join(':') }),
    MergedDir: top,
    UpperDir: top,
    WorkDir: '',
  };
}

/**
 * Returns the response of GET /images/{name}/history, the last instruction first. Only instructions built on this node have an image
 * id.
 */
export function historyShape(store: ImageStore, image: StoredImage): object[] {
  const sizes = image.chain.map((chainId) => store.layerStore.get(chainId)?.size ?? 0);
  const entries = (image.config.history ?? []).map((entry) => ({
    entry,
    size: entry.empty_layer ? 0 : (sizes.shift() ?? 0),
  }));
  let current: StoredImage | undefined = image;
  return entries.reverse().map(({ entry, size }) => {
    const known = current;
    current = known?.parent === undefined ? undefined : store.table.get(known.parent);
    const tags = known ? tagsOf(store.table.namesOf(known.id)) : [];
    return {
      Id: known?.id ?? '<missing>',
      Created: Math.floor(Date.parse(entry.created ?? '') / 1000) || 0,
      CreatedBy: entry.created_by ?? '',
      Tags: tags.length > 0 ? tags : null,
      Size: size,
      Comment: entry.comment ?? '',
    };
  });
}
