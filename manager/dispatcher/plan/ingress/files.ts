import { memoize } from '#proto/base/memoize.ts';
import type { IngressFile } from '#proto/types/assignments.ts';
import {
  CERTIFICATE_PREFIX,
  DEFAULT_CERTIFICATE_KEY,
  routeFileKey,
  SERVED_FILES,
  servedTextOf,
} from '#proto/types/ingress/files.ts';
import { routesOf } from '#proto/types/ingress/labels.ts';
import { findNamedBy } from '#proto/types/ingress/references.ts';
import type { Service } from '#proto/types/objects.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { fullNamesOf } from '#proto/types/stacks.ts';
import { DEFAULT_HOST, servedPemOf } from '../../../orchestrator/certificates/served.ts';
import { hasRoutes } from '../../../store/row-tables.ts';
import type { StoreView } from '../../../store/view.ts';

/*
 * The certificates, and the secrets and configs of routes. Every ingress node gets all of them, and no other node gets any.
 */

/** A secret or config as the routes of a service name it. */
interface Reference {
  readonly kind: 'secret' | 'config';
  readonly name: string;
  readonly spec: ServiceSpec;
}

/** Returns the keys of all files; some of them twice, and some without a file. */
export function ingressFileKeys({ certificates, services }: StoreView): string[] {
  return [
    ...[...certificates.all()].map(({ id }) => certificateKey(id)),
    ...[...services.withRoutes.all()].flatMap(fileKeysOf),
  ];
}

export function certificateKey(host: string): string {
  return host === DEFAULT_HOST ? DEFAULT_CERTIFICATE_KEY : CERTIFICATE_PREFIX + host;
}

/** Returns the keys of the secrets and configs that the routes of a service name. */
export function fileKeysOf(service: Service | undefined): string[] {
  return service && hasRoutes(service) ? [...referencesOf(service.spec).keys()] : [];
}

/** Returns the keys of the files that a secret or config with this name can stand for. */
export function fileKeysFor(view: StoreView, kind: Reference['kind'], fullName: string): string[] {
  return [...view.services.withRoutes.all()]
    .flatMap(({ spec }) => [...referencesOf(spec)])
    .filter(([, each]) => each.kind === kind && fullNamesOf(each.name, each.spec.labels).includes(fullName))
    .map(([key]) => key);
}

/** Returns undefined if there is no such certificate, secret or config, or no route needs it. */
export function ingressFile(view: StoreView, key: string): IngressFile | undefined {
  const host = hostOf(key);
  const text = host === undefined ? referencedText(view, key) : servedPemOf(view.certificates.get(host));
  return text === undefined ? undefined : { key, text };
}

function hostOf(key: string): string | undefined {
  if (key === DEFAULT_CERTIFICATE_KEY) return DEFAULT_HOST;
  return key.startsWith(CERTIFICATE_PREFIX) ? key.slice(CERTIFICATE_PREFIX.length) : undefined;
}

function referencedText(view: StoreView, key: string): string | undefined {
  for (const service of view.services.withRoutes.all()) {
    const reference = referencesOf(service.spec).get(key);
    if (reference === undefined) continue;
    const found = findNamedBy(view[`${reference.kind}s`], reference.spec, reference.name);
    return found && servedTextOf(found.spec.data);
  }
  return undefined;
}

/** Secrets with certificates are not among these: the leader copies them into the table of certificates. */
const referencesOf = memoize(new WeakMap<ServiceSpec, ReadonlyMap<string, Reference>>(), (spec) => {
  const references = new Map<string, Reference>();
  const add = (kind: Reference['kind'], name: string | undefined): void => {
    if (name !== undefined) references.set(routeFileKey(kind, name, spec.labels), { kind, name, spec });
  };
  for (const route of routesOf(spec)) for (const [kind, key] of SERVED_FILES) add(kind, route[key]);
  return references;
});
