import type { Digest } from '#proto/image/digest.ts';
import type { PortableStep } from '../../core/build/cache/cache-document.ts';
import type { StepResults } from '../../core/build/step-results.ts';
import type { ImageStore } from '../../core/image/image-store.ts';
import type { StoredImage } from '../../core/image/image-table.ts';
import { type Descriptor, ociLayerOf } from '../../core/image/oci.ts';

type Results = Pick<StepResults, 'images'>;

/** `max`: all steps of a build. `min`: those whose layers are in one of its images. */
export type CacheMode = 'min' | 'max';

/** Returns the steps of a build that a cache of this mode contains. */
export function stepsFor(
  { images }: Results,
  mode: CacheMode,
  results: readonly StoredImage[],
): [key: string, image: StoredImage][] {
  const layers = new Set(results.flatMap(({ chain }) => chain));
  return [...images].filter(([, { chain }]) => mode === 'max' || chain.every((id) => layers.has(id)));
}

/** Returns the layers that steps have made, without those of base images, which builds pull anyway. */
export function ownLayers(steps: readonly (readonly [string, StoredImage])[]): Descriptor[] {
  const layers = new Map<Digest, Descriptor>();
  for (const [, { config, content }] of steps) {
    // The history of a step's result has one entry for each layer that a step has made.
    const own = content.layers.slice(content.layers.length - (config.history?.length ?? 0));
    for (const layer of own) layers.set(layer.digest, ociLayerOf(layer));
  }
  return [...layers.values()];
}

/** Converts steps to the form that other machines can use. `written` maps layer digests to the exported layers. */
export async function portable(
  steps: readonly (readonly [string, StoredImage])[],
  { blobs }: Pick<ImageStore, 'blobs'>,
  written: ReadonlyMap<Digest, Descriptor> = new Map(),
): Promise<PortableStep[]> {
  return await Promise.all(
    steps.map(async ([key, { id, content }]) => ({
      key,
      config: (await blobs.read(id)).toString(),
      layers: content.layers.map((layer) => written.get(layer.digest) ?? ociLayerOf(layer)),
    })),
  );
}
