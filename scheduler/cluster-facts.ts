import { projectOf } from '#proto/types/access/owners.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import type { LazyTask } from '#proto/types/lazy-task.ts';
import type { Node, Task } from '#proto/types/objects.ts';
import { isAskedToStop, isTerminal, TaskState } from '#proto/types/states.ts';
import { type Demand, hostPortsOf } from './demand.ts';
import type { DemandFacts } from './demands.ts';

/** The nodes, tasks and revisions that placement reads. Every StoreView has this form. */
export interface ClusterFacts extends DemandFacts {
  readonly version: number;
  readonly nodes: { all(): Iterable<Node> };
  readonly tasks: {
    lazyByService(serviceId: ServiceId): readonly LazyTask[];
    /** The tasks that a draft has assigned to a node. */
    assignedInDraft(): readonly Task[];
    /** The revisions of all stored tasks. */
    revisions(): Iterable<{ readonly serviceId: ServiceId; readonly specVersion: number }>;
  };
}

/** Returns the tasks of these services that wait for placement. */
export function pendingTasks({ tasks }: ClusterFacts, services: ReadonlySet<ServiceId>): Task[] {
  const isPending = (task: LazyTask): boolean => task.state === TaskState.Pending && !isAskedToStop(task);
  return [...services].flatMap((id) => tasks.lazyByService(id).filter(isPending)).map(({ task }) => task);
}

/** Returns the tasks of a service that run on a node or are about to. */
export function placedTasks({ tasks }: ClusterFacts, serviceId: ServiceId): LazyTask[] {
  return tasks
    .lazyByService(serviceId)
    .filter((task) => task.state >= TaskState.Assigned && !isTerminal(task.state) && !isAskedToStop(task));
}

/** Returns the names of the services whose tasks publish a host port, such as `tcp/80`, in the project of a demand. */
export function servicesOnHostPort(facts: ClusterFacts, demand: Demand, port: string): string[] {
  const projectOfId = (id: ServiceId): string | undefined => {
    const service = facts.services.get(id);
    return service && projectOf(facts, 'service', service);
  };
  const names = new Set<string>();
  for (const { serviceId, specVersion } of facts.tasks.revisions()) {
    const revision = facts.revision(serviceId, specVersion);
    if (revision === undefined || !hostPortsOf(revision.ports).includes(port)) continue;
    if (projectOfId(serviceId) === projectOfId(demand.serviceId)) names.add(revision.serviceName);
  }
  return [...names].sort();
}
