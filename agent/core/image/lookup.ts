import { codeOf, ShoalError } from '#proto/base/errors.ts';
import type { Digest } from '#proto/image/digest.ts';
import { configPlatform } from '#proto/image/platform.ts';
import {
  familiarName,
  fullName,
  parseReference,
  type Reference,
  tryParseReference,
  withDefaultTag,
  withoutTagIfDigest,
} from '#proto/image/reference.ts';
import type { LocalTag } from '../engine.ts';
import type { ImageName, ImageTable, StoredImage } from './image-table.ts';

const WHOLE_ID = /^(sha256:)?[0-9a-f]{64}$/;
const PART_OF_ID = /^(sha256:)?[0-9a-f]{1,64}$/;

/**
 * Finds the image that a user means: first by complete id, then by name, then by id prefix, as Docker does. NOT_FOUND
 * `No such image: …`; INVALID_ARGUMENT if the text is neither a reference nor an id.
 */
export function findImage(table: ImageTable, nameOrId: string): StoredImage {
  if (WHOLE_ID.test(nameOrId)) {
    const image = table.get(withAlgorithm(nameOrId));
    if (image && !image.removed) return image;
    throw noSuch(nameOrId);
  }
  const isPart = PART_OF_ID.test(nameOrId);
  const reference = isPart && nameOrId.startsWith('sha256:') ? undefined : parseReference(nameOrId);
  const found =
    (reference && findByReference(table, reference)) ?? (isPart ? byPartOfId(table, nameOrId) : undefined);
  if (found) return found;
  throw noSuch(reference === undefined ? nameOrId : familiarName(withDefaultTag(reference)));
}

/** True if the text is the image's id or a prefix of it, not a name. */
export function isIdOf(image: StoredImage, nameOrId: string): boolean {
  return PART_OF_ID.test(nameOrId) && image.id.startsWith(withAlgorithm(nameOrId));
}

/** Returns the table entry for a name as the user wrote it; undefined for ids and unknown names. */
export function findName(table: ImageTable, name: string): ImageName | undefined {
  const reference = tryParseReference(name);
  return reference && table.name(fullName(withoutTagIfDigest(withDefaultTag(reference))));
}

/**
 * True if the tag was pulled from a registry or pushed to one. Such an image also has a name with its digest in the
 * same repository.
 */
export function cameFromRegistry(table: ImageTable, { name, target }: ImageName): boolean {
  const { domain, path, digest } = parseReference(name);
  return digest === undefined && table.name(fullName({ domain, path, digest: target.digest })) !== undefined;
}

/** Resolves a name or id in this store; undefined if it is unknown. INVALID_ARGUMENT as in `findImage`. */
export function localTag(table: ImageTable, nameOrId: string): LocalTag | undefined {
  const image = maybeFindImage(table, nameOrId);
  if (!image) return undefined;
  const named = findName(table, nameOrId);
  // An index that was built or copied here has no name with its digest.
  const wanted = tryParseReference(nameOrId)?.digest;
  const entry = named ?? (wanted === undefined ? undefined : byTarget(table, wanted));
  const { digest, mediaType, size } = entry?.target ?? image.manifest;
  const found = { digest, mediaType, size, platforms: entry?.platforms ?? [configPlatform(image.config)] };
  if (named === undefined || named.name.includes('@')) return found;
  const { taggedAtMs, copiedFrom } = named;
  const mayHaveMoved = cameFromRegistry(table, named);
  return { ...found, taggedAtMs, ...(mayHaveMoved && { mayHaveMoved }), ...(copiedFrom && { copiedFrom }) };
}

/** Like `findImage`, but returns undefined if the store does not have the image. */
export function maybeFindImage(table: ImageTable, nameOrId: string): StoredImage | undefined {
  try {
    return findImage(table, nameOrId);
  } catch (error) {
    if (codeOf(error) === 'NOT_FOUND') return undefined;
    throw error;
  }
}

/**
 * Finds an image by reference. A reference with a digest matches any image with this digest, even under another
 * repository name.
 */
function findByReference(table: ImageTable, reference: Reference): StoredImage | undefined {
  const wanted = withoutTagIfDigest(withDefaultTag(reference));
  const named = table.name(fullName(wanted));
  if (named) return table.get(named.image);
  return wanted.digest === undefined ? undefined : byManifest(table, wanted.digest);
}

function byTarget(table: ImageTable, digest: Digest): ImageName | undefined {
  return [...table.names(), ...table.kept()].find(({ target }) => target.digest === digest);
}

function byManifest(table: ImageTable, digest: Digest): StoredImage | undefined {
  const names = [...table.names(), ...table.kept()];
  const named = names.find(({ target, manifest }) => target.digest === digest || manifest === digest);
  const image = named
    ? table.get(named.image)
    : table.images().find(({ manifest }) => manifest.digest === digest);
  return image?.removed ? undefined : image;
}

function byPartOfId(table: ImageTable, part: string): StoredImage | undefined {
  const matches = table.images().filter(({ id, removed }) => !removed && id.startsWith(withAlgorithm(part)));
  if (matches.length > 1)
    throw new ShoalError('NOT_FOUND', `No such image: ${part}: ambiguous, ${matches.length} images match`);
  return matches[0];
}

function withAlgorithm(id: string): Digest {
  return id.startsWith('sha256:') ? id : `sha256:${id}`;
}

function noSuch(name: string): ShoalError {
  return new ShoalError('NOT_FOUND', `No such image: ${name}`);
}
