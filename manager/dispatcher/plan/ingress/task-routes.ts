import type { AssignedTask } from '#proto/types/assignments.ts';
import { routesOf } from '#proto/types/ingress/labels.ts';
import type { HttpRoute } from '#proto/types/ingress/route.ts';
import { tunnelAddress } from '#proto/types/mesh.ts';
import type { Revision, Service, Task } from '#proto/types/objects.ts';
import { sameValue } from '#proto/types/same-value.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import { carriesTraffic } from '#proto/types/wireguard.ts';
import { haveSameContainer } from '../../../store/kept-spec.ts';
import type { StoreView } from '../../../store/view.ts';

/* The HTTP routes of a service as they apply to one of its tasks. Pure. */

/**
 * Returns the routes that send requests to a task. A task that runs an earlier container keeps the port labels that were
 * last set for that container, so that one update can change both the image and the port.
 */
export function routesOfTask(view: StoreView, task: Task): readonly HttpRoute[] {
  const service = view.services.get(task.serviceId);
  const routes = routesToTasks(service);
  if (routes.length === 0 || task.specVersion === service?.specVersion) return routes;
  const own = routesToTasks({ spec: { labels: newestLabelsFor(view, task) ?? {} } });
  return routes.map((route) => {
    const { port: _current, ...rest } = route;
    const { port } = own.find(({ name }) => name === route.name) ?? route;
    return port === undefined ? rest : { ...rest, port };
  });
}

/** Returns what a task's node must know of the task's routes. */
export function routePortsOf(view: StoreView, task: Task): Pick<AssignedTask, 'routePorts'> {
  const routes = routesOfTask(view, task);
  if (routes.length === 0) return {};
  return { routePorts: routes.map(({ name, port = 0 }) => ({ route: name, port })) };
}

/** Whether `routePortsOf` can return other values for the tasks of a service after it has changed. */
export function mayChangeRoutePorts(previous: Service | undefined, row: Service | undefined): boolean {
  const portsOf = (service: Service | undefined): unknown[] =>
    routesToTasks(service).map(({ name, port }) => [name, port ?? 0]);
  const [before, after] = [portsOf(previous), portsOf(row)];
  if (!sameValue(before, after)) return true;
  if (after.length === 0 || previous === undefined || row === undefined) return false;
  return !haveSameContainer(previous.spec.task, row.spec.task);
}

/** Returns the address of the task's node if the task is in the host's network; otherwise undefined. */
export function hostAddrOf({ networks, nodes, cluster }: StoreView, task: Task): string | undefined {
  const isOnHost = task.networks.some(({ networkId }) => networks.get(networkId)?.spec.driver === 'host');
  const node = isOnHost && task.nodeId !== undefined ? nodes.get(task.nodeId) : undefined;
  if (cluster === undefined || node?.meshIndex === undefined || !carriesTraffic(node.description?.wireguard))
    return node?.description?.dataPathAddr;
  return tunnelAddress(cluster.meshPool, node.meshIndex);
}

function routesToTasks(service: { readonly spec: { readonly labels?: LabelMap } } | undefined): HttpRoute[] {
  return routesOf(service?.spec).filter(({ redirectTo }) => redirectTo === undefined);
}

/** Returns the labels of the newest revision that has the task's container. A change of labels replaces no task. */
export function newestLabelsFor(view: StoreView, { serviceId, specVersion }: Task): LabelMap | undefined {
  const own = view.revision(serviceId, specVersion);
  if (own === undefined) return undefined;
  return view.revisionsOf(serviceId).findLast(({ task }) => haveSameContainer(task, own.task))?.serviceLabels;
}

/** Returns the tasks that took their labels from a revision that has left the history. */
export function tasksLabelledBy(view: StoreView, dropped: Revision): Task[] {
  const versions = view
    .revisionsOf(dropped.serviceId)
    .filter(({ task }) => haveSameContainer(task, dropped.task))
    .map(({ specVersion }) => specVersion);
  if (versions.length === 0 || versions.some((version) => version > dropped.specVersion)) return [];
  return view.tasks.byService(dropped.serviceId).filter(({ specVersion }) => versions.includes(specVersion));
}
