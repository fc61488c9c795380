import type * as wire from '../gen/shoal.ts';
import { decode, type EncodableMessage, encode, type MessageName } from '../rpc/codec.ts';
import type {
  AssignedTask,
  AssignmentDiff,
  EndpointId,
  EndpointInfo,
  IngressFile,
  NetworkInfo,
  NetworkPeer,
  NodeSelf,
  Predecessor,
  ProxyVersion,
  QosClass,
  RevisionKey,
  RoutePort,
  RouteTarget,
  ServiceInfo,
  ServiceNames,
  StartPhase,
} from '../types/assignments.ts';
import type { NetworkId, NodeId, SecretOrConfigId, ServiceId, TaskId } from '../types/ids.ts';
import type { IngressSettings } from '../types/ingress/state.ts';
import type { TaskLifecycle } from '../types/lifecycle.ts';
import type { ClusterReach, NetworkRules, Reach } from '../types/reach.ts';
import { formatLoopbackPorts, LOOPBACK_PORTS, type LoopbackPort } from '../types/settings/loopback-ports.ts';
import { portItems } from './common.ts';
import { networkEncryption, networkSpec } from './network.ts';
import { assignedSecretOrConfig } from './secret-or-config.ts';
import { revision, endpoint as serviceEndpoint } from './service.ts';
import {
  type Converter,
  flag,
  id,
  list,
  memoized,
  messageConverter,
  optional,
  optionalList,
  optionalTextList,
  text,
  textMap,
  uint32,
  uint64,
  word,
} from './shape.ts';
import { desiredState, networkAttachments, taskState } from './task.ts';
import { assignedVolume } from './volume.ts';
import { wireguardSettings } from './wireguard.ts';

const ingressSettings = messageConverter<IngressSettings, wire.IngressSettings>('ingress settings', {
  httpPort: uint32,
  httpsPort: uint32,
  trustedProxies: list(text),
  accessLog: flag,
  acmeThumbprint: optional(text),
  acmeHosts: optional(optionalTextList),
  proxyProtocolFrom: optional(optionalTextList),
  isLeaving: optional(flag),
  memoryBytesMax: optional(uint64),
  hasSmallBuffers: optional(flag),
});

const ingressFile = messageConverter<IngressFile, wire.IngressFile>('ingress file', { key: text, text });

const self = messageConverter<NodeSelf, wire.NodeSelf>('self', {
  nodeId: id<NodeId>(),
  meshPool: text,
  meshIndex: uint32,
  dataPathPort: uint32,
  labels: optional(textMap),
  ingress: optional(ingressSettings),
  wireguard: optional(wireguardSettings),
  endsBoot: optional(text),
  reach: optional(
    messageConverter<ClusterReach, wire.ClusterReach>('reach in the cluster', {
      metadataAddresses: optional(optionalTextList),
      buildPorts: optional(textMap),
    }),
  ),
});

const routePort = messageConverter<RoutePort, wire.RouteTargetPort>('route port', {
  route: text,
  port: uint32,
});

const networkRules = messageConverter<NetworkRules, wire.NetworkRules>('network rules', {
  allowFrom: optional(text),
  allowTo: optional(text),
  onlyRecords: optional(flag),
});

const task = messageConverter<AssignedTask, wire.AssignedTask>('assigned task', {
  id: id<TaskId>(),
  serviceId: id<ServiceId>(),
  specVersion: uint64,
  slot: uint64,
  desired: desiredState,
  state: taskState,
  networks: networkAttachments,
  leavingVersion: optional(uint64),
  drainMs: optional(uint32),
  routePorts: optional(optionalList(routePort)),
  project: optional(text),
  projectId: optional(text),
  joinedTaskId: optional(id<TaskId>()),
  preStop: optional(text),
  replacesHealthy: optional(flag),
  nodeHostname: optional(text),
  predecessor: optional(
    messageConverter<Predecessor, wire.AssignedTaskPredecessor>('predecessor of a task', {
      taskId: id<TaskId>(),
      isRestart: optional(flag),
      volumePaths: optional(optionalTextList),
      writtenFilesOn: optional(text),
    }),
  ),
  hostname: optional(text),
  qosClass: optional(word<QosClass>('class of a task', { stateless: true, expiring: true })),
  newerFiles: optional(textMap),
  restoredFiles: optional(optionalTextList),
  reach: optional(
    messageConverter<Reach, wire.Reach>('reach of a task', {
      zone: optional(text),
      apartOn: optional(optionalTextList),
      hasMetadata: optional(flag),
      nodePorts: optional(optionalTextList),
      isClosed: optional(flag),
      service: optional(text),
      rules: optional(networkRules),
    }),
  ),
  released: flag,
  lifecycle: optional(
    messageConverter<TaskLifecycle, wire.AssignedTaskLifecycle>('lifecycle of a task', {
      unhealthyMsMax: optional(uint32),
      isFirstStart: optional(flag),
      isNewVersion: optional(flag),
      requiredPorts: optional(optionalTextList),
      runsOnce: optional(flag),
      mayListen: optional(flag),
      isNotRestarted: optional(flag),
      loopbackPorts: optional(portItems),
    }),
  ),
});

const revisionKey = messageConverter<RevisionKey, wire.RevisionKey>('revision key', {
  serviceId: id<ServiceId>(),
  specVersion: uint64,
});

const peer = messageConverter<NetworkPeer, wire.NetworkPeer>('network peer', {
  nodeId: id<NodeId>(),
  meshIndex: uint32,
  dataPathAddr: text,
  addresses: list(text),
  peerAddr: text,
  up: flag,
  espSession: optional(text),
  wireguardKey: optional(text),
  isRelay: optional(flag),
  routePorts: optional(optionalTextList),
});

export const assignedNetwork = messageConverter<NetworkInfo, wire.NetworkInfo>('network', {
  id: id<NetworkId>(),
  name: text,
  driver: text,
  vni: uint32,
  subnet: text,
  gateway: text,
  internal: flag,
  attachable: flag,
  options: optional(textMap),
  labels: optional(textMap),
  encryption: optional(networkEncryption),
  subnet6: optional(text),
  perNode: optional(networkSpec),
});

const loopbackPorts: Converter<readonly LoopbackPort[], string> = {
  toWire: formatLoopbackPorts,
  fromWire: (label) => LOOPBACK_PORTS.parse(label) ?? [],
};

const serviceNames = messageConverter<ServiceNames, wire.ServiceInfoNames>('names of a service', {
  networkId: id<NetworkId>(),
  aliases: list(text),
  arePrivate: flag,
  reserved: list(text),
});

const service = messageConverter<ServiceInfo, wire.ServiceInfo>('service', {
  id: id<ServiceId>(),
  name: text,
  endpoint: serviceEndpoint,
  clientAffinity: optional(flag),
  preferLocal: optional(flag),
  proxyProtocol: optional(word<ProxyVersion>('version of the PROXY protocol', { v1: true, v2: true })),
  routeLabels: optional(textMap),
  createdAtMs: optional(uint64),
  hasComposeNames: optional(flag),
  loopbackPorts: optional(loopbackPorts),
  stack: optional(text),
  oneOffOf: optional(text),
  names: optional(optionalList(serviceNames)),
  isRemoved: optional(flag),
  countsAs: optional(text),
  rules: optional(networkRules),
});

const routeTarget = messageConverter<RouteTarget, wire.RouteTarget>('route target', {
  hostAddr: optional(text),
  ports: list(routePort),
  isCanary: flag,
});

const endpoint = messageConverter<EndpointInfo, wire.EndpointInfo>('endpoint', {
  taskId: id<EndpointId>(),
  serviceId: id<ServiceId>(),
  nodeId: id<NodeId>(),
  active: flag,
  networks: networkAttachments,
  meshAddr: optional(text),
  names: list(text),
  slot: optional(uint64),
  standby: optional(flag),
  zone: optional(text),
  countsAs: optional(text),
  isShut: optional(flag),
  routeTarget: optional(routeTarget),
  startPhase: optional(word<StartPhase>('phase of a start', { preparing: true, starting: true })),
});

/** Caches the encoding of each row, for immutable rows that are sent to many nodes. */
function encodedOnce<Row extends object, Name extends MessageName>(
  name: Name,
  converter: Converter<Row, wire.Messages[Name]>,
): Converter<Row, Uint8Array> {
  return memoized({
    toWire: (row) => encode(name, converter.toWire(row) as EncodableMessage<wire.Messages[Name]>),
    fromWire: (bytes) => converter.fromWire(decode(name, bytes)),
  });
}

export const assignments: Converter<AssignmentDiff, wire.Assignments> = messageConverter<
  AssignmentDiff,
  wire.Assignments
>('assignments', {
  complete: flag,
  appliesTo: uint64,
  version: uint64,
  self: optional(self),
  putTasks: list(task),
  removeTasks: list(id<TaskId>()),
  putRevisions: list(memoized(revision)),
  removeRevisions: list(revisionKey),
  putFiles: list(assignedSecretOrConfig),
  removeFiles: list(id<SecretOrConfigId>()),
  putPeers: list(encodedOnce('NetworkPeer', peer)),
  removePeers: list(id<NodeId>()),
  putNetworks: list(assignedNetwork),
  removeNetworks: list(id<NetworkId>()),
  putServices: list(encodedOnce('ServiceInfo', service)),
  removeServices: list(id<ServiceId>()),
  putEndpoints: list(encodedOnce('EndpointInfo', endpoint)),
  removeEndpoints: list(id<EndpointId>()),
  putVolumes: list(assignedVolume),
  removeVolumes: list(text),
  putIngressFiles: list(ingressFile),
  removeIngressFiles: list(text),
});
