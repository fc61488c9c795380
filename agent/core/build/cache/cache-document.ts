import { gunzipSync, gzipSync } from 'node:zlib';
import { invalid, type ShoalError } from '#proto/base/errors.ts';
import { type Digest, hexOf, isDigest } from '#proto/image/digest.ts';
import type { Descriptor } from '../../image/oci.ts';
import type { PortableInstruction } from '../../image/portable-instruction.ts';

/** Media type of the document that describes a build cache, as BuildKit names it. */
export const CACHE_CONFIG_TYPE = 'application/vnd.buildkit.cacheconfig.v0';
/** Limit on the total size of the instructions' image configs, which largely repeat each other. */
const CONFIGS_BYTES_MAX = 64 * 1024 * 1024;

/** A layer of a cached image. `parent` is the index of the layer below it; -1 for the bottom layer. */
interface CacheLayer {
  readonly blob: Digest;
  readonly parent: number;
  readonly annotations: { readonly mediaType: string; readonly size: number };
}

/** An instruction in BuildKit's record format. Records that BuildKit itself wrote have no image configs. */
interface CacheRecord {
  readonly digest: Digest;
  readonly layers?: readonly { readonly layer: number }[];
  /** In the first record: the image configs of all records, as a list in compressed JSON. */
  readonly 'shoal.configs'?: string;
}

/** The layers and instructions of a build cache in BuildKit's format `cacheconfig.v0`. */
export interface CacheDocument {
  readonly layers: readonly CacheLayer[];
  readonly records: readonly CacheRecord[];
}

export function cacheDocumentOf(instructions: readonly PortableInstruction[]): CacheDocument {
  const layers: CacheLayer[] = [];
  const indexes = new Map<string, number>();
  const indexOf = (chain: readonly Descriptor[]): number => {
    const top = chain.at(-1);
    if (!top) return -1;
    const name = chain.map(({ digest }) => digest).join();
    const known = indexes.get(name);
    if (known !== undefined) return known;
    const { digest: blob, mediaType, size } = top;
    const parent = indexOf(chain.slice(0, -1));
    indexes.set(name, layers.length);
    return layers.push({ blob, parent, annotations: { mediaType, size } }) - 1;
  };
  const configs = gzipSync(JSON.stringify(instructions.map(({ config }) => config))).toString('base64');
  const records = instructions.map(({ key, layers: chain }, index) => {
    const layer = indexOf(chain);
    return {
      digest: `sha256:${key}`,
      ...(layer >= 0 && { layers: [{ layer }] }),
      ...(index === 0 && { 'shoal.configs': configs }),
    };
  });
  return { layers, records };
}

/** Converts the layers of an image to the layer list of a cache document, for an inline cache. */
export function layersOfImage(layers: readonly Descriptor[]): CacheLayer[] {
  return layers.map(({ digest: blob, mediaType, size }, index) => ({
    blob,
    parent: index - 1,
    annotations: { mediaType, size },
  }));
}

/**
 * Returns the instructions of a cache document; undefined if another builder wrote it, whose instructions cannot be matched.
 * INVALID_ARGUMENT if the document is damaged.
 */
export function instructionsIn({ layers, records }: CacheDocument): PortableInstruction[] | undefined {
  if (!Array.isArray(layers) || !Array.isArray(records)) throw damaged('layers or records are missing');
  const packed = (records as readonly CacheRecord[])[0]?.['shoal.configs'];
  if (packed === undefined) return undefined;
  const configs = unpacked(packed);
  return (records as readonly CacheRecord[]).map(({ digest, layers: results = [] }, index) => {
    const config = configs[index];
    if (typeof config !== 'string' || !isDigest(digest)) throw damaged(`record ${index} is incomplete`);
    return { key: hexOf(digest), config, layers: chainOf(layers, results[0]?.layer ?? -1) };
  });
}

function unpacked(packed: string): readonly unknown[] {
  try {
    const bytes = gunzipSync(Buffer.from(packed, 'base64'), { maxOutputLength: CONFIGS_BYTES_MAX });
    return JSON.parse(bytes.toString()) as readonly unknown[];
  } catch (error) {
    throw damaged('its image configs are unreadable', error);
  }
}

function chainOf(layers: readonly CacheLayer[], top: number): Descriptor[] {
  const chain: Descriptor[] = [];
  for (let at = top; at !== -1;) {
    const layer = layers[at];
    const { mediaType, size } = layer?.annotations ?? {};
    // A parent must precede its child in the list, which rules out cycles.
    if (!layer || !isDigest(layer.blob) || !mediaType || !Number.isSafeInteger(size) || layer.parent >= at)
      throw damaged(`layer ${at} is invalid`);
    chain.unshift({ digest: layer.blob, mediaType, size: size as number });
    at = layer.parent;
  }
  return chain;
}

function damaged(reason: string, cause?: unknown): ShoalError {
  return invalid(`the build cache is damaged: ${reason}`, { cause });
}
