import { invalid } from '#proto/base/errors.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { SERVICE_SETTINGS } from '#proto/types/settings/table.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { type ByName, findByNames } from '#proto/types/stacks.ts';

interface Named {
  readonly spec: Pick<ServiceSpec, 'name' | 'labels'>;
}

/** Throws INVALID_ARGUMENT if a service with this new spec would wait for itself through other services. */
export function refuseCycle(services: ByName<Named>, spec: Named['spec']): void {
  const byName = (name: string): Named | undefined => (name === spec.name ? { spec } : services.byName(name));
  const path = pathTo(spec.name, { byName }, spec, new Set());
  if (path === undefined) return;
  const { label } = SERVICE_SETTINGS.dependsOn;
  throw invalid(
    `invalid label ${label}=${spec.labels?.[label]}: ${spec.name} would wait for itself (${[spec.name, ...path].join(', ')})`,
  );
}

/** Returns the chain of dependencies from `spec` to the service `name`, as names; undefined if there is no such chain. */
function pathTo(
  name: string,
  services: ByName<Named>,
  spec: Named['spec'],
  seen: Set<string>,
): string[] | undefined {
  for (const dependency of settingsOf(spec).dependsOn ?? []) {
    const next = findByNames(services, dependency.fullNames)?.spec;
    if (next === undefined || seen.has(next.name)) continue;
    if (next.name === name) return [name];
    seen.add(next.name);
    const path = pathTo(name, services, next, seen);
    if (path !== undefined) return [next.name, ...path];
  }
  return undefined;
}
