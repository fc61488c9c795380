import { implement } from '#proto/api/routes.ts';
import type { ServiceLoadView, TaskLoadView } from '#proto/api/services.ts';
import type { Route } from '#proto/http/router.ts';
import { json } from '#proto/http/types.ts';
import type { TaskLoad } from '#proto/types/load.ts';
import type { Service, Task } from '#proto/types/objects.ts';
import { TaskState } from '#proto/types/states.ts';
import type { Handlers } from '../../api/handlers.ts';
import { findService } from '../../control/lookup.ts';
import type { MeasuredLoads } from '../../dispatcher/measured-loads.ts';
import { describeSleep } from '../../orchestrator/autoscale/idleness.ts';
import { getsRequests } from '../../orchestrator/autoscale/settings.ts';
import { scalingView } from '../../orchestrator/autoscale/view.ts';
import type { StoreView } from '../../store/view.ts';

/** Returns the routes for measured load. They run on the leader, because only the leader has the measurements. */
export function loadRoutes({ writes }: Handlers): Route[] {
  return [
    implement(
      'GET /shoal/services/{id}/load',
      writes(async ({ store, loads, requests }, request) => {
        const view = store.view();
        const service = findService(view, request.ref);
        const Sleep = requests && describeSleep(view, service, requests);
        return json({ ...serviceLoad(view, loads, service), ...(Sleep !== undefined && { Sleep }) });
      }),
    ),
  ];
}

function serviceLoad(
  { tasks, nodes }: StoreView,
  loads: Pick<MeasuredLoads, 'of'>,
  service: Service,
): ServiceLoadView {
  const { id, spec } = service;
  const running = tasks.byService(id).filter(({ status }) => status.state === TaskState.Running);
  const nodeName = ({ nodeId }: Task): string =>
    (nodeId && nodes.get(nodeId)?.description?.hostname) || nodeId || '';
  return {
    ID: id,
    Name: spec.name,
    Tasks: running.map((task) => ({
      ID: task.id,
      Slot: task.slot,
      Node: nodeName(task),
      ...measured(loads.of(task), getsRequests(spec)),
    })),
    ...scalingView(
      service,
      running.flatMap((task) => loads.of(task) ?? []),
    ),
  };
}

function measured(load: TaskLoad | undefined, hasRoutes: boolean): Partial<TaskLoadView> {
  if (load === undefined) return {};
  const { nanoCpus: NanoCPUs, memoryBytes: MemoryBytes, connectionsPerSecond, requestsPerSecond } = load;
  const connections =
    connectionsPerSecond === undefined ? {} : { ConnectionsPerSecond: connectionsPerSecond };
  const requests = hasRoutes && requestsPerSecond !== undefined && { RequestsPerSecond: requestsPerSecond };
  return { NanoCPUs, MemoryBytes, ...connections, ...requests };
}
