import { type Digest, isDigest } from '#proto/image/digest.ts';
import { HOST_PLATFORM, type Platform, samePlatform } from '#proto/image/platform.ts';
import type { NamedImage } from '../../core/build/build-sources.ts';
import type { Images } from '../../core/image/images.ts';
import { manifestTypeOf } from '../../core/image/oci.ts';
import type { Vertex } from '../builds/vertex.ts';
import { ClientContent } from '../exporters/client-content.ts';
import type { ClientSession } from '../session/sessions.ts';

/** An image in a folder of the client: `--build-context NAME=oci-layout://FOLDER`. */
export interface OciLayout {
  /** Name by which the client serves the folder. */
  readonly store: string;
  readonly digest: Digest;
}

/** Parses `STORE@DIGEST`, possibly with a tag. Undefined if it has no valid digest. Pure. */
export function parseOciLayoutAddress(address: string): OciLayout | undefined {
  const [, store, digest = ''] = /^([^@:]+)(?::[^@]*)?@(.+)$/.exec(address) ?? [];
  return store !== undefined && isDigest(digest) ? { store, digest } : undefined;
}

interface LayoutOpts {
  readonly session: ClientSession;
  readonly platforms: readonly Platform[];
  readonly vertex: Vertex;
  readonly signal: AbortSignal;
}

/** Fetches the image for each platform from the client. The images are hidden: only builds can use them. */
export async function fetchLayout(
  { store, digest }: OciLayout,
  { session, platforms, vertex, signal }: LayoutOpts,
  images: Pick<Images, 'fetchForBuild'>,
): Promise<NamedImage> {
  const source = new ClientContent(session, `oci:${store}`, signal);
  const bytes = await source.document(digest);
  const target = { mediaType: manifestTypeOf(bytes, undefined), digest, size: bytes.length };
  const variants: Digest[] = [];
  for (const platform of platforms) {
    const opts = { source, platform, progress: vertex.transfer, signal };
    variants.push((await images.fetchForBuild(target, opts)).id);
  }
  const host = platforms.findIndex((platform) => samePlatform(platform, HOST_PLATFORM));
  return { image: variants[Math.max(0, host)] as Digest, variants };
}
