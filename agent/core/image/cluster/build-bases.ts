import type { Digest } from '#proto/image/digest.ts';
import { choosePlatform, HOST_PLATFORM } from '#proto/image/platform.ts';
import { imagePrefixOf, nameBelow } from '#proto/types/access/image-names.ts';
import type { RegistryAuth } from '../../engine.ts';
import type { ImageTable } from '../image-table.ts';
import { findName } from '../lookup.ts';
import {
  type Descriptor,
  type ImageConfig,
  isIndexType,
  parseImageConfig,
  parseIndex,
  parseManifest,
} from '../oci.ts';

/* Tells which image a build would start from, without fetching its layers. */

export interface BaseOpts {
  /** Undefined for the build of an administrator. */
  readonly project: string | undefined;
  readonly pull: boolean;
  readonly auth: RegistryAuth | undefined;
  readonly signal: AbortSignal;
}

/** Returns the name that FROM means in a project's build: `shoal.internal/PROJECT/NAME` if this node has that tag. */
export function nameInProject(table: ImageTable, project: string, written: string): string {
  const own = nameBelow(imagePrefixOf(project), written);
  return findName(table, own) ? own : written;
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
