import { ACCESS_PORT_ID, hostNamesFrom } from '#proto/types/access/login.ts';
import { routesOf } from '#proto/types/ingress/labels.ts';
import { findNamedBy } from '#proto/types/ingress/references.ts';
import type { HttpRoute } from '#proto/types/ingress/route.ts';
import type { SecretOrConfig } from '#proto/types/objects.ts';
import { swarmSettingsOf } from '#proto/types/settings/read.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import type { StoreView } from '../../store/view.ts';
import { DEFAULT_HOST } from './served.ts';

/** Where the routes of a host ask its certificate to come from. */
export type Wanted = ({ readonly source: 'acme' | 'cluster' } | WantedFromSecret) & {
  /** No label has chosen the source, so a wildcard may serve the host. */
  readonly isDefault?: true;
};

export interface WantedFromSecret {
  readonly source: 'secret';
  /** Changes with every new version of the secrets. */
  readonly origin: string;
  /** The secret with the chain, then that with the key, if any. A name stands for a secret that does not exist. */
  readonly secrets: readonly (SecretOrConfig | string)[];
}

/** No public authority issues for these (RFC 6761, 6762 and 8375; ICANN has reserved `internal`). */
const PRIVATE_NAME = /(^|\.)(localhost|internal|local|home\.arpa|invalid)$|^[^.]+$/;
/** Nor for these, but they are the usual names for trying an ACME authority of one's own. */
const TEST_NAME = /\.(test|example)$/;

const newCache = (): { hosts?: ReadonlyMap<string, Wanted> } => ({});

/** Returns the certificates that the routes need, by host. It is computed once for a view. */
export function wantedCertificates(view: StoreView): ReadonlyMap<string, Wanted> {
  const cache = view.cached(newCache);
  cache.hosts ??= wantedByAll(view);
  return cache.hosts;
}

/** Returns the hosts of a service's routes that need a certificate. A host can occur several times. */
export function wantedBy(view: StoreView, spec: ServiceSpec): [string, Wanted][] {
  return routesOf(spec)
    .filter(({ protocol, https }) => protocol !== 'tls' && https !== 'off')
    .flatMap((route) =>
      route.hosts.map((host): [string, Wanted] => [host, wantedFor(view, spec, route, host)]),
    );
}

export function isWildcard(host: string): boolean {
  return host.startsWith('*.');
}

/** If the routes of one host disagree, a secret wins, and then the source that a label has chosen. */
function wantedByAll(view: StoreView): Map<string, Wanted> {
  const services = [...view.services.withRoutes.all()];
  const ofPort = wantedByPort(view);
  const hosts = new Map<string, Wanted>(
    services.length + ofPort.length > 0 ? [[DEFAULT_HOST, { source: 'cluster' }]] : [],
  );
  for (const [host, wanted] of services.flatMap(({ spec }) => wantedBy(view, spec))) {
    const known = hosts.get(host);
    const isChoice = known?.isDefault ? !wanted.isDefault : wanted.source !== defaultSourceOf(view, host);
    const wins = known?.source !== 'secret' && isChoice;
    if (known === undefined || wins) hosts.set(host, wanted);
  }
  // The administrator's choice for the port wins over those of routes.
  return new Map([...hosts, ...ofPort]);
}

/** Returns the host names of the port for users that need a public certificate. */
function wantedByPort({ accessPorts, secrets }: StoreView): [string, Wanted][] {
  const port = accessPorts.get(ACCESS_PORT_ID);
  if (port === undefined || port.source === 'authority') return [];
  const { source, secretName = '' } = port;
  const secret = secrets.byName(secretName);
  const wanted: Wanted =
    source === 'acme'
      ? { source }
      : { source, origin: secret?.id ?? secretName, secrets: [secret ?? secretName] };
  return hostNamesFrom(source, port).map((host) => [host, wanted]);
}

function wantedFor(view: StoreView, spec: ServiceSpec, route: HttpRoute, host: string): Wanted {
  if (route.certificateSecret === undefined)
    return route.issuer ? { source: route.issuer } : { source: defaultSourceOf(view, host), isDefault: true };
  const secrets = [route.certificateSecret, route.keySecret]
    .filter((name) => name !== undefined)
    .map((name) => findNamedBy(view.secrets, spec, name) ?? name);
  const origin = secrets.map((secret) => (typeof secret === 'string' ? secret : secret.id)).join(' ');
  return { source: 'secret', origin, secrets };
}

function defaultSourceOf({ cluster }: StoreView, host: string): 'acme' | 'cluster' {
  const hasDirectory = swarmSettingsOf(cluster?.spec).acmeDirectory !== undefined;
  return PRIVATE_NAME.test(host) || (TEST_NAME.test(host) && !hasDirectory) ? 'cluster' : 'acme';
}
