import { retry } from '#proto/base/backoff.ts';
import { invalid, ShoalError } from '#proto/base/errors.ts';
import { Limiter } from '#proto/base/limiter.ts';
import { type Digest, shortId } from '#proto/image/digest.ts';
import type { Platform } from '#proto/image/platform.ts';
import {
  familiarRepository,
  fullName,
  parseReference,
  type Reference,
  repositoryOf,
} from '#proto/image/reference.ts';
import type { RegistryAuth } from '../engine.ts';
import type { ImageStore } from '../image/image-store.ts';
import { blobsOfName, type ImageName, readImage } from '../image/image-table.ts';
import { type Descriptor, isIndexType, parseIndex, parseManifest } from '../image/oci.ts';
import type { ProgressSink } from '../image/progress.ts';
import { pauseToRetry } from '../image/transfer/retry.ts';
import { findForPlatform, isAvailable, variantsOf } from '../image/variants.ts';
import type { RegistryClient } from './client.ts';
import type { Registries } from './registries.ts';

/** Docker's default of `max-concurrent-uploads`. */
export const UPLOADS_MAX = 5;

export interface PushOpts {
  readonly auth?: RegistryAuth | undefined;
  readonly progress: ProgressSink;
  readonly signal?: AbortSignal | undefined;
  /** Push only the image for this platform, without an index. */
  readonly platform?: Platform | undefined;
  /** Accept any certificate and plain HTTP. */
  readonly isInsecure?: boolean;
}

export interface PushModules {
  readonly store: ImageStore;
  readonly registries: Registries;
  /** Maximum number of parallel layer uploads. */
  readonly uploadsMax?: number;
}

/** `docker push`: pushes one tag, or all tags of the repository if the reference has no tag. */
export async function push(reference: Reference, opts: PushOpts, modules: PushModules): Promise<void> {
  const names = namesToPush(modules.store, reference);
  for (const { name } of names) await findForPlatform(modules.store, name, opts.platform);
  opts.progress({ status: `The push refers to repository [${repositoryOf(reference)}]` });
  const client = await modules.registries.pushTo(reference, opts.auth, opts.signal, opts.isInsecure);
  for (const name of names) await pushOne(name, client, opts, modules);
}

function namesToPush(store: ImageStore, reference: Reference): ImageName[] {
  if (reference.digest !== undefined) throw invalid('cannot push a digest reference');
  const repository = repositoryOf(reference);
  const tagged = store.table.names().filter(({ name }) => name.startsWith(`${repository}:`));
  const familiar = familiarRepository(reference);
  if (tagged.length === 0) {
    throw new ShoalError('NOT_FOUND', `An image does not exist locally with the tag: ${familiar}`);
  }
  if (reference.tag === undefined) return tagged;
  const name = store.table.name(fullName(reference));
  if (name) return [name];
  throw new ShoalError('NOT_FOUND', `tag does not exist: ${familiar}:${reference.tag}`);
}

async function pushOne(
  name: ImageName,
  client: RegistryClient,
  opts: PushOpts,
  modules: PushModules,
): Promise<void> {
  const { store } = modules;
  const reference = parseReference(name.name);
  const tag = reference.tag as string;
  using _lease = store.lease(...blobsOfName(name));
  const image = store.find(name.image);
  const own = await readImage(store.blobs, name.manifest, { mediaType: mediaTypeOf(name, image.manifest) });
  const variant = opts.platform && (await findForPlatform(store, name.name, opts.platform));
  const root = variant?.manifest ?? (hasWholeIndex(name, store) ? name.target : own.manifest);
  await pushContent(root, { reference, client }, opts, modules);
  const { digest, size } = root;
  const { domain, path } = reference;
  // Only the name's own image gets the digest as a name: other variants are not listed as images.
  if (!variant || variant.id === image.id)
    await store.setName({ domain, path, digest }, { image: variant ?? own, target: root });
  opts.progress({ status: `${tag}: digest: ${digest} size: ${size}` });
  opts.progress({ status: '', aux: { Tag: tag, Digest: digest, Size: size } });
  store.event('push', `${familiarRepository(reference)}:${tag}`, { name: familiarRepository(reference) });
}

/**
 * True if the name refers to an index and this node has all its images, as after a multi-platform build. After a pull the node
 * has only one platform's image, which is then pushed without the index, as Docker does.
 */
function hasWholeIndex(name: ImageName, store: ImageStore): boolean {
  const variants = variantsOf(store.find(name.image), name);
  return name.entries.length > 0 && variants.every((variant) => isAvailable(store, variant));
}

function mediaTypeOf(name: ImageName, fallback: Descriptor): string {
  if (name.target.digest === name.manifest) return name.target.mediaType;
  return name.content.mediaType ?? fallback.mediaType;
}

interface Destination {
  readonly reference: Reference;
  readonly client: RegistryClient;
}

/**
 * Pushes a manifest or an index with all its content, which the caller has leased. Without a tag in the reference, the
 * registry knows it only by its digest.
 */
export async function pushContent(
  { digest, mediaType }: Descriptor,
  to: Destination,
  opts: PushOpts,
  modules: PushModules,
): Promise<void> {
  const { client, reference } = to;
  const bytes = await modules.store.blobs.read(digest);
  if (isIndexType(mediaType)) {
    const untagged = { client, reference: { domain: reference.domain, path: reference.path } };
    for (const manifest of parseIndex(bytes).manifests) await pushContent(manifest, untagged, opts, modules);
  } else {
    const { config, layers } = parseManifest(bytes);
    await pushBlobs(layers, to, opts, modules);
    await pushConfig(config, client, opts, modules.store);
  }
  await client.putManifest(reference.tag ?? digest, bytes, mediaType, opts.signal);
}

/** Uploads blobs that the repository lacks, the last ones first. If one fails, the others are cancelled. */
export async function pushBlobs(
  blobs: readonly Descriptor[],
  { reference, client }: Destination,
  opts: PushOpts,
  { store, uploadsMax }: Pick<PushModules, 'store' | 'uploadsMax'>,
): Promise<void> {
  const uploads = new Limiter(uploadsMax ?? UPLOADS_MAX);
  const stop = new AbortController();
  const signal = opts.signal ? AbortSignal.any([opts.signal, stop.signal]) : stop.signal;
  const layers = distinct(blobs).toReversed();
  for (const { digest } of layers) opts.progress({ id: shortId(digest), status: 'Preparing' });
  const pushes = layers.map((layer) =>
    uploads.run(() => pushLayer(layer, reference, client, { ...opts, signal }, store), signal),
  );
  for (const each of pushes) each.catch((error: unknown) => stop.abort(error));
  const ended = await Promise.allSettled(pushes);
  opts.signal?.throwIfAborted();
  if (stop.signal.aborted) throw stop.signal.reason;
  const failed = ended.find((result) => result.status === 'rejected');
  if (failed) throw failed.reason;
}

/** Removes duplicates: an image may contain the same layer several times. */
function distinct(layers: readonly Descriptor[]): Descriptor[] {
  return [...new Map(layers.map((layer) => [layer.digest, layer])).values()];
}

async function pushLayer(
  layer: Descriptor,
  reference: Reference,
  client: RegistryClient,
  opts: PushOpts,
  store: ImageStore,
): Promise<void> {
  const id = shortId(layer.digest);
  if ((await client.blobSize(layer.digest, opts.signal)) !== undefined) {
    return opts.progress({ id, status: 'Layer already exists' });
  }
  const { from, opened } = await mountFromOtherRepository(layer, reference, client, opts, store);
  if (from !== undefined) return opts.progress({ id, status: `Mounted from ${from}` });
  await uploadLayer(layer, opened, client, opts, store);
  opts.progress({ id, status: 'Pushed' });
}

/** Uploads a layer, with retries. Each attempt needs its own upload session; only the first can use `opened`. */
async function uploadLayer(
  layer: Descriptor,
  opened: URL | undefined,
  client: RegistryClient,
  { progress, signal }: PushOpts,
  store: ImageStore,
): Promise<void> {
  const id = shortId(layer.digest);
  const body = (): AsyncIterable<Uint8Array> =>
    withProgress(store.blobs.stream(layer.digest), layer, id, progress);
  return await retry(
    (attempt) => client.upload(layer, body, { signal, opened: attempt === 0 ? opened : undefined }),
    async (error, attempt) => {
      signal?.throwIfAborted();
      const again = await pauseToRetry(error, attempt, store.modules.clock, signal);
      if (again) progress({ id, status: 'Retrying' });
      return again;
    },
  );
}

/** Maximum number of other repositories from which mounting a layer is tried before it is uploaded. */
const MOUNTS_TRIED_MAX = 4;

interface MountResult {
  /** The repository that the layer was mounted from. */
  readonly from?: string;
  /** URL of an upload that the registry opened because it could not mount the layer. */
  readonly opened?: URL | undefined;
}

/** Tries to mount a layer from other repositories of the registry that are known to contain it. */
async function mountFromOtherRepository(
  { digest }: Descriptor,
  reference: Reference,
  client: RegistryClient,
  { signal }: PushOpts,
  store: ImageStore,
): Promise<MountResult> {
  let opened: URL | undefined;
  for (const from of repositoriesWith(digest, reference, store).slice(0, MOUNTS_TRIED_MAX)) {
    // If the registry refuses to mount the layer, it is uploaded instead.
    const answer = await client.mount(digest, from, signal).catch(() => 'refused' as const);
    signal?.throwIfAborted();
    if (answer === 'refused') continue;
    if (opened) await client.cancel(opened, signal);
    if (answer === undefined) return { from };
    opened = answer;
  }
  return { opened };
}

function repositoriesWith(layer: Digest, { domain, path }: Reference, store: ImageStore): string[] {
  const known = store.table
    .names()
    .filter(
      ({ name, content }) => name.includes('@') && content.layers.some(({ digest }) => digest === layer),
    )
    .map(({ name }) => parseReference(name))
    .filter((other) => other.domain === domain && other.path !== path);
  return [...new Set(known.map((other) => other.path))];
}

async function pushConfig(
  config: Descriptor,
  client: RegistryClient,
  { signal }: PushOpts,
  store: ImageStore,
): Promise<void> {
  if ((await client.blobSize(config.digest, signal)) !== undefined) return;
  await client.upload(config, await store.blobs.read(config.digest), { signal });
}

async function* withProgress(
  chunks: AsyncIterable<Uint8Array>,
  { size }: Descriptor,
  id: string,
  progress: ProgressSink,
): AsyncGenerator<Uint8Array> {
  let current = 0;
  for await (const chunk of chunks) {
    yield chunk;
    current += chunk.length;
    progress({ id, status: 'Pushing', current, total: size });
  }
}
