import type { Digest } from '#proto/image/digest.ts';
import { choosePlatform, HOST_PLATFORM } from '#proto/image/platform.ts';
import { tryParseReference } from '#proto/image/reference.ts';
import { imagePrefixOf, nameBelow } from '#proto/types/access/image-names.ts';
import type { LocalTag, RegistryAuth } from '../../engine.ts';
import {
  type Descriptor,
  type ImageConfig,
  isIndexType,
  parseImageConfig,
  parseIndex,
  parseManifest,
} from '../oci.ts';
import { bestTag, type KnownTag } from './tag-choice.ts';

/* Tells which image a build would start from, without fetching its layers. */

export interface BaseOpts {
  /** Undefined for the build of an administrator. */
  readonly project: string | undefined;
  readonly pull: boolean;
  readonly auth: RegistryAuth | undefined;
  readonly signal: AbortSignal;
}

interface Tags {
  resolveLocal(reference: string): LocalTag | undefined;
  builtTags(reference: string, signal: AbortSignal): Promise<KnownTag[]>;
}

/** Returns the name that FROM means in a project's build: `shoal.internal/PROJECT/NAME` if this node or a manager has that tag. */
export async function nameInProject(
  images: Tags,
  written: string,
  { project, signal }: { readonly project: string; readonly signal: AbortSignal },
): Promise<string> {
  const own = nameBelow(imagePrefixOf(project), written);
  // A digest would match a stored image under any name.
  const [tag = ''] = own.split('@');
  if (own === written || tryParseReference(tag) === undefined) return written;
  return images.resolveLocal(tag) || (await images.builtTags(tag, signal)).length > 0 ? own : written;
}

/** Whether this node's tag is a copy of a manager's, which has moved since. A base must not depend on the node that builds. */
export async function isOutdatedCopy(images: Tags, name: string, signal: AbortSignal): Promise<boolean> {
  const own = images.resolveLocal(name);
  if (own?.copiedFrom === undefined) return false;
  const original = bestTag(await images.builtTags(name, signal));
  return original !== undefined && original.digest !== own.digest;
}

/** Returns the config of an image. Of an index it takes this node's platform, or else the first image. */
export async function readConfig(
  target: Descriptor,
  read: (digest: Digest, isManifest: boolean) => Promise<Uint8Array>,
): Promise<ImageConfig> {
  const manifests = isIndexType(target.mediaType)
    ? parseIndex(await read(target.digest, true)).manifests
    : [];
  const { digest } = choosePlatform(manifests, HOST_PLATFORM) ?? manifests[0] ?? target;
  const { config } = parseManifest(await read(digest, true));
  return parseImageConfig(await read(config.digest, false));
}

/** Whether an image has ONBUILD triggers, which may read any file or image. */
export function hasTriggers({ config }: ImageConfig): boolean {
  return (config?.OnBuild?.length ?? 0) > 0;
}
