import { createHash } from 'node:crypto';

/** The digest of a blob: `algorithm:hex`. */
export type Digest = string;

const HEX_DIGITS: Readonly<Record<string, number>> = { sha256: 64, sha384: 96, sha512: 128 };

/** True for a complete digest with a known algorithm. Check this before a digest becomes part of a path. */
export function isDigest(text: string): boolean {
  const [algorithm = '', hex = '', ...rest] = text.split(':');
  return rest.length === 0 && HEX_DIGITS[algorithm] === hex.length && /^[0-9a-f]+$/.test(hex);
}

export function algorithmOf(digest: Digest): string {
  return digest.slice(0, digest.indexOf(':'));
}

export function hexOf(digest: Digest): string {
  return digest.slice(digest.indexOf(':') + 1);
}

export function sha256Of(bytes: Uint8Array | string): Digest {
  return `sha256:${createHash('sha256').update(bytes).digest('hex')}`;
}

/**
 * Returns the first 12 hex digits of an id or digest, as Docker prints ids. The id may lack the algorithm or be empty.
 */
export function shortId(id: string): string {
  return id.slice(id.indexOf(':') + 1).slice(0, 12);
}

/**
 * Returns the chain id of each layer, base first. A chain id identifies a layer together with all layers below it (OCI
 * image-spec, "Layer ChainID").
 */
export function chainIds(diffIds: readonly Digest[]): Digest[] {
  const chain: Digest[] = [];
  for (const diffId of diffIds) {
    const below = chain.at(-1);
    chain.push(below === undefined ? diffId : sha256Of(`${below} ${diffId}`));
  }
  return chain;
}

/** Digest of an empty tar archive: the layer of a build instruction that changed no file. */
export const EMPTY_DIFF_ID: Digest = sha256Of(new Uint8Array(1024));
