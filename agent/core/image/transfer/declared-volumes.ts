import { hash } from 'node:crypto';
import { invalid } from '#proto/base/errors.ts';
import { algorithmOf, type Digest, hexOf } from '#proto/image/digest.ts';
import { choosePlatform, HOST_PLATFORM } from '#proto/image/platform.ts';
import {
  type ImageConfig,
  isIndexType,
  manifestTypeOf,
  parseImageConfig,
  parseIndex,
  parseManifest,
} from '../oci.ts';
import type { ContentSource } from './source.ts';

const REMEMBERED_MAX = 2_000;

/** The paths of `VOLUME`, and the words of `CMD`. */
export interface Declared {
  readonly paths: readonly string[];
  readonly command: readonly string[];
}

/** Reads `VOLUME` and `CMD` from images without fetching their layers. A digest has always the same, so they are remembered. */
export class DeclaredVolumes {
  readonly #byDigest = new Map<Digest, Declared>();

  /** From an index it takes the image for this node, or else the first. */
  async of(digest: Digest, source: ContentSource, signal?: AbortSignal): Promise<Declared> {
    const declared = this.#byDigest.get(digest) ?? declaredIn(await configOf(digest, source, signal));
    if (this.#byDigest.size >= REMEMBERED_MAX) this.#byDigest.clear();
    this.#byDigest.set(digest, declared);
    return declared;
  }
}

export function declaredIn({ config }: ImageConfig): Declared {
  return { paths: Object.keys(config?.Volumes ?? {}), command: config?.Cmd ?? [] };
}

async function configOf(root: Digest, source: ContentSource, signal?: AbortSignal): Promise<ImageConfig> {
  const read = async (digest: Digest, isManifest: boolean): Promise<Uint8Array> => {
    const bytes = await source.document(digest, isManifest, signal);
    if (hash(algorithmOf(digest), bytes) !== hexOf(digest))
      throw invalid(`the content of ${digest} has another digest`);
    return bytes;
  };
  const top = await read(root, true);
  const manifest = isIndexType(manifestTypeOf(top, undefined)) ? await read(entryOf(top), true) : top;
  return parseImageConfig(await read(parseManifest(manifest).config.digest, false));
}

function entryOf(index: Uint8Array): Digest {
  const images = parseIndex(index).manifests.filter(({ platform }) => platform?.os !== 'unknown');
  const entry = choosePlatform(images, HOST_PLATFORM) ?? images[0];
  if (entry === undefined) throw invalid('the index lists no image');
  return entry.digest;
}
