import { areOfOneProject } from '#proto/types/access/owners.ts';
import { routesOf } from '#proto/types/ingress/labels.ts';
import { findNamedBy } from '#proto/types/ingress/references.ts';
import type { HttpRoute } from '#proto/types/ingress/route.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import type { ByName } from '#proto/types/stacks.ts';
import type { StoreView } from '../../store/view.ts';

type Secrets = ByName<{ readonly spec: { readonly name: string } }>;

/** Whether a message about the first service may name the second. */
type MayName = (spec: ServiceSpec, other: ServiceSpec) => boolean;

interface Holder {
  readonly spec: ServiceSpec;
  readonly route: HttpRoute;
}

/** The routes of services by their hosts. Finds routes that cannot be served together. */
export class RouteBook {
  readonly #holders = new Map<string, Holder[]>();
  readonly #secrets: Secrets;
  readonly #mayName: MayName;

  constructor(secrets: Secrets, specs: Iterable<ServiceSpec> = [], mayName: MayName = () => true) {
    this.#mayName = mayName;
    this.#secrets = secrets;
    for (const spec of specs) this.record(spec);
  }

  record(spec: ServiceSpec): void {
    for (const route of routesOf(spec))
      for (const host of route.hosts) {
        this.#holders.getOrInsertComputed(host, () => []).push({ spec, route });
      }
  }

  /** Returns why one of a service's routes conflicts with another of its routes, or with a recorded one of another service. */
  conflictOf(spec: ServiceSpec): string | undefined {
    const own = new RouteBook(this.#secrets, [spec]);
    for (const route of routesOf(spec)) {
      const conflict =
        this.conflictOfRoute(spec, route) ?? own.#find({ spec, route }, (other) => other.route !== route);
      if (conflict !== undefined) return conflict;
    }
    return undefined;
  }

  /** Returns why a route conflicts with a recorded one of another service. */
  conflictOfRoute(spec: ServiceSpec, route: HttpRoute): string | undefined {
    return this.#find({ spec, route }, (other) => other.spec.name !== spec.name);
  }

  #find(wanted: Holder, counts: (other: Holder) => boolean): string | undefined {
    for (const host of wanted.route.hosts)
      for (const other of this.#holders.get(host) ?? []) {
        const conflict = counts(other) ? this.#conflict(host, wanted, other) : undefined;
        if (conflict === undefined) continue;
        return this.#mayName(wanted.spec, other.spec)
          ? conflict
          : `host ${host} is in use outside the project`;
      }
    return undefined;
  }

  #conflict(host: string, wanted: Holder, other: Holder): string | undefined {
    const { path, protocol } = wanted.route;
    if (path === other.route.path)
      return `${host}${path} is already routed to ${holderText(other)}: choose another host or path, or remove that route first`;
    if (protocol === 'tls' || other.route.protocol === 'tls')
      return `host ${host} is also routed to ${holderText(other)}, and a host whose TLS is passed through can have only one route: choose another host`;
    const [ours, theirs] = [this.#certificateOf(wanted), this.#certificateOf(other)];
    return ours === undefined || theirs === undefined || ours === theirs
      ? undefined
      : `host ${host} has one certificate, which ${holderText(other)} takes from ${theirs}, not from ${ours}: name the same in both routes, or in only one`;
  }

  /** Names the source of a route's certificates; undefined if the route accepts any. */
  #certificateOf({ spec, route: { certificateSecret, issuer } }: Holder): string | undefined {
    if (certificateSecret === undefined) return issuer && `issuer ${issuer}`;
    return `secret ${findNamedBy(this.#secrets, spec, certificateSecret)?.spec.name ?? certificateSecret}`;
  }
}

function holderText({ spec, route }: Holder): string {
  return `service ${spec.name}${route.name === '' ? '' : ` (route ${route.name})`}`;
}

/** Returns the specs of the services that have routes. */
export function routedSpecsOf({ services }: Pick<StoreView, 'services'>): ServiceSpec[] {
  return Array.from(services.withRoutes.all(), ({ spec }) => spec);
}

/** Returns the routes of all services except those with these names. */
export function routesOfOthers(view: StoreView, names: ReadonlySet<string>): RouteBook {
  return new RouteBook(
    view.secrets,
    routedSpecsOf(view).filter(({ name }) => !names.has(name)),
    (spec, other) => areOfOneProject(view, spec, other),
  );
}
