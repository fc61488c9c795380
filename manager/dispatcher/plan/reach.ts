import { exceptionOf, valuesOf } from '#proto/types/access/exceptions.ts';
import { DEFAULT_PROJECT } from '#proto/types/access/rights.ts';
import type {
  AssignedTask,
  EndpointInfo,
  NetworkPeer,
  NodeSelf,
  ServiceInfo,
} from '#proto/types/assignments.ts';
import type { ContainerAttachment, Node, Service, Task } from '#proto/types/objects.ts';
import { DEFAULT_BRIDGE, onlyNodePorts, type Reach } from '#proto/types/reach.ts';
import { settingsOf, swarmSettingsOf } from '#proto/types/settings/read.ts';
import { isTrial } from '#proto/types/trial.ts';
import { type Holder, holderOf, isAdmitted } from '../../orchestrator/policy/admission.ts';
import { networkRulesOf } from '../../orchestrator/policy/network-rules.ts';
import type { StoreView } from '../../store/view.ts';
import { ingressSettingsOf } from './ingress/nodes.ts';

/*
 * Decides what tasks may connect to. It follows labels, owners and exceptions as they are now, so a change restarts no task. Pure.
 */

function zoneOf({ project, preview }: Holder): Pick<Reach, 'zone'> {
  if (preview !== undefined) return { zone: `${project}/${preview}` };
  return project === DEFAULT_PROJECT ? {} : { zone: project };
}

/** Returns nothing after the removal of the service: the task then keeps what it has until it ends. */
export function reachOf(view: StoreView, task: Task): Pick<AssignedTask, 'reach'> {
  const service = view.services.get(task.serviceId);
  if (service === undefined) return {};
  const holder = holderOf(view, service);
  const networks = task.networks.flatMap(({ networkId }) => view.networks.get(networkId) ?? []);
  const apartOn = (networks.length === 0 ? [undefined] : networks)
    .filter((network) => !isAdmitted(view, holder, network))
    .map((network) => network?.spec.name ?? DEFAULT_BRIDGE);
  return {
    reach: {
      ...zoneOf(holder),
      ...(apartOn.length > 0 && { apartOn }),
      ...grantsOf(view, holder),
      ...networkRulesOf(view, service),
    },
  };
}

export function serviceRulesOf(view: StoreView, row: Service): Pick<ServiceInfo, 'countsAs' | 'rules'> {
  const { service, rules } = networkRulesOf(view, row);
  return { ...(service && service !== row.spec.name && { countsAs: service }), ...(rules && { rules }) };
}

function grantsOf({ cluster }: StoreView, { exceptions, isConfined, preview, spec }: Holder): Reach {
  const { reachesMetadata, reachedNodePorts = [] } = settingsOf(spec);
  const isAllowed = (exception = ''): boolean => !isConfined || exceptions.includes(exception);
  const ports = reachedNodePorts.filter((port) => isAllowed(exceptionOf('node-port', port)));
  const isStranger = preview !== undefined || isTrial(cluster);
  return {
    // A preview inherits the labels that were meant for production.
    ...(reachesMetadata && preview === undefined && isAllowed('metadata') && { hasMetadata: true }),
    ...(isStranger && onlyNodePorts(ports)),
    ...(isTrial(cluster) && !swarmSettingsOf(cluster?.spec).isTrialOpen && { isClosed: true }),
  };
}

export function endpointZoneOf(view: StoreView, service: Service | undefined): Pick<EndpointInfo, 'zone'> {
  return service === undefined ? {} : zoneOf(holderOf(view, service));
}

/** The follower of a database's log counts as a task of the server. */
export function followerReachOf(
  view: StoreView,
  { serviceId }: ContainerAttachment,
): Pick<EndpointInfo, 'zone' | 'countsAs'> {
  const service = serviceId && view.services.get(serviceId);
  const countsAs = service && networkRulesOf(view, service).service;
  return { ...endpointZoneOf(view, service), ...(countsAs && { countsAs }) };
}

export function routePortsOfPeer(view: StoreView, node: Node): Pick<NetworkPeer, 'routePorts'> {
  const ingress = ingressSettingsOf(view, node);
  return ingress === undefined ? {} : { routePorts: [ingress.httpPort, ingress.httpsPort].map(String) };
}

export function clusterReachOf({ cluster, projects }: StoreView): Pick<NodeSelf, 'reach'> {
  const { metadataAddresses } = swarmSettingsOf(cluster?.spec);
  const ports = [...projects.all()]
    .map(({ id, exceptions }) => [id, valuesOf(exceptions, 'node-port').join()] as const)
    .filter(([, granted]) => granted !== '');
  const reach = {
    ...(metadataAddresses && { metadataAddresses }),
    ...(ports.length > 0 && { buildPorts: Object.fromEntries(ports) }),
  };
  return Object.keys(reach).length === 0 ? {} : { reach };
}
