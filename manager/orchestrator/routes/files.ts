import type { SecretOrConfigId } from '#proto/types/ids.ts';
import { ROUTE_FILES } from '#proto/types/ingress/files.ts';
import { routesOf } from '#proto/types/ingress/labels.ts';
import { findNamedBy } from '#proto/types/ingress/references.ts';
import type { HttpRoute } from '#proto/types/ingress/route.ts';
import { ROUTE_SETTINGS, routeLabel } from '#proto/types/settings/http-table.ts';
import { swarmSettingsOf } from '#proto/types/settings/read.ts';
import { SWARM_SETTINGS } from '#proto/types/settings/table.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import type { StoreView } from '../../store/view.ts';
import { routedSpecsOf } from './book.ts';

/* The secrets and configs that labels of routes, and of the swarm's certificate authority, name. */

export interface RouteFile {
  readonly kind: 'secret' | 'config';
  /** As the user wrote it. */
  readonly name: string;
  readonly label: string;
}

const SWARM_FILES = [
  ['secret', 'acmeEabSecret'],
  ['secret', 'dnsSecret'],
  ['config', 'acmeRootConfig'],
] as const;

export function filesOfRoute(route: HttpRoute): RouteFile[] {
  return ROUTE_FILES.flatMap(([kind, key]) => {
    const name = route[key];
    return name === undefined ? [] : { kind, name, label: routeLabel(route.name, ROUTE_SETTINGS[key].label) };
  });
}

/** Returns the current versions of the secrets and configs that a service's routes name. */
export function routeFileIdsOf(view: StoreView, spec: ServiceSpec): SecretOrConfigId[] {
  return routesOf(spec)
    .flatMap(filesOfRoute)
    .flatMap(({ kind, name }) => findNamedBy(view[`${kind}s`], spec, name)?.id ?? []);
}

/** Returns the secrets and configs that ACME and DNS need, each with the label of the swarm that names it. */
export function acmeFilesOf(view: StoreView): Map<SecretOrConfigId, string> {
  const settings = swarmSettingsOf(view.cluster?.spec);
  const entries = SWARM_FILES.flatMap(([kind, key]) => {
    const id = findNamedBy(view[`${kind}s`], {}, settings[key])?.id;
    return id === undefined ? [] : [[id, SWARM_SETTINGS[key].label] as const];
  });
  return new Map(entries);
}

/** Returns the secrets and configs that must keep their names, because routes or ACME find them by these. */
export function idsNamedByLabels(view: StoreView): SecretOrConfigId[] {
  return [...routedSpecsOf(view).flatMap((spec) => routeFileIdsOf(view, spec)), ...acmeFilesOf(view).keys()];
}
