import { invalid } from '#proto/base/errors.ts';
import type { Deployment } from '#proto/types/deployment.ts';
import { routesOf } from '#proto/types/ingress/labels.ts';
import { findNamedBy } from '#proto/types/ingress/references.ts';
import type { HttpRoute } from '#proto/types/ingress/route.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { networkIdsOf, type ServiceSpec } from '#proto/types/specs.ts';
import { RouteBook, routedSpecsOf } from '../../orchestrator/routes/book.ts';
import { leavingServices, stackOf } from '../../orchestrator/stacks.ts';
import type { StoreView } from '../../store/view.ts';
import { filesAfter, type RouteChange, versionsOfDeployment } from './change.ts';
import { RouteFiles } from './files.ts';
import { authProblemOf } from './forward-auth.ts';
import { networkProblemOf } from './networks.ts';
import { heldIngressPort, portConflictText } from './ports.ts';

/*
 * Checks a request against the routes of the cluster. Only faults that the request adds count, so that an older one blocks
 * no other change. The caller holds the control's mutex from the check until the write.
 */

/** Each host of each route counts. Every ingress node has all of them with their certificates, and reads them at a reload. */
export const ROUTED_HOSTS_MAX = 5_000;

export interface RouteProblem {
  /** The full name. */
  readonly service: string;
  /** The key in a Compose file. */
  readonly key: 'labels' | 'ports';
  readonly message: string;
}

interface Check extends RouteChange {
  readonly view: StoreView;
  readonly written: readonly ServiceSpec[];
  /** The services that the request writes or removes. */
  readonly names: ReadonlySet<string>;
  /** The other services with routes. */
  readonly staying: readonly ServiceSpec[];
  /** The specs that unfinished deployments may still write, going forward or back. The leader writes them without the mutex. */
  readonly pending: readonly ServiceSpec[];
}

/** Throws INVALID_ARGUMENT with the first of `routeProblems`. */
export function checkRoutes(view: StoreView, change: RouteChange): void {
  const [problem] = routeProblems(view, change);
  if (problem !== undefined) throw invalid(`service ${problem.service}: ${problem.message}`);
}

/** Returns why routes could not be served after a change. Takes time in proportion to the number of services and routes. */
export function routeProblems(view: StoreView, change: RouteChange): RouteProblem[] {
  const { written = [], removed = [] } = change;
  const names = new Set([...written.map(({ name }) => name), ...removed]);
  const pending = [...view.deployments.unfinished.all()]
    .filter(({ stack }) => stack !== change.stack)
    .flatMap(({ spec, status }) => [
      ...spec.services,
      ...status.changed.flatMap(({ before }) => before ?? []),
    ])
    .filter(({ name }) => !names.has(name));
  const staying = routedSpecsOf(view).filter(({ name }) => !names.has(name));
  const routed = [...written, ...staying, ...pending].find((spec) => routesOf(spec).length > 0);
  if (routed === undefined) return [];
  const check = { ...change, view, written, names, staying, pending };
  return [conflicts, networkProblems, fileProblems, authProblems, sizeProblems]
    .flatMap((find) => find(check))
    .concat(portProblems(check, routed));
}

/** Returns the `routeProblems` of a deployment. `view` has its networks, secrets and configs, and the present services. */
export function stackRouteProblems(
  view: StoreView,
  deployment: Pick<Deployment, 'stack' | 'spec'>,
  nowMs: number,
): RouteProblem[] {
  const { stack, spec } = deployment;
  const removed = leavingServices(view, deployment).map((service) => service.spec.name);
  return routeProblems(view, {
    stack,
    nowMs,
    written: spec.services,
    removed,
    versions: versionsOfDeployment(view, spec),
  });
}

function storedSpec({ view }: Check, { name }: ServiceSpec): ServiceSpec | undefined {
  return view.services.byName(name)?.spec;
}

function changesRoutes(check: Check, spec: ServiceSpec): boolean {
  return !sameValue(routesOf(storedSpec(check, spec)), routesOf(spec));
}

function problemAt(spec: ServiceSpec, message: string | undefined): RouteProblem[] {
  return message === undefined ? [] : [{ service: spec.name, key: 'labels', message }];
}

function ofEachRoute(
  specs: readonly ServiceSpec[],
  problemOf: (spec: ServiceSpec, route: HttpRoute) => string | undefined,
): RouteProblem[] {
  return specs.flatMap((spec) => routesOf(spec).flatMap((route) => problemAt(spec, problemOf(spec, route))));
}

function conflicts(check: Check): RouteProblem[] {
  const { view, written, staying, pending } = check;
  const changed = new Set(written.filter((spec) => changesRoutes(check, spec)));
  if (changed.size === 0) return [];
  const others = [...staying, ...pending, ...written.filter((spec) => !changed.has(spec))];
  const book = new RouteBook(filesAfter(view, check, 'secret'), others);
  return [...changed].flatMap((spec) => {
    book.record(spec);
    return problemAt(spec, book.conflictOf(spec));
  });
}

function networkProblems(check: Check): RouteProblem[] {
  const changed = check.written.filter((spec) => {
    const before = storedSpec(check, spec) ?? spec;
    return changesRoutes(check, spec) || !sameValue(networkIdsOf(before.task), networkIdsOf(spec.task));
  });
  return ofEachRoute(changed, (spec, route) => networkProblemOf(check.view, spec, route));
}

function fileProblems(check: Check): RouteProblem[] {
  const { view, written, staying, versions } = check;
  const files = new RouteFiles(view, check);
  const specs = versions?.secret?.length || versions?.config?.length ? [...written, ...staying] : written;
  return ofEachRoute(specs, (spec, route) => files.newProblemOf(spec, route));
}

function authProblems(check: Check): RouteProblem[] {
  const { view, written, staying, names, stack } = check;
  const next = new Map(written.map((spec) => [spec.name, { spec }]));
  const after = { byName: (name: string) => (names.has(name) ? next.get(name) : view.services.byName(name)) };
  return ofEachRoute([...written, ...staying], (spec, route) => {
    const problem = authProblemOf(after, spec, route);
    if (problem === undefined || (stack === undefined && mayBeHalfDeployed(view, spec, route)))
      return undefined;
    const isNew = !routesOf(storedSpec(check, spec)).some((old) =>
      sameValue(old.forwardAuth, route.forwardAuth),
    );
    return isNew || authProblemOf(view.services, spec, route) === undefined ? problem : undefined;
  });
}

/** `docker stack deploy` and `docker stack rm` write the services of a stack one by one, in any order. */
function mayBeHalfDeployed({ services }: StoreView, spec: ServiceSpec, { forwardAuth }: HttpRoute): boolean {
  const stack = stackOf({ spec });
  const auth = findNamedBy(services, spec, forwardAuth?.service);
  return stack !== undefined && (auth === undefined || stackOf(auth) === stack);
}

function sizeProblems(check: Check): RouteProblem[] {
  const hostsOf = (specs: readonly (ServiceSpec | undefined)[]): number =>
    specs.flatMap((spec) => routesOf(spec)).reduce((sum, { hosts }) => sum + hosts.length, 0);
  const grown = check.written.find((spec) => hostsOf([spec]) > hostsOf([storedSpec(check, spec)]));
  const total = grown === undefined ? 0 : hostsOf([...check.written, ...check.staying]);
  if (grown === undefined || total <= ROUTED_HOSTS_MAX) return [];
  return problemAt(
    grown,
    `the routes of the swarm would have ${total} hosts, and can have ${ROUTED_HOSTS_MAX}: remove some, or use wildcards`,
  );
}

/** `routed` is any service that has routes after the change. */
function portProblems(check: Check, routed: ServiceSpec): RouteProblem[] {
  const { view, written, pending, names } = check;
  const swarm = view.cluster?.spec;
  const gains = written.find(
    (spec) => routesOf(spec).length > 0 && routesOf(storedSpec(check, spec)).length === 0,
  );
  const ofWritten = written.flatMap((spec): RouteProblem[] => {
    const [holder, before] = [heldIngressPort(swarm, { spec }), storedSpec(check, spec)];
    const isNew = gains !== undefined || before === undefined || !heldIngressPort(swarm, { spec: before });
    return holder && isNew
      ? [{ service: spec.name, key: 'ports', message: portConflictText(holder, gains ?? routed) }]
      : [];
  });
  if (gains === undefined) return ofWritten;
  const others = [...view.services.all()].filter(
    ({ spec, pendingDelete }) => !pendingDelete && !names.has(spec.name),
  );
  const [holder] = [...others, ...pending.map((spec) => ({ spec }))].flatMap(
    (each) => heldIngressPort(swarm, each) ?? [],
  );
  return [...ofWritten, ...problemAt(gains, holder && portConflictText(holder, gains))];
}
