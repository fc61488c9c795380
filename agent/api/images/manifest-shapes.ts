import type { ImageStore } from '../../core/image/image-store.ts';
import type { StoredImage } from '../../core/image/image-table.ts';
import {
  describingName,
  isAvailable,
  isImageVariant,
  type Variant,
  variantsOf,
} from '../../core/image/variants.ts';

/** Annotation of an attestation in an index: the digest of the manifest that it describes. */
const ATTESTED = 'vnd.docker.reference.digest';

/** From API 1.48 an image has the field `Descriptor`. */
const DESCRIPTOR_MINOR_MIN = 48;

interface ManifestShape extends Readonly<Record<string, unknown>> {
  readonly Size: { readonly Content: number; readonly Total: number };
}

/**
 * Returns the fields that the parameter `manifests` adds to an image. `Size` then counts the blobs and the unpacked layers of
 * all variants, because clients show it as the disk usage above the rows of the variants.
 *
 * `Descriptor` is absent without that parameter: clients take it as the sign of a store whose image ids are manifest digests.
 */
export function manifestFields(
  store: ImageStore,
  image: StoredImage,
  minor: number,
  nameOrId?: string,
): object {
  const name = describingName(store, image, nameOrId);
  const manifests = variantsOf(image, name).map((variant) => manifestShape(store, variant));
  return {
    Size: manifests.reduce((sum, { Size }) => sum + Size.Total, 0),
    ...(minor >= DESCRIPTOR_MINOR_MIN && { Descriptor: name?.target ?? image.manifest }),
    Manifests: manifests,
  };
}

function manifestShape(store: ImageStore, variant: Variant): ManifestShape {
  const { manifest, platform, content } = variant;
  const blobs = content ? [manifest, content.config, ...content.layers] : [];
  const digests = [...new Set(blobs.map(({ digest }) => digest))];
  const bytes = digests.reduce((sum, digest) => sum + (store.blobs.size(digest) ?? 0), 0);
  const image = content && store.table.get(content.config.digest);
  const unpacked = image ? store.sizeOf(image) : 0;
  const common = {
    ID: manifest.digest,
    Descriptor: manifest,
    Available: isAvailable(store, variant),
    Size: { Content: bytes, Total: bytes + unpacked },
  };
  const attested = manifest.annotations?.[ATTESTED];
  if (attested !== undefined) return { ...common, Kind: 'attestation', AttestationData: { For: attested } };
  if (!isImageVariant(variant)) return { ...common, Kind: 'unknown' };
  const containers = image ? store.users.containersOf(image.id) : [];
  const data = { Platform: platform, Size: { Unpacked: unpacked }, Containers: containers };
  return { ...common, Kind: 'image', ImageData: data };
}
