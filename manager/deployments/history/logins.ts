import type { RegistryAuth, ServiceSpec } from '#proto/types/specs.ts';
import { withAuth, withLoginOf } from '../../control/registry-auth.ts';
import { servicesOfStack } from '../../orchestrator/stacks.ts';
import { changesTasks } from '../../orchestrator/wanted-spec.ts';
import type { StoreView } from '../../store/view.ts';

/* The login in an earlier spec may have expired, as those of CI jobs do. Pure. */

/**
 * Returns the specs of a rollback with the newest logins: the client's, by the name of the service; else the one that the
 * service, or another of the stack, now has for the same repository; else the earlier one.
 */
export function withNewestLogins(
  view: StoreView,
  stack: string,
  specs: readonly ServiceSpec[],
  given: ReadonlyMap<string, RegistryAuth> = new Map(),
): ServiceSpec[] {
  const present = servicesOfStack(view, stack).map(({ spec }) => spec);
  return specs.map((spec) => {
    const auth = given.get(spec.name);
    if (auth !== undefined) return withAuth(spec, auth);
    const own = present.filter(({ name }) => name === spec.name);
    return withLoginOf(spec, spec.task.container.registryAuth ? [...own, ...present] : own);
  });
}

/** Returns the images that nodes may have to pull with a login, by the name of the service. */
export function imagesWithLogins(view: StoreView, specs: readonly ServiceSpec[]): Record<string, string> {
  const pulled = specs.filter((spec) => {
    const service = view.services.byName(spec.name);
    return spec.task.container.registryAuth !== undefined && (!service || changesTasks(service, spec));
  });
  return Object.fromEntries(pulled.map(({ name, task }) => [name, task.container.image]));
}
