import { withoutRegistryAuth } from '#proto/types/specs.ts';
import type { Tables } from './tables.ts';

/** Removes the registry credentials from all specs in a private copy of the tables. */
export function dropRegistryCredentials(tables: Tables): void {
  for (const service of [...tables.all('service')]) {
    const { spec, previousSpec } = service;
    const previous = previousSpec && { previousSpec: withoutRegistryAuth(previousSpec) };
    tables.put('service', { ...service, spec: withoutRegistryAuth(spec), ...previous });
  }
  for (const revision of [...tables.all('revision')]) tables.put('revision', withoutRegistryAuth(revision));
  for (const deployment of [...tables.all('deployment')]) {
    const { spec, status } = deployment;
    const changed = status.changed.map((each) => ({
      ...each,
      ...(each.before && { before: withoutRegistryAuth(each.before) }),
    }));
    const services = spec.services.map(withoutRegistryAuth);
    tables.put('deployment', { ...deployment, spec: { ...spec, services }, status: { ...status, changed } });
  }
}
