import { invalid, type ShoalError } from '#proto/base/errors.ts';

/** One image in the `manifest.json` of a `docker save` archive. */
export interface ManifestEntry {
  /** Path of the image config in the archive. */
  readonly config: string;
  /** Names as written in the archive; they may be invalid references. */
  readonly tags: readonly string[];
  /** Paths of the layers in the archive, base first. */
  readonly layers: readonly string[];
}

/**
 * Reads a `manifest.json`. Returns an empty list if the file is missing (`document` is undefined). INVALID_ARGUMENT if
 * it has another structure.
 */
export function parseArchiveManifest(document: unknown): ManifestEntry[] {
  if (document === undefined || document === null) return [];
  if (!Array.isArray(document)) throw invalidManifest('must be a list');
  return document.map(entryOf);
}

function entryOf(item: unknown, index: number): ManifestEntry {
  const { Config: config, RepoTags: tags, Layers: layers } = (item ?? {}) as Record<string, unknown>;
  if (typeof config !== 'string') throw invalidManifest(`entry ${index} has no Config`);
  return {
    config,
    tags: texts(tags, `RepoTags of entry ${index}`),
    layers: texts(layers, `Layers of entry ${index}`),
  };
}

function texts(list: unknown, what: string): string[] {
  if (list === undefined || list === null) return [];
  if (Array.isArray(list) && list.every((text) => typeof text === 'string')) return list;
  throw invalidManifest(`${what} must be a list of strings`);
}

function invalidManifest(what: string): ShoalError {
  return invalid(`manifest.json in the archive: ${what}`);
}
