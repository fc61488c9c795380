import type { RouteHostView, RouteState, RouteTaskView, RouteView } from '#proto/api/ingress.ts';
import { conditionsOf } from '#proto/types/conditions.ts';
import { ingressProblemsOf } from '#proto/types/ingress/conditions.ts';
import { type InvalidRoute, invalidRoutesOf, routesOf } from '#proto/types/ingress/labels.ts';
import { isIngressNode } from '#proto/types/ingress/nodes.ts';
import type { HttpRoute } from '#proto/types/ingress/route.ts';
import { portOfTask, whyNoPort } from '#proto/types/ingress/task-target.ts';
import type { Node, Service, Task } from '#proto/types/objects.ts';
import { INGRESS_SETTINGS, splitRouteLabel } from '#proto/types/settings/http-table.ts';
import { isAskedToStop, isTerminal, TaskState } from '#proto/types/states.ts';
import { certificateStatus } from '../control/certificates/status.ts';
import { RouteFiles } from '../control/routes/files.ts';
import { authProblemOf } from '../control/routes/forward-auth.ts';
import { networkProblemOf } from '../control/routes/networks.ts';
import { routesOfTask } from '../dispatcher/plan/ingress/task-routes.ts';
import { balancedAs } from '../dispatcher/plan/rows.ts';
import { idleMsOf } from '../orchestrator/autoscale/settings.ts';
import { RouteBook, routedSpecsOf } from '../orchestrator/routes/book.ts';
import { taskNameOf } from '../orchestrator/slots.ts';
import { isCanary } from '../orchestrator/updates/canaries.ts';
import type { StoreView } from '../store/view.ts';
import { wholeOf } from '../store/view.ts';
import { addressOf } from './address.ts';
import { certificateView } from './certificates/view.ts';

/** Describes routes as one view of the store has them. */
export class RouteViews {
  readonly #view: StoreView;
  readonly #nowMs: number;
  readonly #nodes: IngressNodes;
  readonly #book: RouteBook;
  readonly #files: RouteFiles;

  constructor(view: StoreView, nowMs: number) {
    this.#view = view;
    this.#nowMs = nowMs;
    this.#nodes = new IngressNodes(view);
    this.#book = new RouteBook(view.secrets, routedSpecsOf(view));
    this.#files = new RouteFiles(view, { nowMs });
  }

  /** Returns the valid and invalid routes of a service, in order of name. */
  of(service: Service): RouteView[] {
    const routes = routesOf(service.spec);
    const tasks = routes.length === 0 ? [] : this.#view.tasks.lazyByService(service.id);
    const open = tasks.filter(({ state }) => !isTerminal(state)).map(({ task }) => task);
    return [
      ...routes.map((route) => this.#valid(service, route, route.redirectTo === undefined ? open : [])),
      ...invalidRoutesOf(service.spec).map((route) => this.#invalid(service, route)),
    ].sort((a, b) => (a.Name < b.Name ? -1 : 1));
  }

  #valid(service: Service, route: HttpRoute, tasks: readonly Task[]): RouteView {
    const { spec } = service;
    const view = this.#view;
    const Tasks = tasks
      .filter(({ status }) => status.state === TaskState.Running)
      .map((task) => taskView(view, service, route, task))
      .sort((a, b) => a.Name.localeCompare(b.Name, 'en', { numeric: true }));
    const { Nodes, Problems: ofNodes } = this.#nodes.stateOf(spec.name, route);
    const closing = this.#files.accessProblemOf(spec, route) ?? authProblemOf(view.services, spec, route);
    const isServed = route.redirectTo !== undefined || Tasks.some(({ Active }) => Active);
    const noPort = portProblemOf(view, route, tasks);
    const others = [this.#book.conflictOfRoute(spec, route), networkProblemOf(view, spec, route)];
    const problems = [closing, noPort, ...others, ...ofNodes].filter((problem) => problem !== undefined);
    const hasFailed = closing !== undefined || Nodes.Serving === 0 || (!isServed && noPort !== undefined);
    const State = stateOf(service, route, { hasFailed, isServed, hasProblems: problems.length > 0 });
    return {
      ...identityOf(service, route),
      Hosts: route.hosts.map((host) => this.#host(route, host)),
      Protocol: route.protocol,
      ...(route.redirectTo !== undefined && { RedirectTo: route.redirectTo }),
      State,
      Tasks,
      Nodes,
      Problems:
        State === 'waiting' ? [`no task runs: see "shoal service ps ${spec.name}"`, ...problems] : problems,
    };
  }

  #invalid(service: Service, route: InvalidRoute): RouteView {
    return {
      ...identityOf(service, route),
      Hosts: route.hosts.map((Host) => ({ Host, Address: addressOf(this.#view, route, Host) })),
      State: 'invalid',
      Tasks: [],
      Nodes: { Serving: 0, Total: this.#nodes.total },
      Problems: [route.problem],
    };
  }

  #host(route: HttpRoute, Host: string): RouteHostView {
    const status = route.https === 'off' ? undefined : certificateStatus(this.#view, Host, this.#nowMs);
    return {
      Host,
      Address: addressOf(this.#view, route, Host),
      ...(status && { Certificate: certificateView(Host, status) }),
    };
  }
}

function identityOf(
  { id, spec }: Service,
  { name, path }: Pick<HttpRoute, 'name' | 'path'>,
): Pick<RouteView, 'Service' | 'ServiceID' | 'Name' | 'Path' | 'Labels'> {
  const labels = Object.entries(spec.labels ?? {}).filter(
    ([label]) => splitRouteLabel(label)?.route === name,
  );
  return { Service: spec.name, ServiceID: id, Name: name, Path: path, Labels: Object.fromEntries(labels) };
}

function stateOf(
  { spec, asleep, stopped }: Service,
  { inMaintenance }: HttpRoute,
  { hasFailed, isServed, hasProblems }: Readonly<Record<'hasFailed' | 'isServed' | 'hasProblems', boolean>>,
): RouteState {
  if (hasFailed) return 'failed';
  if (inMaintenance) return 'maintenance';
  if (isServed) return hasProblems ? 'degraded' : 'ready';
  if (stopped) return 'stopped';
  const hasNoReplicas = spec.mode.kind === 'replicated' && spec.mode.replicas === 0;
  return idleMsOf(spec) !== undefined && (asleep || hasNoReplicas) ? 'asleep' : 'waiting';
}

function portOf(view: StoreView, route: HttpRoute, task: Task): number | undefined {
  const own = routesOfTask(view, task).find(({ name }) => name === route.name);
  return portOfTask(own ?? route, task.status.imagePorts);
}

function portProblemOf(view: StoreView, route: HttpRoute, tasks: readonly Task[]): string | undefined {
  const { imagePorts } =
    tasks.find(
      (task) => !isAskedToStop(task) && task.status.imagePorts && portOf(view, route, task) === undefined,
    )?.status ?? {};
  return imagePorts && whyNoPort(imagePorts, route.name);
}

function taskView(view: StoreView, service: Service, route: HttpRoute, task: Task): RouteTaskView {
  const node = task.nodeId && view.nodes.get(task.nodeId);
  const port = portOf(view, route, task);
  return {
    ID: task.id,
    Name: taskNameOf(service, task),
    Node: node?.description?.hostname ?? task.nodeId ?? '',
    ...(port !== undefined && { Port: port }),
    Active: port !== undefined && balancedAs(task, node).active,
    Canary: isCanary(view, service, task),
  };
}

/** A problem names at most this many nodes and counts the rest. */
const NODES_NAMED_MAX = 5;

/** Tells which ingress nodes serve a route. */
export class IngressNodes {
  readonly #total: number;
  /** Usually few of a thousand nodes, so each route looks only at these. */
  readonly #doubtful: readonly Node[];
  readonly #selector: string | undefined;

  constructor(view: StoreView) {
    // A scoped view hides the messages of conditions. Each route gets only those about itself.
    const { nodes, cluster } = wholeOf(view);
    const all = [...nodes.all()].filter((node) => isIngressNode(node, cluster));
    this.#total = all.length;
    this.#doubtful = all.filter((node) => whyAbsent(node) !== undefined || conditionsOf(node).length > 0);
    this.#selector = cluster?.spec.labels?.[INGRESS_SETTINGS.ingressNodes.label];
  }

  get total(): number {
    return this.#total;
  }

  stateOf(serviceName: string, route: HttpRoute): Pick<RouteView, 'Nodes' | 'Problems'> {
    const failing = this.#doubtful.flatMap((node) => {
      const problem = whyAbsent(node) ?? ingressProblemsOf(node, serviceName, route).join('; ');
      return problem === '' ? [] : [{ name: node.description?.hostname ?? node.id, problem }];
    });
    const problems = [...Map.groupBy(failing, ({ problem }) => problem)].map(
      ([problem, nodes]) => `${nodesText(nodes.map(({ name }) => name))}: ${problem}`,
    );
    return {
      Nodes: { Serving: this.#total - failing.length, Total: this.#total },
      Problems: this.#total === 0 && this.#selector !== undefined ? [noNodeText(this.#selector)] : problems,
    };
  }
}

function whyAbsent({ status }: Node): string | undefined {
  return status.state === 'down' ? 'down, so requests to its address may fail' : undefined;
}

function nodesText(names: readonly string[]): string {
  const others = names.length > NODES_NAMED_MAX ? ` and ${names.length - NODES_NAMED_MAX} more` : '';
  return `node${names.length > 1 ? 's' : ''} ${names.toSorted().slice(0, NODES_NAMED_MAX).join(', ')}${others}`;
}

function noNodeText(selector: string): string {
  return `no node has the label that ${INGRESS_SETTINGS.ingressNodes.label} asks for: run "shoal node update --label-add ${selector} NODE"`;
}
