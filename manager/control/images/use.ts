import { codeOf, messageOf, ShoalError } from '#proto/base/errors.ts';
import { mayTake } from '#proto/http/access.ts';
import { registryOf } from '#proto/types/image-name.ts';
import type { Service } from '#proto/types/objects.ts';
import type { RegistryAuth, ServiceSpec, TaskSpec } from '#proto/types/specs.ts';
import { mountedImagesOf } from '#proto/types/volumes/mounted-images.ts';
import { inTime, type PinModules, type PinRequest, RESOLVE_MS_MAX } from '../image-pin.ts';

/* The images that a caller who is not an administrator may give to a service. */

export interface ImageChange {
  readonly before: Pick<Service, 'spec' | 'previousSpec'> | undefined;
  /** With the credentials that the service will have. */
  readonly spec: ServiceSpec;
  /** The credentials that the request has brought. */
  readonly givenAuth: RegistryAuth | undefined;
}

/**
 * Throws FORBIDDEN if the spec runs or mounts an image that the caller may not use. The images that the service has, or had
 * before its last update, stay allowed. Call it before the images are pinned, which tells what the nodes have.
 */
export async function checkImages(
  { before, spec, givenAuth }: ImageChange,
  { images, clock }: Pick<PinModules, 'images' | 'clock'>,
  signal: AbortSignal | undefined,
  { caller, via }: PinRequest = {},
): Promise<void> {
  if (caller === undefined || caller.rights.isAdministrator) return;
  const known = [before?.spec, before?.previousSpec].flatMap((each) => (each ? imagesOf(each.task) : []));
  const { image: main, registryAuth } = spec.task.container;
  const isOwn = (project: string): boolean => mayTake(caller, 'deploy', project);
  for (const image of new Set(imagesOf(spec.task)).difference(new Set(known))) {
    const auth =
      image === main ? registryAuth : registryOf(image) === registryOf(main) ? givenAuth : undefined;
    const check = async (stop: AbortSignal): Promise<void> =>
      await images.checkUse?.(image, { isOwn, auth, signal: stop, via });
    await inTime(check, RESOLVE_MS_MAX, { clock, signal }).catch((error: unknown) => {
      signal?.throwIfAborted();
      if (codeOf(error) === 'FORBIDDEN') throw error;
      throw new ShoalError(
        'FORBIDDEN',
        `image ${image} may not be used until its registry gives it: ${messageOf(error)}`,
      );
    });
  }
}

function imagesOf({ container: { image, mounts = [] }, pinned }: TaskSpec): string[] {
  return [image, ...(pinned ? [pinned.image] : []), ...mountedImagesOf(mounts)];
}
