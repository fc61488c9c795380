import type { LabelMap } from '../specs.ts';
import { type ByName, findByNames, fullNamesOf } from '../stacks.ts';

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
