import type { LabelMap } from '../specs.ts';
import { type ByName, findByNames, fullNamesOf } from '../stacks.ts';
import { routesOf } from './labels.ts';
import type { HttpRoute } from './route.ts';

/**
 * Returns the secret, config or service that a route of this service names. The current version of a secret or config has
 * the name, so a route gets a new one with its rotation, or when the deployment that brings it has succeeded.
 */
export function findNamedBy<T>(
  objects: ByName<T>,
  spec: { readonly labels?: LabelMap | undefined },
  name: string | undefined,
): T | undefined {
  return name === undefined ? undefined : findByNames(objects, fullNamesOf(name, spec.labels));
}

/** Returns the route whose tasks and port answer if this service is asked for forward authentication. */
export function authRouteOf(spec: { readonly labels?: LabelMap | undefined }): HttpRoute | undefined {
  return routesOf(spec).find(({ protocol, redirectTo }) => protocol !== 'tls' && redirectTo === undefined);
}
