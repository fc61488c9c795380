import { invalid } from '#proto/base/errors.ts';
import type { Digest } from '#proto/image/digest.ts';
import type { Platform } from '#proto/image/platform.ts';
import {
  familiarName,
  familiarRepository,
  fullName,
  parseReference,
  type Reference,
  tryParseReference,
  withDefaultTag,
  withoutTagIfDigest,
} from '#proto/image/reference.ts';
import { projectOfImage } from '#proto/types/access/image-names.ts';
import type {
  ContentPeers,
  Images as ImagesOfEngine,
  LocalTag,
  RegistryAuth,
  ResolvedImage,
} from '../engine.ts';
import { namingRefusedLogin } from '../registry/errors.ts';
import type { HttpClient } from '../registry/http.ts';
import type { Registries, ResolvedReference } from '../registry/registries.ts';
import {
  type BaseOpts,
  hasTriggers,
  isOutdatedCopy,
  nameInProject,
  readConfig,
} from './cluster/build-bases.ts';
import { storeBuiltImage } from './cluster/built-elsewhere.ts';
import { ImageExports } from './cluster/exports.ts';
import { KeptImages } from './cluster/kept-images.ts';
import { checkImageContent, checkImageUse, type UseOpts } from './cluster/project-images.ts';
import { type BlobSurveyor, type ProofOpts, RegistryProofs } from './cluster/registry-proofs.ts';
import { type KnownTag, workerThatSetTag } from './cluster/tag-choice.ts';
import type { ContentLease } from './content-leases.ts';
import type { ImageStore } from './image-store.ts';
import { indexEntries, type StoredImage } from './image-table.ts';
import { localTag, maybeFindImage } from './lookup.ts';
import { type Descriptor, MEDIA_TYPES } from './oci.ts';
import type { PortableInstruction } from './portable-instruction.ts';
import { noProgress, type ProgressSink, WARNING } from './progress.ts';
import { type LookupOpts, Resolver } from './resolver.ts';
import { type Declared, DeclaredVolumes, declaredIn } from './transfer/declared-volumes.ts';
import { DOWNLOADS_MAX, Fetcher, type FetchOpts } from './transfer/fetcher.ts';
import { once, SingleFlight } from './transfer/single-flight.ts';
import {
  type ContentSource,
  clusterFirstSource,
  firstAvailable,
  NO_REGISTRY,
  peersSource,
  sourceOfBlobs,
} from './transfer/source.ts';
import { type Explain, StallWatch } from './transfer/stall-watch.ts';
import { putLeased } from './write.ts';

export interface ImagesModules {
  readonly store: ImageStore;
  readonly registries: Registries;
  /** The other nodes of the cluster; undefined if this node is not in a cluster. */
  readonly peers?: ContentPeers & BlobSurveyor;
  /**
   * Numbers of layers transferred in parallel. They are read again for each transfer, as a configuration reload may
   * change them.
   */
  readonly transfers?: { readonly downloadsMax?: number; readonly uploadsMax?: number };
}

export interface PullOpts {
  readonly auth?: RegistryAuth | undefined;
  readonly platform?: Platform | undefined;
  readonly progress: ProgressSink;
  readonly signal?: AbortSignal | undefined;
}

interface Origin {
  readonly target: Descriptor;
  /** The image is also available at its registry under the requested name. */
  readonly isRegistered: boolean;
  /** Description of the node that the tag was copied from. */
  readonly copiedFrom?: string | undefined;
  readonly source: ContentSource;
}

const PUBLIC_MS_MAX = 10_000;

/** Finds and fetches images: from this node's store, from other nodes or from registries. */
export class Images implements ImagesOfEngine {
  readonly kept: KeptImages;
  readonly proofs: RegistryProofs;
  readonly exports: ImageExports;
  readonly #modules: ImagesModules;
  readonly #fetcher: Fetcher;
  readonly #resolver: Resolver;
  readonly #declaredVolumes = new DeclaredVolumes();
  readonly #ensuring = new SingleFlight<true>();
  /** The stall watch of each caller that waits for an image, mapped to the image's reference. */
  readonly #watches = new Map<StallWatch, string>();

  constructor(modules: ImagesModules) {
    this.#modules = modules;
    this.#fetcher = new Fetcher(modules.store, () => modules.transfers?.downloadsMax ?? DOWNLOADS_MAX);
    this.#resolver = new Resolver(modules);
    this.kept = new KeptImages(modules.store);
    this.proofs = new RegistryProofs(modules);
    this.exports = new ImageExports(modules);
  }

  /** HTTP client for addresses that are not registries: remote build contexts, ADD and `docker import`. */
  get web(): HttpClient {
    return this.#modules.registries.web;
  }

  get registries(): Registries {
    return this.#modules.registries;
  }

  get transfers(): NonNullable<ImagesModules['transfers']> {
    return this.#modules.transfers ?? {};
  }

  get store(): ImageStore {
    return this.#modules.store;
  }

  /** `via` is the id of the manager that got the user's request, if that is another node. */
  resolve(
    reference: string,
    auth?: RegistryAuth,
    signal?: AbortSignal,
    via?: string,
  ): Promise<ResolvedImage> {
    return this.#resolver.resolve(reference, { purpose: 'pin', auth, signal, via });
  }

  /** Like `resolve`, but asks no registry. */
  resolveInCluster(reference: string, signal: AbortSignal, via?: string): Promise<ResolvedImage | undefined> {
    return this.#resolver.resolveInCluster(reference, { purpose: 'pin', signal, via });
  }

  builtTags(reference: string, signal?: AbortSignal, role?: 'manager' | 'worker'): Promise<KnownTag[]> {
    return this.#resolver.builtTags(reference, signal, role);
  }

  /** Like `resolve`, but if the registry fails, throws its error instead of using a tag that was pulled earlier. */
  inspect(reference: string, auth?: RegistryAuth, signal?: AbortSignal): Promise<ResolvedImage> {
    return this.#resolver.resolve(reference, { purpose: 'inspect', auth, signal });
  }

  async volumesOf(reference: string, auth?: RegistryAuth, signal?: AbortSignal): Promise<readonly string[]> {
    return (await this.declaredBy(reference, auth, signal)).paths;
  }

  /** Returns `VOLUME` and `CMD` of an image (`name@digest`), from this node, other nodes or its registry. */
  async declaredBy(reference: string, auth?: RegistryAuth, signal?: AbortSignal): Promise<Declared> {
    const wanted = parseReference(reference);
    if (wanted.digest === undefined) throw invalid(`cannot read image ${reference}: expected NAME@DIGEST`);
    const own = maybeFindImage(this.store.table, reference);
    if (own !== undefined) return declaredIn(own.config);
    // Nothing is stored, so no fetch lease may send other nodes here.
    const registry = this.#lazyRegistry(wanted, { auth, signal, progress: noProgress });
    const { peers } = this.#modules;
    const sources = [sourceOfBlobs(this.store.blobs), ...(peers ? [peersSource(peers)] : []), registry];
    return await this.#declaredVolumes.of(wanted.digest, firstAvailable(sources), signal);
  }

  /** Throws FORBIDDEN unless a caller who is not an administrator may use the image. */
  checkUse(reference: string, opts: UseOpts): Promise<void> {
    return checkImageUse(reference, opts, this);
  }

  checkContent(reference: string, opts: ProofOpts): Promise<void> {
    return checkImageContent(reference, opts, this);
  }

  /** Returns the warning of `resolve` if the tag resolves to this digest only because a worker says so. */
  workerWarning(
    reference: string,
    digest: string,
    auth?: RegistryAuth,
    signal?: AbortSignal,
  ): Promise<string | undefined> {
    return this.#resolver.workerWarning(reference, digest, { purpose: 'pin', auth, signal });
  }

  /** Whether this node or another one that answers has an image (`name@digest`). No registry is asked. */
  async isOnNode(reference: string, signal: AbortSignal): Promise<boolean> {
    if (this.#isHere(reference)) return true;
    const name = familiarName(withoutTagIfDigest(parseReference(reference)));
    for (const role of ['manager', 'worker'] as const)
      if ((await this.#modules.peers?.findTags(name, role, signal))?.tags.length) return true;
    return false;
  }

  /**
   * Returns the digest that a build on this node would get for a name in FROM, by the rules of `build/sources.ts`. Returns
   * undefined if that does not tell what the build reads. Throws if the build would not get the image.
   */
  async baseDigest(written: string, opts: BaseOpts): Promise<Digest | undefined> {
    const { project, auth, signal } = opts;
    const name = project === undefined ? written : await nameInProject(this, written, { project, signal });
    const wanted = withoutTagIfDigest(withDefaultTag(parseReference(name)));
    if (project !== undefined && projectOfImage(wanted) === undefined) {
      const found = await this.registries.resolve(wanted, auth, signal, { stored: this.store.blobs });
      return await this.#digestWithoutTriggers(this.#inRegistry(found), signal);
    }
    if (project !== undefined) await this.checkUse(name, { isOwn: (each) => each === project, signal });
    const pull = opts.pull && project === undefined && wanted.digest === undefined;
    const own = !pull && (await isOutdatedCopy(this, name, signal)) ? undefined : this.resolveLocal(name);
    if (own && !pull) return hasTriggers(this.store.find(name).config) ? undefined : own.digest;
    // Whether `pull` replaces an image that was built here depends on the platform of the build.
    if (own && !own.mayHaveMoved) return undefined;
    const origin = await this.#originOf(wanted, pull ? 'pull' : 'build', {
      auth,
      signal,
      progress: noProgress,
    });
    return await this.#digestWithoutTriggers(origin, signal);
  }

  /** Fetches a base image again if it is the copy of a manager's tag that has moved. */
  async renewCopy(name: string, opts: PullOpts & { readonly signal: AbortSignal }): Promise<void> {
    if (!(await isOutdatedCopy(this, name, opts.signal))) return;
    const wanted = withDefaultTag(parseReference(name));
    await this.#fetchAndName(wanted, await this.#originOf(wanted, 'build', opts), opts);
  }

  async #digestWithoutTriggers({ target, source }: Origin, signal: AbortSignal): Promise<Digest | undefined> {
    using lease = this.store.lease();
    const config = await readConfig(target, (digest, isManifest) => {
      lease.add(digest);
      return this.#fetcher.readDocument({ digest }, isManifest, { source, progress: noProgress, signal });
    });
    return hasTriggers(config) ? undefined : target.digest;
  }

  /** Fetches the image if it is missing. Without `progress` no user can be warned, so workers' tags are not used. */
  async ensure(
    reference: string,
    auth?: RegistryAuth,
    signal?: AbortSignal,
    progress?: ProgressSink,
    explain?: Explain,
  ): Promise<void> {
    using _watch = explain && this.#watch(reference, explain);
    const report: ProgressSink = (message) => {
      progress?.(message);
      for (const [watch, watched] of this.#watches) if (watched === reference) watch.note(message);
    };
    const findLocal = (): true | undefined => this.#isHere(reference) || undefined;
    await this.#ensuring
      .run(reference, signal, findLocal, async () => {
        const parsed = withDefaultTag(parseReference(reference));
        const opts = { auth, signal, progress: report };
        using lease = this.store.lease();
        const origin = await this.#originToEnsure(parsed, lease, progress ? 'build' : 'task', opts);
        await this.#fetchAndName(parsed, origin, opts);
        return true;
      })
      .catch((error: unknown) => {
        throw progress ? error : namingRefusedLogin(error, auth);
      });
    const image = maybeFindImage(this.store.table, reference);
    if (image !== undefined) this.store.noteUse(image.id);
  }

  /** Whether the registry gives an image without a login. False if it does not answer in time. */
  async isPublic(reference: string, signal: AbortSignal): Promise<boolean> {
    const wanted = withoutTagIfDigest(parseReference(reference));
    const stop = AbortSignal.any([signal, AbortSignal.timeout(PUBLIC_MS_MAX)]);
    const answer = this.registries.resolve(wanted, undefined, stop, { stored: this.store.blobs });
    return await answer.then(
      () => true,
      () => false,
    );
  }

  /**
   * Fetches an image (`name@digest`) from other nodes, with the images of its other platforms, and keeps it. With `auth`, its
   * registry gives what no node has of the image for this node's platform.
   */
  async keepCopy(reference: string, signal?: AbortSignal, auth?: RegistryAuth): Promise<void> {
    const registry =
      auth && this.#lazyRegistry(parseReference(reference), { progress: noProgress, signal, auth });
    await this.keepFrom(
      this.#peersThen(NO_REGISTRY),
      reference,
      signal,
      registry && this.#peersThen(registry),
    );
  }

  /** Like `keepCopy`, from any source. The image for this node's platform comes from `source`, if that is given. */
  async keepFrom(all: ContentSource, reference: string, signal?: AbortSignal, source = all): Promise<void> {
    const wanted = parseReference(reference);
    if (wanted.digest === undefined) throw invalid(`cannot copy image ${reference}: expected NAME@DIGEST`);
    using lease = this.store.lease(wanted.digest);
    const opts = { source: all, progress: noProgress, signal };
    const target = await this.#fetcher.descriptorOf(wanted.digest, { ...opts, source });
    if (!this.#isHere(reference))
      await this.#fetchAndName(wanted, { target, isRegistered: false, source }, opts);
    lease.add(this.store.resolve(reference));
    for (const { descriptor, content } of await indexEntries(this.store.blobs, target)) {
      // An index may list manifests that no node has, or that are no images, such as attestations.
      if (content === undefined)
        await this.fetchForBuild(descriptor, opts).catch(() => signal?.throwIfAborted());
    }
    await this.kept.add(wanted.digest);
  }

  /** Fetches an image that a worker has built for this manager, and gives it these tags. */
  storeBuilt(names: readonly Reference[], digest: Digest, signal: AbortSignal): Promise<void> {
    const modules = { store: this.store, fetcher: this.#fetcher, source: this.#peersThen(NO_REGISTRY) };
    return storeBuiltImage({ names, digest, signal }, modules);
  }

  #watch(reference: string, explain: Explain): Disposable {
    const cause = (): string => {
      const domain = tryParseReference(reference)?.domain ?? '';
      return this.registries.busyAnswer(domain)?.message ?? `waiting for registry ${domain} or other nodes`;
    };
    const watch = new StallWatch(reference, { clock: this.store.modules.clock, explain, cause });
    this.#watches.set(watch, reference);
    return {
      [Symbol.dispose]: () => {
        this.#watches.delete(watch);
        watch[Symbol.dispose]();
      },
    };
  }

  /** Fetches the result of a build instruction from a build cache. Only builds see the image. */
  async fetchInstruction(
    { key, config, layers }: PortableInstruction,
    opts: Pick<FetchOpts, 'source' | 'progress' | 'signal'>,
  ): Promise<StoredImage> {
    const { store } = this;
    using lease = store.lease();
    const bytes = Buffer.from(config);
    const digest = await putLeased(store, bytes, lease);
    const configDescriptor = { mediaType: MEDIA_TYPES.ociConfig, digest, size: bytes.length };
    const mediaType = MEDIA_TYPES.ociManifest;
    const manifest = Buffer.from(
      JSON.stringify({ schemaVersion: 2, mediaType, config: configDescriptor, layers }),
    );
    const target = { mediaType, digest: await putLeased(store, manifest, lease), size: manifest.length };
    return await this.#fetcher.fetch(target, { ...opts, forBuild: { cacheKey: key, hidden: true } });
  }

  /** Fetches an image without a name, which only builds see. */
  async fetchForBuild(target: Descriptor, opts: Omit<FetchOpts, 'forBuild'>): Promise<StoredImage> {
    return await this.#fetcher.fetch(target, { ...opts, forBuild: { hidden: true } });
  }

  async #originToEnsure(
    wanted: Reference,
    lease: ContentLease,
    purpose: LookupOpts['purpose'],
    opts: PullOpts,
  ): Promise<Origin> {
    const { digest } = wanted;
    if (digest === undefined) return await this.#originOf(wanted, purpose, opts);
    // A digest needs no lookup at the registry. Fetching through the peers lets many nodes start together with one
    // request to the registry.
    lease.add(digest);
    const source = this.#peersThen(this.#lazyRegistry(wanted, opts));
    const target = await this.#fetcher.descriptorOf(digest, { ...opts, source });
    return { target, isRegistered: true, source };
  }

  #isHere(reference: string): boolean {
    const image = maybeFindImage(this.store.table, reference);
    return image !== undefined && this.store.isComplete(image);
  }

  /**
   * `docker pull`: asks the registry what the name refers to now. If the registry fails, another node's tag may be used
   * instead, with a warning. In both cases layers come from other nodes where possible.
   */
  async pull(reference: Reference, opts: PullOpts): Promise<void> {
    const wanted = withDefaultTag(reference);
    const origin = await this.#originOf(wanted, 'pull', opts);
    opts.progress({ id: wanted.digest ?? wanted.tag ?? '', status: `Pulling from ${wanted.path}` });
    const isNew = await this.#fetchAndName(wanted, origin, opts);
    const status = isNew ? 'Downloaded newer image for' : 'Image is up to date for';
    opts.progress({ status: `Digest: ${origin.target.digest}` });
    opts.progress({ status: `Status: ${status} ${familiarName(wanted)}` });
  }

  /** Pulls all tags of a repository. */
  async pullAll(reference: Reference, opts: PullOpts): Promise<void> {
    const { domain, path } = reference;
    for (const tag of await this.#modules.registries.tags(reference, opts.auth, opts.signal)) {
      await this.pull({ domain, path, tag }, opts);
    }
  }

  async #originOf(wanted: Reference, purpose: LookupOpts['purpose'], opts: PullOpts): Promise<Origin> {
    // Include this node's pulled tag: it proves that the registry has the name, and outranks older images of other nodes.
    const own = wanted.digest === undefined ? this.resolveLocal(fullName(wanted)) : undefined;
    const pulled = own?.mayHaveMoved ? own : undefined;
    const found = await this.#resolver.lookUp(wanted, { ...opts, purpose }, pulled);
    if ('registry' in found) return this.#inRegistry(found.registry);
    const { tag } = found;
    if (tag.warning !== undefined) opts.progress({ status: WARNING + tag.warning });
    const { digest, mediaType, size, mayHaveMoved = false } = tag;
    return {
      target: { digest, mediaType, size },
      isRegistered: mayHaveMoved,
      copiedFrom: workerThatSetTag(tag) ?? tag.copiedFrom ?? (mayHaveMoved ? undefined : tag.holder),
      source: this.#peersThen(this.#lazyRegistry(wanted, opts)),
    };
  }

  /**
   * Returns a source that reads from other nodes first and from `origin` second. Without a cluster, returns `origin`.
   */
  #peersThen(origin: ContentSource): ContentSource {
    const { peers } = this.#modules;
    return peers ? clusterFirstSource(peers, origin) : origin;
  }

  /** Returns the registry as a source that connects at the first read. */
  #lazyRegistry(wanted: Reference, { auth, signal }: PullOpts): ContentSource {
    const { registries } = this.#modules;
    const open = once(() => registries.source(wanted, auth, signal));
    return {
      document: async (digest, ...args) => {
        // Resolve the requested digest through `resolve`, whose error messages are meant for the user.
        if (digest !== wanted.digest) return await (await open()).document(digest, ...args);
        return (await registries.resolve(withoutTagIfDigest(wanted), auth, signal)).root.bytes;
      },
      blob: async (...args) => await (await open()).blob(...args),
    };
  }

  #inRegistry({ root, source }: ResolvedReference): Origin {
    // The registry has just sent this manifest: do not ask other nodes for it.
    const target = { ...root.descriptor };
    const isRoot = (digest: Digest): boolean => digest === target.digest;
    const all = this.#peersThen(source);
    return {
      target,
      isRegistered: true,
      source: {
        ...all,
        document: (digest, isManifest, stop) =>
          (isRoot(digest) ? source : all).document(digest, isManifest, stop),
      },
    };
  }

  /** Fetches an image and sets its name. Returns true if the name is new or referred to something else before. */
  async #fetchAndName(wanted: Reference, origin: Origin, opts: PullOpts): Promise<boolean> {
    const { store } = this;
    using _lease = store.lease(origin.target.digest);
    const image = await this.#fetcher.fetch(origin.target, {
      source: origin.source,
      progress: opts.progress,
      signal: opts.signal,
      ...(opts.platform && { platform: opts.platform }),
    });
    const isNew = await this.#name(withoutTagIfDigest(wanted), image, origin);
    store.event('pull', familiarName(wanted), { name: familiarRepository(wanted) });
    return isNew;
  }

  /** Sets the requested name. An image from a registry also gets the name `repository@digest`. */
  async #name(
    wanted: Reference,
    image: StoredImage,
    { target, isRegistered, copiedFrom }: Origin,
  ): Promise<boolean> {
    const { domain, path, digest } = wanted;
    if (isRegistered && digest === undefined)
      await this.store.setName({ domain, path, digest: target.digest }, { image, target });
    return await this.store.setName(wanted, { image, target, copiedFrom });
  }

  has(digest: Digest): boolean {
    return this.store.blobs.has(digest);
  }

  /** Returns the size of a blob in bytes; undefined if this node does not have it. */
  size(digest: Digest): number | undefined {
    return this.store.blobs.size(digest);
  }

  open(digest: Digest, offset: number, signal?: AbortSignal): AsyncIterable<Uint8Array> {
    return this.store.blobs.follow(digest, offset, signal);
  }

  resolveLocal(reference: string): LocalTag | undefined {
    return localTag(this.store.table, reference);
  }
}
