import type { Clock } from '#proto/base/clock.ts';
import { ConditionKind, type ConditionReporter } from '#proto/base/conditions.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { certificateSubject, routeSubject } from '#proto/types/ingress/conditions.ts';
import type { IngressState, ServedRoute } from '#proto/types/ingress/state.ts';
import { bisect } from '../core/bisect.ts';
import type { IngressPlan } from './plan/ingress-plan.ts';
import type { RefusedCertificate } from './worker.ts';

/** The cause of a rejection may be outside the route, such as a lack of memory. */
const RETRY_MS = 60_000;

/** Returns why HAProxy rejects a state; undefined if it accepts it. */
type Check = (state: IngressState) => Promise<string | undefined>;
type Certificates = Pick<IngressPlan, 'certificates' | 'defaultCertificate'>;

interface RejectedRoute {
  readonly route: ServedRoute;
  readonly reason: string;
  /** Takes the route's place. Without it, a shorter path would get the requests, perhaps without authentication. */
  readonly substitute: ServedRoute | undefined;
}

/** The routes and certificates that HAProxy rejects. They are left out, so that all others are served. */
export class Rejections implements Disposable {
  readonly #clock: Clock;
  readonly #conditions: ConditionReporter;
  /** By `keyOf`. */
  #routes = new Map<string, RejectedRoute>();
  /** By host; undefined for the default certificate. */
  #certificates = new Map<string | undefined, RefusedCertificate>();
  #served: readonly ServedRoute[] = [];
  #reported: ReadonlySet<string> = new Set();
  #checkedAtMs = 0;

  constructor({ clock, conditions }: { readonly clock: Clock; readonly conditions: ConditionReporter }) {
    this.#clock = clock;
    this.#conditions = conditions;
  }

  /** Whether `check` may have another result than the last time. */
  areOutdated({ routes }: IngressState): boolean {
    if (this.#routes.size === 0) return false;
    if (this.#clock.monotonicMs() - this.#checkedAtMs > RETRY_MS) return true;
    return routes.filter((route) => this.#rejectionOf(route) !== undefined).length < this.#routes.size;
  }

  /** Returns the state without its rejected parts. A host keeps the certificate that it has in `running`. */
  accepted(state: IngressState, running: Certificates | undefined): IngressState {
    if (this.#routes.size + this.#certificates.size === 0) return state;
    const routes = state.routes.flatMap((route) => {
      const rejection = this.#rejectionOf(route);
      if (rejection === undefined) return route;
      const { substitute } = rejection;
      if (substitute === undefined) return [];
      return { ...substitute, tasks: substitute.route.inMaintenance ? [] : route.tasks };
    });
    const [pems, old] = [pemsOf(state), pemsOf(running)];
    for (const [host, { pem }] of this.#certificates)
      if (pems.get(host) === pem) pems.set(host, old.get(host) === pem ? undefined : old.get(host));
    return { ...withPems(state, pems), routes };
  }

  addCertificate(refused: RefusedCertificate): void {
    this.#certificates.set(refused.host, refused);
  }

  /**
   * Finds the rejected parts of a state. With `running`, what that serves already is left out at first, because it takes most of the time.
   * Throws if HAProxy rejects even a state without routes.
   */
  async check(state: IngressState, running: Certificates | undefined, check: Check): Promise<void> {
    const old = pemsOf(running);
    const fresh = [...pemsOf(state)].filter(([host, pem]) => host === undefined || pem !== old.get(host));
    this.#checkedAtMs = this.#clock.monotonicMs();
    const isServed = this.#servedTest();
    const routes = state.routes.filter((route) => running === undefined || !isServed(route));
    if ((await check({ ...withPems(state, new Map(fresh)), routes })) === undefined) {
      [this.#routes, this.#certificates] = [new Map(), new Map()];
      return;
    }
    const bare = {
      ...withPems(state, new Map([[undefined, old.get(undefined) ?? state.defaultCertificate]])),
      routes: [],
    };
    const error = await check(bare);
    if (error !== undefined)
      throw new ShoalError('FAILED_PRECONDITION', `haproxy rejects its configuration: ${error}`);
    this.#certificates = await refusedCertificates(fresh, (some) =>
      check(withPems(bare, new Map([...pemsOf(bare), ...some]))),
    );
    this.#routes = await this.#rejectedRoutes(state.routes, (some) => check({ ...bare, routes: some }));
  }

  /** Notes that the accepted parts of this state are served, and reports the others as conditions. */
  report(state: IngressState): void {
    this.#served = this.accepted(state, undefined).routes;
    for (const [host, { pem }] of this.#certificates)
      if (pem !== (host === undefined ? state.defaultCertificate : state.certificates.get(host)))
        this.#certificates.delete(host);
    const reasons = [
      ...[...this.#routes.values()].map(
        ({ route, reason }) => [routeSubject(route.serviceName, route.route), reason] as const,
      ),
      ...[...this.#certificates].map(
        ([host, { reason }]) => [certificateSubject(host ?? 'unknown hosts'), reason] as const,
      ),
    ];
    this.#setConditions(new Map(reasons));
  }

  [Symbol.dispose](): void {
    this.#setConditions(new Map());
  }

  #setConditions(reasons: ReadonlyMap<string, string>): void {
    const kind = ConditionKind.RouteRejected;
    for (const subject of this.#reported) if (!reasons.has(subject)) this.#conditions.clear(kind, subject);
    for (const [subject, reason] of reasons)
      this.#conditions.set(kind, `${subject}: haproxy rejects it: ${reason}`, subject);
    this.#reported = new Set(reasons.keys());
  }

  #servedTest(): (route: ServedRoute) => boolean {
    const served = new Map(this.#served.map((route) => [keyOf(route), route]));
    return (route) => haveSameOptions(route, served.get(keyOf(route)));
  }

  async #rejectedRoutes(
    routes: readonly ServedRoute[],
    check: (routes: readonly ServedRoute[]) => Promise<string | undefined>,
  ): Promise<Map<string, RejectedRoute>> {
    const served = new Map(this.#served.map((route) => [keyOf(route), route]));
    const isServed = this.#servedTest();
    const { accepted, refused } = await bisect(
      [routes.filter(isServed), routes.filter((route) => !isServed(route))],
      check,
    );
    const rejected = [...refused].map(([route, reason]) => {
      const previous = isServed(route) ? undefined : served.get(keyOf(route));
      const isKept = previous !== undefined && admissionOf(previous) === admissionOf(route);
      return { route, reason, substitute: isKept ? { ...previous, tasks: route.tasks } : closed(route) };
    });
    const substitutes = await bisect([rejected], (some) =>
      check([...accepted, ...some.map((each) => each.substitute)]),
    );
    return new Map(
      rejected.map((each) => [
        keyOf(each.route),
        substitutes.refused.has(each) ? { ...each, substitute: undefined } : each,
      ]),
    );
  }

  #rejectionOf(route: ServedRoute): RejectedRoute | undefined {
    const rejection = this.#routes.get(keyOf(route));
    return haveSameOptions(route, rejection?.route) ? rejection : undefined;
  }
}

/** Certificates do not depend on each other, so none that has passed is checked again. */
async function refusedCertificates(
  pems: readonly HostPem[],
  check: (pems: readonly HostPem[]) => Promise<string | undefined>,
): Promise<Map<string | undefined, RefusedCertificate>> {
  let passed = 0;
  const { refused } = await bisect([pems], async (some) => {
    const error = await check(some.slice(passed));
    if (error === undefined) passed = some.length;
    return error;
  });
  return new Map([...refused].map(([[host, pem = ''], reason]) => [host, { host, pem, reason }]));
}

function keyOf({ serviceId, route }: ServedRoute): string {
  return `${serviceId}/${route.name}`;
}

function haveSameOptions(a: ServedRoute, b: ServedRoute | undefined): boolean {
  return b !== undefined && JSON.stringify({ ...a, tasks: [] }) === JSON.stringify({ ...b, tasks: [] });
}

/** Returns what decides who gets in. An earlier form of a route that differs in it could admit clients that are now refused. */
function admissionOf({ route, users, authRoute, bypassKey }: ServedRoute): string {
  const { allow, basicAuthSecret, forwardAuth, inMaintenance } = route;
  return JSON.stringify([allow, basicAuthSecret, users, forwardAuth, authRoute, inMaintenance, bypassKey]);
}

/** Returns a route without options that refuses the same requests. */
function closed({ serviceId, serviceName, route }: ServedRoute): ServedRoute {
  const { name, hosts, path, protocol, https, timeoutMs } = route;
  const plain = {
    name,
    hosts,
    path,
    protocol,
    https,
    timeoutMs,
    holdMs: 0,
    stripsPath: false,
    compresses: false,
  };
  return { serviceId, serviceName, route: { ...plain, inMaintenance: true }, tasks: [] };
}

/** By host; undefined for the default certificate. */
type Pems = Map<string | undefined, string | undefined>;
type HostPem = readonly [host: string | undefined, pem: string | undefined];

function pemsOf(source: Certificates | undefined): Pems {
  return new Map([[undefined, source?.defaultCertificate], ...(source?.certificates ?? [])]);
}

function withPems({ settings, routes }: IngressState, pems: Pems): IngressState {
  const defaultCertificate = pems.get(undefined);
  const entries = [...pems].flatMap(([host, pem]) =>
    host === undefined || pem === undefined ? [] : [[host, pem] as const],
  );
  return {
    settings,
    routes,
    certificates: new Map(entries),
    ...(defaultCertificate !== undefined && { defaultCertificate }),
  };
}
