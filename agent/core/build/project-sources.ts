import { ShoalError } from '#proto/base/errors.ts';
import { isDigest } from '#proto/image/digest.ts';
import { parseReference, withDefaultTag, withoutTagIfDigest } from '#proto/image/reference.ts';
import { projectOfImage } from '#proto/types/access/image-names.ts';
import { nameInProject } from '../image/cluster/build-bases.ts';
import { notInRegistry } from '../image/cluster/project-images.ts';
import type { StoredImage } from '../image/image-table.ts';
import type { Images } from '../image/images.ts';
import { imageForPlatform, type PlatformImageOpts, registryImage } from './platform-images.ts';

/* What the build of a project may read: its own images, shared ones, and those that a registry gives to its client. */

/**
 * Returns the image that FROM or `--from` names. As in other builds a built image comes first, here one of the project:
 * `base` means `shoal.internal/PROJECT/base` if this node or a manager has that tag.
 */
export async function projectImage(
  images: Images,
  project: string,
  written: string,
  opts: PlatformImageOpts,
): Promise<StoredImage> {
  const { signal, progress } = opts;
  const name = await nameInProject(images, written, { project, signal });
  const reference = withoutTagIfDigest(withDefaultTag(parseReference(name)));
  if (projectOfImage(reference) === undefined && !isDigest(name))
    return await registryImage(images, name, reference, { ...opts, isForProject: true }).catch(
      (error: unknown) => {
        signal.throwIfAborted();
        throw notInRegistry(name, error);
      },
    );
  await images.checkUse(name, { isOwn: (each) => each === project, signal });
  await images.renewCopy(name, { progress, signal });
  await images.ensure(name, undefined, signal, progress);
  return await imageForPlatform(images, name, { ...opts, pull: false });
}

/** The daemon would fetch the address from the node's own network, where services trust the node. */
export function addressRefusal(project: string): ShoalError {
  return new ShoalError(
    'FORBIDDEN',
    `ADD of a URL or a Git repository is not allowed in project ${project}: fetch it in a RUN step. Only an administrator can do this`,
  );
}
