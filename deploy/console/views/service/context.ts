import type { ServiceJson, TaskJson } from '#proto/api/docker.ts';
import type { ServiceExplanation, ServiceLoadView } from '#proto/api/services.ts';
import { useStatus } from '../../client/live.ts';
import { type Loading, useApi } from '../../client/use-api.ts';
import { type TaskRow, taskRows } from '../../model/service/tasks.ts';

/** What every tab of a service gets. */
export interface ServiceProps {
  readonly service: ServiceJson;
  readonly project: string;
}

interface ServiceTasks {
  readonly tasks: readonly TaskJson[] | undefined;
  readonly rows: Loading<readonly TaskRow[]>;
  readonly explanation: ServiceExplanation | undefined;
  readonly load: ServiceLoadView | undefined;
}

/** Nodes measure at this interval. */
export const MEASURED_EVERY_MS = 10_000;

export function useTaskList({ ID }: ServiceJson): Loading<readonly TaskJson[]> {
  return useApi('GET /tasks', { query: { filters: { service: [ID] } }, on: ['task'] });
}

/** Returns the tasks of a service with their reasons and their load. */
export function useServiceTasks(service: ServiceJson): ServiceTasks {
  const { data, error } = useTaskList(service);
  const id = service.ID;
  const explained = useApi('GET /shoal/services/{id}/explain', { id, on: ['task', 'node', 'service'] });
  const load = useApi('GET /shoal/services/{id}/load', { id, everyMs: MEASURED_EVERY_MS }).data;
  const all = useStatus()?.Nodes ?? [];
  const facts = {
    ...{ service: service.Spec.Name, stack: service.Spec.Labels?.['com.docker.stack.namespace'] },
    nodes: new Map(all.map(({ ID, Name }) => [ID, Name])),
    silentNodes: new Set(all.flatMap(({ ID, State }) => (State === 'ready' ? [] : ID))),
    ...{ explanation: explained.data, load },
  };
  const isComplete = data !== undefined && (explained.data ?? explained.error) !== undefined;
  return {
    tasks: data,
    rows: { data: isComplete ? taskRows(data, facts) : undefined, error },
    explanation: explained.data,
    load,
  };
}
