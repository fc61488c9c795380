import { callApi } from '#proto/api/client.ts';
import type { TaskJson } from '#proto/api/docker.ts';
import { humanAge } from '#proto/text/age.ts';
import type { EngineClient } from './engine-client.ts';
import { type ListOpts, printList } from './list.ts';

/** Prints the tasks that match the filters, newest of each slot first, as `docker service ps` does. */
export async function printTasks(
  client: EngineClient,
  filters: Readonly<Record<string, readonly string[]>>,
  opts: ListOpts,
): Promise<void> {
  const [tasks, services, nodes] = await Promise.all([
    callApi(client, 'GET /tasks', { query: { filters } }),
    callApi(client, 'GET /services'),
    callApi(client, 'GET /nodes'),
  ]);
  const serviceNames = new Map(services.map(({ ID, Spec }) => [ID, Spec.Name]));
  const hostnames = new Map(nodes.map(({ ID, Description }) => [ID, Description.Hostname ?? '']));
  tasks.sort(bySlotThenNewest);
  printList(opts, tasks, {
    headings: ['ID', 'NAME', 'IMAGE', 'NODE', 'DESIRED STATE', 'CURRENT STATE', 'ERROR'],
    row: (task) => rowOf(task, serviceNames, hostnames),
    key: ({ ID }) => ID,
  });
}

function bySlotThenNewest(a: TaskJson, b: TaskJson): number {
  if (a.ServiceID !== b.ServiceID) return a.ServiceID < b.ServiceID ? -1 : 1;
  if ((a.Slot ?? 0) !== (b.Slot ?? 0)) return (a.Slot ?? 0) - (b.Slot ?? 0);
  return Date.parse(b.Status.Timestamp) - Date.parse(a.Status.Timestamp);
}

function rowOf(
  { ID, ServiceID, Slot, NodeID, DesiredState, Status, Spec }: TaskJson,
  serviceNames: ReadonlyMap<string, string>,
  hostnames: ReadonlyMap<string, string>,
): string[] {
  const state = Status.State.charAt(0).toUpperCase() + Status.State.slice(1);
  return [
    ID.slice(0, 12),
    `${serviceNames.get(ServiceID) ?? ServiceID}.${Slot || NodeID}`,
    Spec.ContainerSpec.Image.split('@')[0] ?? '',
    hostnames.get(NodeID ?? '') ?? NodeID ?? '',
    DesiredState.charAt(0).toUpperCase() + DesiredState.slice(1),
    `${state} ${humanAge(Date.parse(Status.Timestamp), Date.now()).toLowerCase()} ago`,
    Status.Err === undefined ? '' : `"${Status.Err}"`,
  ];
}
