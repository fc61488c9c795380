import { ACCESS_PORT_ID, hostNamesFrom } from '#proto/types/access/login.ts';
import type { NodeId, ServiceId, TaskId } from '#proto/types/ids.ts';
import type { Cluster, Node, Service } from '#proto/types/objects.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { swarmSettingsOf } from '#proto/types/settings/read.ts';
import { TaskState } from '#proto/types/states.ts';
import { servedPemOf } from '../../../orchestrator/certificates/served.ts';
import { hasOpenCanaries } from '../../../orchestrator/updates/canaries.ts';
import { hasRoutes } from '../../../store/row-tables.ts';
import type { RowEvent, StoreEvent, StoreView } from '../../../store/view.ts';
import { certificateKey, fileKeysFor, fileKeysOf } from './files.ts';
import { labelledSettingsOf } from './nodes.ts';
import { routeLabelsOf } from './rows.ts';

/*
 * Finds what one log entry changes for ingress nodes, apart from the rows of the changed services and tasks themselves.
 */

export interface IngressChanges {
  /** `ingressSettingsOf` may have changed for all nodes. */
  readonly hasNewSettings: boolean;
  /** The keys of ingress files. */
  readonly files: ReadonlySet<string>;
  /** The tasks whose `routeTargetOf` may have changed because of their service or node. */
  readonly targets: ReadonlySet<TaskId>;
}

/** `view` is the store after the entry. */
export function ingressChanges(events: readonly StoreEvent[], view: StoreView): IngressChanges {
  const others = events.filter(({ table }) => table !== 'task');
  return {
    hasNewSettings: changesSettings(others, view),
    files: new Set(others.flatMap((event) => changedFiles(event, view))),
    targets: new Set(others.flatMap((event) => changedTargets(event, view))),
  };
}

/** Nodes have settings only while the cluster has routes or challenges to answer, so the first and the last route change them, too. */
function changesSettings(events: readonly StoreEvent[], { services, accessPorts }: StoreView): boolean {
  if (events.some(changesChallenges)) return true;
  const count = services.withRoutes.size + hostNamesFrom('acme', accessPorts.get(ACCESS_PORT_ID)).length;
  const countBefore = events.reduce((sum, event) => sum - addedServices(event), count);
  if (count === 0 || countBefore === 0) return count !== countBefore;
  return events.some((event) => {
    if (event.table === 'issuer') return event.previous?.thumbprint !== event.row?.thumbprint;
    return event.table === 'cluster' && !sameValue(settingsIn(event.previous), settingsIn(event.row));
  });
}

function changesChallenges(event: StoreEvent): boolean {
  return (
    event.table === 'accessPort' &&
    !sameValue(hostNamesFrom('acme', event.previous), hostNamesFrom('acme', event.row))
  );
}

/** Returns by how much an event changes the number of services with routes. */
function addedServices(event: StoreEvent): number {
  return event.table === 'service' ? Number(hasRoutes(event.row)) - Number(hasRoutes(event.previous)) : 0;
}

function settingsIn(cluster: Cluster | undefined): object {
  return { nodes: swarmSettingsOf(cluster?.spec).ingressNodes, ...labelledSettingsOf(cluster) };
}

function changedFiles(event: StoreEvent, view: StoreView): string[] {
  if (event.table === 'certificate')
    return servedPemOf(event.previous) === servedPemOf(event.row) ? [] : [certificateKey(event.id)];
  if (event.table === 'service')
    return [...new Set(fileKeysOf(event.previous)).symmetricDifference(new Set(fileKeysOf(event.row)))];
  if (event.table !== 'secret' && event.table !== 'config') return [];
  // The data of an object never changes: a name gets new data by passing to another object.
  const [was, is] = [event.previous?.spec.name, event.row?.spec.name];
  if (was === is) return [];
  return [was, is].flatMap((name) => (name === undefined ? [] : fileKeysFor(view, event.table, name)));
}

function changedTargets(event: StoreEvent, view: StoreView): TaskId[] {
  if (event.table === 'service') return targetsOfService(event, view);
  return event.table === 'node' && view.services.withRoutes.size > 0 ? targetsOnNode(event, view) : [];
}

function targetsOfService({ id, row, previous }: RowEvent<'service'>, { tasks }: StoreView): TaskId[] {
  if (!row || !previous || !(hasRoutes(row) || hasRoutes(previous))) return [];
  if (sameValue(serviceFacts(previous), serviceFacts(row))) return [];
  const running = tasks.lazyByService(id as ServiceId).filter(({ state }) => state === TaskState.Running);
  return running.map(({ task }) => task.id);
}

/** The template of tasks decides which of them are outdated, and so which port they have and which are canaries. */
function serviceFacts(service: Service): object {
  const { task, endpoint } = service.spec;
  return { labels: routeLabelsOf(service), task, ports: endpoint?.ports, canaries: hasOpenCanaries(service) };
}

function targetsOnNode({ id, row, previous }: RowEvent<'node'>, { tasks, services }: StoreView): TaskId[] {
  if (sameValue(nodeFacts(previous), nodeFacts(row))) return [];
  return tasks
    .byNode(id as NodeId)
    .filter(
      ({ serviceId, status }) => status.state === TaskState.Running && services.withRoutes.get(serviceId),
    )
    .map((task) => task.id);
}

/** Tasks in the host's network have the node's address. After a change of placement, its labels decide which are outdated. */
function nodeFacts(node: Node | undefined): object | undefined {
  return (
    node && { addr: node.status.addr, dataPathAddr: node.description?.dataPathAddr, labels: node.spec.labels }
  );
}
