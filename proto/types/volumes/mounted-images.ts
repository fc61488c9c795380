import { registryOf } from '../image-name.ts';
import { volumeSettingsOf } from '../settings/read.ts';
import type { ContainerSpec, Mount, RegistryAuth, TaskSpec } from '../specs.ts';

/** Returns the images from which a node takes the files of these mounts. */
export function mountedImagesOf(mounts: readonly Mount[] = []): string[] {
  return mounts.flatMap(({ type, source, volume }) => {
    if (type === 'image') return source ?? [];
    const { filesImage, dataImage } = volumeSettingsOf(volume);
    return [filesImage ?? [], dataImage ?? []].flat();
  });
}

/** Returns the login for an image that a container mounts. Its own login goes to no other registry. */
export function authForMounted(
  mounted: string,
  { image, registryAuth }: Pick<ContainerSpec, 'image' | 'registryAuth'>,
): RegistryAuth | undefined {
  return registryOf(mounted) === registryOf(image) ? registryAuth : undefined;
}

/** Returns the mounts of a spec that get the files of a project. */
export function filesMountsOf({ container: { mounts = [] } }: TaskSpec): Mount[] {
  return mounts.filter(({ volume }) => volumeSettingsOf(volume).filesImage !== undefined);
}
