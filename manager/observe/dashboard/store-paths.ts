import {
  type PathFacts,
  type ServicePaths,
  servicePaths,
  type TaskConnections,
} from '#proto/text/service-paths.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import { isTerminal } from '#proto/types/states.ts';
import { serviceView } from '../../api/convert/service-view.ts';
import { taskView } from '../../api/convert/task-view.ts';
import type { StoreView } from '../../store/view.ts';

/** Tasks that the page shows for one service. */
const TASKS_MAX = 200;

/** Returns how requests reach a service; undefined if it does not exist. `answeredBy` counted the connections. */
export function pathsOf(
  view: StoreView,
  id: ServiceId,
  connections: readonly TaskConnections[],
  answeredBy: string,
): ServicePaths | undefined {
  const service = view.services.get(id);
  if (service === undefined) return undefined;
  const tasks = view.tasks.byService(id).filter(({ status }) => !isTerminal(status.state));
  return servicePaths({
    service: serviceView(view, service) as unknown as PathFacts['service'],
    tasks: tasks
      .slice(0, TASKS_MAX)
      .map((task) => taskView(view, task) as unknown as PathFacts['tasks'][number]),
    nodes: [...view.nodes.all()].map(({ id: ID, description }) => ({
      ID,
      Description: { Hostname: description?.hostname ?? ID.slice(0, 12) },
    })),
    networks: [...view.networks.all()].map(({ id: Id, spec }) => ({ Id, Name: spec.name })),
    answeredBy,
    connections,
  });
}
