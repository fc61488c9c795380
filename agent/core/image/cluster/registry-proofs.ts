import { createHash } from 'node:crypto';
import { messageOf, refused } from '#proto/base/errors.ts';
import type { Digest } from '#proto/image/digest.ts';
import { choosePlatform, type Platform } from '#proto/image/platform.ts';
import { type Reference, repositoryOf } from '#proto/image/reference.ts';
import type { RegistryAuth } from '../../engine.ts';
import type { Registries, ResolvedReference } from '../../registry/registries.ts';
import type { ImageStore } from '../image-store.ts';
import { type Descriptor, isIndexType, parseIndex, parseManifest } from '../oci.ts';
import { SingleFlight } from '../transfer/single-flight.ts';
import type { ContentSource } from '../transfer/source.ts';

/** Which of some blobs the nodes have. */
export interface BlobHoldings {
  readonly held: ReadonlySet<Digest>;
  /** Those that belong to an image from the registry in question. */
  readonly ofRegistry: ReadonlySet<Digest>;
}

export interface BlobSurveyor {
  /** Asks all other nodes. If one does not respond, it counts as having every blob. */
  survey(digests: readonly Digest[], registry: string, signal: AbortSignal): Promise<BlobHoldings>;
}

interface Modules {
  readonly store: ImageStore;
  readonly registries: Pick<Registries, 'resolve'>;
  readonly peers?: BlobSurveyor;
}

export interface ProofOpts {
  readonly auth: RegistryAuth | undefined;
  /** The platforms of the nodes that may run the image. */
  readonly platforms: readonly Platform[];
  readonly signal: AbortSignal;
}

const PROVEN_MAX = 10_000;
/** Far more than an image can have: overlayfs takes 128 layers. A node answers for this many in one call. */
const BLOBS_MAX = 1_000;
/** Checks that go on after their request has given up, so that the next request finds them done. */
const DETACHED_MAX = 16;
const DETACHED_MS_MAX = 15 * 60_000;

/**
 * Nodes take a blob by its digest from their store or from each other, whichever registry has named it. So a registry could
 * name the blobs of another project's image without having them. Before a member gets a stored blob through a registry, that
 * registry must prove that it has the blob, by sending it.
 */
export class RegistryProofs {
  readonly #modules: Modules;
  /** `REPOSITORY@DIGEST`, the oldest first. */
  readonly #proven = new Set<string>();
  readonly #downloads = new SingleFlight<true>();
  #detached = 0;

  constructor(modules: Modules) {
    this.#modules = modules;
  }

  /** Returns the blobs of the images that this node has under a digest of this registry. */
  blobsOf(registry: string): Set<Digest> {
    const named = this.#modules.store.table
      .names()
      .filter(({ name }) => name.startsWith(`${registry}/`) && name.includes('@'));
    return new Set(
      named.flatMap(({ content }) => [content.config, ...content.layers]).map(({ digest }) => digest),
    );
  }

  /** Returns a repository as a source for a member's build. A fetch from it fails unless the repository has the stored blobs, too. */
  demandedOf(repository: Reference, source: ContentSource): ContentSource {
    // The fetcher asks only for what the store lacks, and verifies it.
    const sent = new Set<Digest>();
    return {
      ...source,
      document: (digest, ...args) => {
        sent.add(digest);
        return source.document(digest, ...args);
      },
      blob: (digest, offset, ...args) => {
        if (offset === 0) sent.add(digest);
        return source.blob(digest, offset, ...args);
      },
      confirm: async (blobs, signal) => {
        for (const { digest } of blobs) if (sent.has(digest)) this.#remember(keyOf(repository, digest));
        await this.#prove(repository, source, blobs, { ofRegistry: this.blobsOf(repository.domain), signal });
      },
    };
  }

  /** Throws unless the registry of an image (`name@digest`) has those of its blobs that any node has. */
  async requireImage(reference: Reference, opts: ProofOpts): Promise<void> {
    if (this.#detached >= DETACHED_MAX) return await this.#requireImage(reference, opts);
    this.#detached += 1;
    try {
      await this.#requireImage(reference, { ...opts, signal: AbortSignal.timeout(DETACHED_MS_MAX) });
    } finally {
      this.#detached -= 1;
    }
  }

  async #requireImage(reference: Reference, { auth, platforms, signal }: ProofOpts): Promise<void> {
    const { registries, store, peers } = this.#modules;
    const found = await registries.resolve(reference, auth, signal, { stored: store.blobs });
    const blobs = await this.#blobsIn(found, platforms, signal);
    const digests = blobs.map(({ digest }) => digest);
    const others = await peers?.survey(digests, reference.domain, signal);
    const held = blobs.filter(({ digest }) => store.blobs.has(digest) || others?.held.has(digest));
    const ofRegistry = this.blobsOf(reference.domain).union(others?.ofRegistry ?? new Set<Digest>());
    await this.#prove(reference, found.source, held, { ofRegistry, signal });
  }

  /** Returns the configs and layers that nodes of these platforms could take. */
  async #blobsIn(
    { root, source }: ResolvedReference,
    platforms: readonly Platform[],
    signal: AbortSignal,
  ): Promise<Descriptor[]> {
    const entries = isIndexType(root.descriptor.mediaType) ? parseIndex(root.bytes).manifests : undefined;
    const wanted = entries?.filter((entry) => platforms.some((platform) => mayChoose(entry, platform)));
    const blobs: Descriptor[] = [];
    for (const { digest } of wanted ?? [root.descriptor]) {
      const { config, layers } = parseManifest(await source.document(digest, true, signal));
      if (blobs.push(config, ...layers) > BLOBS_MAX) throw refused(`it has more than ${BLOBS_MAX} layers`);
    }
    return blobs;
  }

  async #prove(
    repository: Reference,
    source: ContentSource,
    blobs: readonly Descriptor[],
    { ofRegistry, signal }: Pick<BlobHoldings, 'ofRegistry'> & { readonly signal: AbortSignal | undefined },
  ): Promise<void> {
    for (const blob of blobs) {
      const key = keyOf(repository, blob.digest);
      const prove = async (): Promise<true> => {
        await requireBlob(source, blob, { isKnown: ofRegistry.has(blob.digest), signal });
        this.#remember(key);
        return true;
      };
      await this.#downloads.run(key, signal, () => this.#proven.has(key) || undefined, prove);
    }
  }

  #remember(key: string): void {
    this.#proven.add(key);
    if (this.#proven.size > PROVEN_MAX) this.#proven.delete(this.#proven.values().next().value ?? '');
  }
}

function keyOf(repository: Reference, digest: Digest): string {
  return `${repositoryOf(repository)}@${digest}`;
}

/** Managers do not know the CPU variant of a node, so every variant counts. */
function mayChoose(entry: Descriptor, { os, architecture }: Platform): boolean {
  if (entry.platform === undefined) return true;
  const plain = { ...entry, platform: { os: entry.platform.os, architecture: entry.platform.architecture } };
  return [entry, plain].some((each) => choosePlatform([each], { os, architecture }) !== undefined);
}

/** A registry that is known to have the blob need only agree to send it from this repository. */
async function requireBlob(
  source: ContentSource,
  { digest, size }: Descriptor,
  { isKnown, signal }: { readonly isKnown: boolean; readonly signal: AbortSignal | undefined },
): Promise<void> {
  const ended = new AbortController();
  const algorithm = digest.slice(0, digest.indexOf(':'));
  try {
    const hash = createHash(algorithm);
    let bytes = 0;
    for await (const chunk of await source.blob(
      digest,
      0,
      AbortSignal.any([ended.signal, ...(signal ? [signal] : [])]),
      size,
    )) {
      if (isKnown) return;
      hash.update(chunk);
      bytes += chunk.length;
      if (bytes > size) break;
    }
    if (`${algorithm}:${hash.digest('hex')}` !== digest) throw refused('the content has another digest');
  } catch (cause) {
    throw refused(`the registry names ${digest}, but has not sent it: ${messageOf(cause)}`, { cause });
  } finally {
    ended.abort();
  }
}
