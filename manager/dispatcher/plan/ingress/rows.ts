import { memoize } from '#proto/base/memoize.ts';
import type { RouteTarget } from '#proto/types/assignments.ts';
import { portOfTask } from '#proto/types/ingress/task-target.ts';
import type { Service, Task } from '#proto/types/objects.ts';
import { ROUTE_PREFIX } from '#proto/types/settings/http-table.ts';
import { SERVICE_SETTINGS } from '#proto/types/settings/table.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { TaskState } from '#proto/types/states.ts';
import { isCanary } from '../../../orchestrator/updates/canaries.ts';
import { hasRoutes } from '../../../store/row-tables.ts';
import type { StoreView } from '../../../store/view.ts';
import { hostAddrOf, routesOfTask } from './task-routes.ts';

/*
 * What HTTP routes add to the rows of services and endpoints.
 */

/** The stack decides which secret, config or service a name means. */
const OTHER_LABELS: readonly string[] = [
  STACK_LABEL,
  SERVICE_SETTINGS.canaryPercent.label,
  SERVICE_SETTINGS.canaryHeader.label,
];

const pickRouteLabels = memoize(new WeakMap<LabelMap, LabelMap>(), (labels) =>
  Object.fromEntries(
    Object.entries(labels).filter(
      ([label]) => label.startsWith(ROUTE_PREFIX) || OTHER_LABELS.includes(label),
    ),
  ),
);

/** Returns the labels that ingress nodes need of a service; undefined if it has no routes. */
export function routeLabelsOf(service: Service | undefined): LabelMap | undefined {
  return service?.spec.labels && hasRoutes(service) ? pickRouteLabels(service.spec.labels) : undefined;
}

/** Returns where the requests for a task go; undefined unless it runs and its service has routes. */
export function routeTargetOf(view: StoreView, task: Task): RouteTarget | undefined {
  const service = view.services.withRoutes.get(task.serviceId);
  if (service === undefined || task.status.state !== TaskState.Running) return undefined;
  const ports = routesOfTask(view, task).flatMap((route) => {
    const port = portOfTask(route, task.status.imagePorts);
    return port === undefined ? [] : [{ route: route.name, port }];
  });
  const hostAddr = hostAddrOf(view, task);
  return { ports, isCanary: isCanary(view, service, task), ...(hostAddr && { hostAddr }) };
}
