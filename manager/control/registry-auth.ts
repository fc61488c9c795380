import type { RegistryAuth, ServiceSpec } from '#proto/types/specs.ts';
import { registryOf } from '../orchestrator/images/image-name.ts';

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

/** Returns the credentials of a stored spec, unless the next image is from another registry, which must not get them. */
export function keptAuth(stored: ServiceSpec | undefined, next: ServiceSpec): RegistryAuth | undefined {
  const was = stored?.task.container;
  return was && registryOf(was.image) === registryOf(next.task.container.image)
    ? was.registryAuth
    : undefined;
}
