import type { Caller } from '#proto/types/access/caller.ts';
import { parseImageName, pinnedName, registryOf } from '#proto/types/image-name.ts';
import type { RegistryAuth, ServiceSpec } from '#proto/types/specs.ts';

/** The source of registry credentials for an update that contains none: the service's current or previous spec. */
export type AuthSource = 'spec' | 'previous-spec';

/** Sets the registry credentials with which nodes pull the image. */
export function withAuth(spec: ServiceSpec, auth: RegistryAuth | undefined): ServiceSpec {
  const { registryAuth: _, ...container } = spec.task.container;
  return {
    ...spec,
    task: { ...spec.task, container: auth === undefined ? container : { ...container, registryAuth: auth } },
  };
}

/**
 * Returns the credentials of a stored spec, unless the next image is from another registry, which must not get them. They
 * may be another person's, so a caller who is not an administrator keeps them only for the same repository.
 */
export function keptAuth(
  stored: ServiceSpec | undefined,
  next: ServiceSpec,
  caller: Caller | undefined,
): RegistryAuth | undefined {
  const was = stored?.task.container;
  const scopeOf = caller === undefined || caller.rights.isAdministrator ? registryOf : repositoryOf;
  return was && scopeOf(was.image) === scopeOf(next.task.container.image) ? was.registryAuth : undefined;
}

/** Returns one spelling for all images of a repository. */
function repositoryOf(image: string): string {
  return pinnedName({ name: parseImageName(image)?.name ?? image }, '');
}

/** Returns a spec with the first login that one of `newer` has for its repository. A login may be another person's, so it gets no wider use. */
export function withLoginOf(spec: ServiceSpec, newer: readonly ServiceSpec[]): ServiceSpec {
  const repository = repositoryOf(spec.task.container.image);
  const found = newer
    .map(({ task }) => task.container)
    .find(({ image, registryAuth }) => registryAuth !== undefined && repositoryOf(image) === repository);
  return found === undefined ? spec : withAuth(spec, found.registryAuth);
}
