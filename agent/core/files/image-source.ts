import { configPlatform } from '#proto/image/platform.ts';
import type { ImageStore } from '../image/image-store.ts';
import type { ImageSource } from './rootfs.ts';

/** Returns the part of the image store that the container engine uses. */
export function imagesForContainers(store: ImageStore): ImageSource {
  return {
    resolve: (reference) => {
      const { id, config, manifest } = store.find(reference);
      const { mediaType, digest, size } = manifest;
      const platform = configPlatform(config);
      return { id, config: config.config ?? {}, platform, manifest: { mediaType, digest, size, platform } };
    },
    parent: (imageId) => store.table.get(imageId)?.parent,
    layers: (imageId) => store.layers(imageId),
    bytes: (imageId) => {
      const image = store.table.get(imageId);
      return image ? store.sizeOf(image) : 0;
    },
    unpacked: async (imageId) => {
      const image = store.table.get(imageId);
      if (image) await store.unpacked(image);
    },
    hold: (imageId, containerId) => store.hold(imageId, containerId),
    release: (imageId, containerId) => {
      store.release(imageId, containerId).catch((err: unknown) => {
        store.modules.log.warn('image of a removed container could not be released', { imageId, err });
      });
    },
  };
}
