import { ConditionKind } from '#proto/base/conditions.ts';
import { LIMITS } from '#proto/base/limits.ts';
import { memoize } from '#proto/base/memoize.ts';
import { projectOf } from '#proto/types/access/owners.ts';
import { projectIdOf } from '#proto/types/access/project-id.ts';
import { DEFAULT_PROJECT } from '#proto/types/access/rights.ts';
import type {
  AssignedSecretOrConfig,
  AssignedTask,
  EndpointInfo,
  NetworkInfo,
  NetworkPeer,
  NodeSelf,
  RevisionKey,
  ServiceInfo,
} from '#proto/types/assignments.ts';
import { conditionMessage } from '#proto/types/conditions.ts';
import { ipv6SubnetOf } from '#proto/types/dual-stack.ts';
import { SHORT_ID_CHARS } from '#proto/types/hostnames.ts';
import type { NetworkId, NodeId, SecretOrConfigId, ServiceId } from '#proto/types/ids.ts';
import type {
  Cluster,
  ContainerAttachment,
  Network,
  Node,
  Revision,
  Service,
  Task,
} from '#proto/types/objects.ts';
import { isAwayForReboot } from '#proto/types/reboot.ts';
import { servedPortsOf, settingsOf } from '#proto/types/settings/read.ts';
import {
  type ClusterSpec,
  isPerNode,
  networkIdsOf,
  secretsAndConfigsOf,
  withPinnedImage,
} from '#proto/types/specs.ts';
import { isAskedToStop, isTerminal, TaskState } from '#proto/types/states.ts';
import { expandTemplate, type TemplateFacts, taskNameOf } from '#proto/types/task-template.ts';
import type { ClusterWireguard, WireguardSettings } from '#proto/types/wireguard.ts';
import { composeNameOf } from '../../orchestrator/hostnames/names.ts';
import { keptNodeNameOf } from '../../orchestrator/hostnames/node-names.ts';
import { keepsHostnames, slotHostnameOf } from '../../orchestrator/hostnames/slots.ts';
import { isUnhealthy } from '../../orchestrator/lifecycle.ts';
import { mountsOf } from '../../orchestrator/volumes/bindings.ts';
import { hasRoutes, isPeer } from '../../store/row-tables.ts';
import type { StoreView } from '../../store/view.ts';
import { routeLabelsOf, routeTargetOf } from './ingress/rows.ts';
import { endpointZoneOf, serviceRulesOf } from './reach.ts';
import { namesOf } from './service-names.ts';

/*
 * Converts stored rows into the rows sent to nodes, one by one. Pure.
 */

/** Whether the agent needs the task: to run it, to stop it, or to keep its container until the task is reaped. */
export function isAssigned(task: Task): boolean {
  const { state } = task.status;
  if (state < TaskState.Assigned || state === TaskState.Orphaned) return false;
  return !(isTerminal(state) && task.desired === TaskState.Remove);
}

export function assignedTask(task: Task): AssignedTask {
  return {
    id: task.id,
    serviceId: task.serviceId,
    specVersion: task.specVersion,
    slot: task.slot,
    desired: task.desired,
    state: task.status.state,
    networks: task.networks,
    released: task.released ?? false,
    ...(task.leavingVersion === undefined ? {} : { leavingVersion: task.leavingVersion }),
    ...(task.joinedTaskId === undefined ? {} : { joinedTaskId: task.joinedTaskId }),
  };
}

export function assignedHostnameOf(
  view: StoreView,
  task: Task,
): Pick<AssignedTask, 'hostname' | 'nodeHostname'> {
  if (isTerminal(task.status.state)) return {};
  const [hostname, nodeHostname] = [slotHostnameOf(view, task), keptNodeNameOf(view, task)];
  return { ...(hostname && { hostname }), ...(nodeHostname && { nodeHostname }) };
}

/** Nodes record the project with the task's output, which outlives the service. */
export function ownerOf(view: StoreView, { serviceId }: Task): Pick<AssignedTask, 'project' | 'projectId'> {
  const service = view.services.get(serviceId);
  const project = service && projectOf(view, 'service', service);
  if (project === undefined || project === DEFAULT_PROJECT) return {};
  return { project, projectId: projectIdOf(view, project) };
}

/** Returns how long a stopping task waits for open connections, according to the current labels of its service. */
export function drainOf(view: StoreView, task: Task): Pick<AssignedTask, 'drainMs'> {
  if (!isAskedToStop(task)) return {};
  const { drainMs, loopbackPorts } = settingsOf(view.services.get(task.serviceId)?.spec);
  if (drainMs !== undefined) return { drainMs };
  // The agent knows the ports of the task's revision, which may be older than the loopback ports.
  const revision = loopbackPorts && view.revision(task.serviceId, task.specVersion);
  return revision && servedPortsOf(revision).length === 0 ? { drainMs: LIMITS.drainMsMax } : {};
}

/** Returns a revision with the pinned image, and with the cluster's default log driver if the service names none. */
export function revisionForNodes(stored: Revision, { defaultLogDriver }: TaskDefaults = {}): Revision {
  const revision = pinnedRevision(stored);
  const needsDefault = stored.task.logDriver === undefined && defaultLogDriver !== undefined;
  return needsDefault ? withLogDriver(defaultLogDriver)(revision) : revision;
}

type TaskDefaults = Pick<ClusterSpec, 'defaultLogDriver'>;

// Memoized, so that all nodes get the same object, which is converted for the wire only once.
const pinnedRevision = memoize(
  new WeakMap<Revision, Revision>(),
  ({ settings: _settings, outcome: _outcome, author: _author, ...rest }) => ({
    ...rest,
    task: withPinnedImage(rest.task),
  }),
);
const withLogDriver = memoize(
  new WeakMap<NonNullable<TaskDefaults['defaultLogDriver']>, (revision: Revision) => Revision>(),
  (logDriver) =>
    memoize(new WeakMap<Revision, Revision>(), (revision) => ({
      ...revision,
      task: { ...revision.task, logDriver },
    })),
);

/** Returns the secrets and configs of these revisions. */
export function secretAndConfigIdsOf(
  view: StoreView,
  keys: Iterable<RevisionKey>,
): ReadonlySet<SecretOrConfigId> {
  const revisions = [...keys].flatMap(
    ({ serviceId, specVersion }) => view.revision(serviceId, specVersion) ?? [],
  );
  return new Set(revisions.flatMap(({ task }) => secretsAndConfigsOf(task.container).map(({ id }) => id)));
}

export function assignedSecretOrConfig(
  { secrets, configs }: StoreView,
  id: SecretOrConfigId,
): AssignedSecretOrConfig | undefined {
  const object = secrets.get(id) ?? configs.get(id);
  return object && { id, data: object.spec.data, template: object.spec.templating !== undefined };
}

export function nodeSelfOf(node: Node, cluster: Cluster | undefined): NodeSelf {
  return {
    nodeId: node.id,
    meshPool: cluster?.meshPool ?? '',
    meshIndex: node.meshIndex ?? 0,
    dataPathPort: cluster?.dataPathPort ?? 0,
    ...(node.spec.labels === undefined ? {} : { labels: node.spec.labels }),
    ...(cluster?.wireguard && { wireguard: wireguardSettingsOf(cluster.wireguard) }),
    ...(node.reboot?.step === 'restarting' && { endsBoot: node.reboot.bootId }),
  };
}

function wireguardSettingsOf({ isSwitchingOff: _, ...settings }: ClusterWireguard): WireguardSettings {
  return settings;
}

/** Returns the node as it is described to other nodes; undefined if it has not reported an address. */
export function networkPeerOf(node: Node): NetworkPeer | undefined {
  if (node.description === undefined || !isPeer(node)) return undefined;
  const { dataPathAddr, peerAddr, addresses = [], espSession, wireguard } = node.description;
  return {
    nodeId: node.id,
    meshIndex: node.meshIndex ?? 0,
    dataPathAddr,
    addresses,
    peerAddr,
    up: isUp(node),
    ...(espSession === undefined ? {} : { espSession }),
    ...(wireguard && { wireguardKey: wireguard.publicKey }),
    ...(wireguard &&
      node.role === 'manager' &&
      !isAwayForReboot(node) &&
      isServing(node) && { isRelay: true }),
  };
}

/** Nodes in state `unknown` count as up: most of them are only reconnecting to another manager. */
export function isUp(node: Node | undefined): boolean {
  return node !== undefined && node.status.state !== 'down';
}

/** Whether a node is up, and has not announced that its machine shuts down. */
export function isServing(node: Node | undefined): boolean {
  return isUp(node) && conditionMessage(node, ConditionKind.ShuttingDown) === undefined;
}

export function networkInfo(network: Network): NetworkInfo {
  const { name, driver = 'overlay', internal = false, attachable = false, options, labels } = network.spec;
  const { subnet = '', gateway = '' } = network.ipam?.[0] ?? {};
  const { encryption } = network;
  const subnet6 = ipv6SubnetOf(network);
  return {
    id: network.id,
    name,
    driver,
    vni: network.vni ?? 0,
    subnet,
    gateway,
    internal,
    attachable,
    ...(options === undefined ? {} : { options }),
    ...(labels === undefined ? {} : { labels }),
    ...(encryption === undefined ? {} : { encryption }),
    ...(subnet6 === undefined ? {} : { subnet6 }),
    ...(isPerNode(network.spec) && { perNode: network.spec }),
  };
}

/** Returns a service with its virtual IPs, ports and names; undefined until they are allocated. */
export function serviceInfo(view: StoreView, service: Service): ServiceInfo | undefined {
  const { id, spec, endpoint, createdAtMs } = service;
  if (endpoint === undefined) return undefined;
  const { affinity, prefer, proxyProtocol } = settingsOf(spec);
  const routeLabels = routeLabelsOf(service);
  const loopbackPorts = loopbackPortsOf(service);
  return {
    id,
    name: spec.name,
    endpoint,
    createdAtMs,
    ...namesOf(view, service),
    ...serviceRulesOf(view, service),
    ...(service.pendingDelete && { isRemoved: true }),
    ...(affinity === 'client' && { clientAffinity: true }),
    ...(prefer === 'local' && { preferLocal: true }),
    ...(proxyProtocol === undefined ? {} : { proxyProtocol }),
    ...(routeLabels && { routeLabels }),
    ...(loopbackPorts && { loopbackPorts }),
    ...(hasComposeNames(service) && { hasComposeNames: true }),
  };
}

/** A service that is being removed gives up its ports at once. */
function loopbackPortsOf(service: Service | undefined): ServiceInfo['loopbackPorts'] {
  return service?.pendingDelete ? undefined : settingsOf(service?.spec).loopbackPorts;
}

export function hasComposeNames(service: Service | undefined): boolean {
  return settingsOf(service?.spec).nameRules === 'compose';
}

/** Whether the service has ports in the routing mesh, or HTTP routes. Any node may get its requests, so all need its rows. */
export function isPublished(service: Service | undefined): boolean {
  return (
    hasRoutes(service) ||
    loopbackPortsOf(service) !== undefined ||
    (service?.endpoint?.ports.some(({ publishMode }) => publishMode === 'ingress') ?? false)
  );
}

/** Returns the networks of a service: of its current spec, of the previous spec that tasks may still run, and of its VIPs. */
export function networksOfService(service: Service): ReadonlySet<NetworkId> {
  return new Set([
    ...networkIdsOf(service.spec.task),
    ...(service.previousSpec === undefined ? [] : networkIdsOf(service.previousSpec.task)),
    ...(service.endpoint?.vips.map(({ networkId }) => networkId) ?? []),
  ]);
}

/** Returns the networks of the node's active tasks and of its containers outside services. */
export function networksOfNode(
  view: StoreView,
  nodeId: NodeId,
  active: readonly AssignedTask[],
): ReadonlySet<NetworkId> {
  const ofTasks = active.flatMap(({ networks }) => networks.map(({ networkId }) => networkId));
  return new Set([...ofTasks, ...attachmentsOfNode(view, nodeId).map(({ networkId }) => networkId)]);
}

/** Returns the containers outside services on the node that have an address. */
export function attachmentsOfNode({ attachments }: StoreView, nodeId: NodeId): ContainerAttachment[] {
  return attachments.byNode(nodeId).filter(({ address }) => address !== undefined);
}

/** Whether other tasks or clients may connect: the task is assigned, not ended, and has addresses or is published. */
export function isEndpoint(task: Task, service: Service | undefined): boolean {
  const { state } = task.status;
  if (task.nodeId === undefined || state < TaskState.Assigned || isTerminal(state)) return false;
  return isPublished(service) || task.networks.some(({ addresses }) => addresses.length > 0);
}

/**
 * Returns the task's role in load balancing. An `active` task gets new connections. A `standby` task, which is unhealthy or whose
 * node is down or shuts down, gets them only if its service has no active task, and never with a traffic check,
 * whose result may be outdated.
 * Only services that need `startPhase` get it, because it costs a message to each node.
 */
export function balancedAs(
  task: Task,
  node: Node | undefined,
  service?: Service,
): Pick<EndpointInfo, 'active' | 'standby' | 'startPhase'> {
  const { state, passesTraffic } = task.status;
  if (state > TaskState.Running || isAskedToStop(task)) return { active: false };
  if (state === TaskState.Running && passesTraffic !== undefined)
    return { active: passesTraffic && isUp(node) };
  if (state === TaskState.Running)
    return isServing(node) && !isUnhealthy(task) ? { active: true } : { active: false, standby: true };
  if (!hasComposeNames(service)) return { active: false };
  const mayAnswer = state === TaskState.Starting && isUp(node) && !hasTrafficCheck(service);
  return { active: false, startPhase: mayAnswer ? 'starting' : 'preparing' };
}

export function hasTrafficCheck(service: Service | undefined): boolean {
  return settingsOf(service?.spec).trafficCheck !== undefined;
}

/**
 * Whether the clients of a task must connect anew: it fails its traffic check, or it is lost and another has its role or its
 * data. A pool would keep its connections to a former primary, or wait a quarter of an hour for a dead one.
 */
export function isShut(view: StoreView, task: Task): boolean {
  const { passesTraffic } = task.status;
  if (passesTraffic === false) return true;
  if (task.nodeId === undefined || isUp(view.nodes.get(task.nodeId))) return false;
  return passesTraffic || (isAskedToStop(task) && mountsOf(view, task).length > 0);
}

/** Returns the addresses and names under which a task is reached; undefined if it accepts no connections. */
export function endpointInfo(view: StoreView, task: Task): EndpointInfo | undefined {
  const service = view.services.get(task.serviceId);
  if (task.nodeId === undefined || !isEndpoint(task, service)) return undefined;
  const { meshAddr } = task.status;
  const routeTarget = routeTargetOf(view, task);
  return {
    taskId: task.id,
    serviceId: task.serviceId,
    nodeId: task.nodeId,
    ...balancedAs(task, view.nodes.get(task.nodeId), service),
    ...(isShut(view, task) && { isShut: true }),
    networks: task.networks.filter(({ addresses }) => addresses.length > 0),
    names: taskNames(view, task),
    slot: task.slot,
    ...(meshAddr === undefined ? {} : { meshAddr }),
    ...(routeTarget && { routeTarget }),
    ...endpointZoneOf(view, service),
  };
}

/** Returns the address and names of a container outside services; undefined before its address is allocated. */
export function attachedEndpoint(attachment: ContainerAttachment): EndpointInfo | undefined {
  const { id, nodeId, networkId, address, names } = attachment;
  if (address === undefined) return undefined;
  return {
    taskId: id,
    serviceId: '' as ServiceId,
    nodeId,
    active: true,
    networks: [{ networkId, addresses: [address] }],
    names,
  };
}

/** Returns the task's own DNS names, as in Docker: container name, hostname and short container id. */
function taskNames(view: StoreView, task: Task): string[] {
  const revision = view.revision(task.serviceId, task.specVersion);
  if (revision === undefined || task.nodeId === undefined) return [];
  const facts = templateFacts(view, task, revision);
  const { hostname } = revision.task.container;
  const names = [
    taskNameOf(facts),
    hostnameOf(hostname, facts),
    shortContainerId(task),
    ...slotNames(view, task),
  ];
  return [...new Set(names.filter((name) => name !== undefined && name !== ''))] as string[];
}

function slotNames(view: StoreView, task: Task): (string | undefined)[] {
  const service = view.services.get(task.serviceId);
  if (service === undefined || !hasSlotNames(view, task)) return [];
  return [slotHostnameOf(view, task), composeNameOf(service.spec, task)];
}

/** A task on a lost node leaves the names of its slot to its successor. */
export function hasSlotNames({ services, nodes }: StoreView, task: Task): boolean {
  if (!keepsHostnames(services.get(task.serviceId))) return false;
  return !isAskedToStop(task) || isUp(task.nodeId && nodes.get(task.nodeId));
}

function templateFacts(view: StoreView, task: Task, revision: Revision): TemplateFacts {
  const { serviceName: name, serviceLabels: labels } = revision;
  const node = task.nodeId && view.nodes.get(task.nodeId);
  const { hostname = '', platform } = node?.description ?? {};
  return {
    service: { id: task.serviceId, name, ...(labels === undefined ? {} : { labels }) },
    node: { id: task.nodeId ?? '', hostname: keptNodeNameOf(view, task) ?? hostname, ...platform },
    task: { id: task.id, slot: task.slot },
  };
}

/** Returns undefined for a template that cannot be expanded: the task's node refuses it as well. */
function hostnameOf(template: string | undefined, facts: TemplateFacts): string | undefined {
  try {
    return template === undefined ? undefined : expandTemplate(template, facts, 'hostname');
  } catch {
    return undefined;
  }
}

/** Returns undefined until the task runs. Other nodes get an update then anyway, so the id causes no extra message. */
export function shortContainerId({ status }: Task): string | undefined {
  return status.state < TaskState.Running ? undefined : status.container?.id.slice(0, SHORT_ID_CHARS);
}
