import type {
  AssignedSecretOrConfig,
  AssignedTask,
  AssignmentDiff,
  EndpointInfo,
  NetworkInfo,
  NetworkPeer,
  NodeSelf,
  RouteTarget,
  ServiceInfo,
} from '#proto/types/assignments.ts';
import type { IngressSettings } from '#proto/types/ingress/state.ts';
import type { NetworkRules } from '#proto/types/reach.ts';
import { LOOPBACK_PORTS } from '#proto/types/settings/loopback-ports.ts';
import type { WireguardSettings } from '#proto/types/wireguard.ts';
import fc from '#test/support/fast-check.ts';
import {
  anyDesiredState,
  anyEndpoint,
  anyNetworkAttachments,
  anyRevision,
  anyTaskState,
  anyWireguardStage,
  networkEncryption,
  networkSpec,
} from './objects.ts';
import { anyId, bytes, count, flag, object, shortList, text, textMap, texts, uint32 } from './specs.ts';
import { anyAssignedVolume } from './volumes.ts';

const nodeSelf = object<NodeSelf>(
  { nodeId: anyId<'node'>(), meshPool: text, meshIndex: uint32, dataPathPort: uint32 },
  {
    labels: textMap,
    wireguard: object<WireguardSettings>(
      { port: uint32, stage: anyWireguardStage },
      { keyRotations: uint32 },
    ),
    endsBoot: text,
    reach: fc.constantFrom({}, { metadataAddresses: ['192.0.2.1'], buildPorts: { shop: '80/tcp' } }),
    ingress: object<IngressSettings>(
      { httpPort: uint32, httpsPort: uint32, trustedProxies: texts, accessLog: flag },
      {
        acmeThumbprint: text,
        acmeHosts: texts,
        proxyProtocolFrom: texts,
        isLeaving: flag,
        hasSmallBuffers: flag,
        memoryBytesMax: fc.nat(),
      },
    ),
  },
);

const assignedTask = object<AssignedTask>(
  {
    id: anyId<'task'>(),
    serviceId: anyId<'service'>(),
    specVersion: count,
    slot: count,
    desired: anyDesiredState,
    state: anyTaskState,
    networks: anyNetworkAttachments,
    released: flag,
  },
  {
    leavingVersion: count,
    joinedTaskId: anyId<'task'>(),
    preStop: fc.string(),
    hostname: text,
    qosClass: fc.constantFrom('stateless', 'expiring'),
    replacesHealthy: fc.boolean(),
    nodeHostname: text,
    predecessor: object(
      { taskId: anyId<'task'>() },
      { isRestart: flag, volumePaths: fc.constant(['/data']), writtenFilesOn: text },
    ),
    restoredFiles: fc.constant(['/app']),
    newerFiles: fc.constant({ '/app': 'files:2' }),
    drainMs: uint32,
    reach: fc.constantFrom(
      {},
      { zone: 'a', apartOn: ['b'], hasMetadata: true, nodePorts: [], isClosed: true },
      { service: 'a', rules: { allowFrom: 'none', allowTo: 'b:80', onlyRecords: true } },
    ),
    lifecycle: fc.constantFrom(
      {},
      {
        unhealthyMsMax: 0,
        isFirstStart: true,
        isNewVersion: true,
        requiredPorts: ['80/tcp'],
        runsOnce: true,
      },
      { loopbackPorts: [{ protocol: 'tcp', targetPort: 80, publishMode: 'ingress' }] },
    ),
    project: text,
    projectId: text,
    routePorts: shortList(fc.record({ route: text, port: uint32 }, { noNullPrototype: true })),
  },
);

const peer = object<NetworkPeer>(
  {
    nodeId: anyId<'node'>(),
    meshIndex: uint32,
    dataPathAddr: text,
    addresses: texts,
    peerAddr: text,
    up: flag,
  },
  { espSession: text, wireguardKey: text, isRelay: flag, routePorts: texts },
);

const networkInfo = object<NetworkInfo>(
  {
    id: anyId<'network'>(),
    name: text,
    driver: text,
    vni: uint32,
    subnet: text,
    gateway: text,
    internal: flag,
    attachable: flag,
  },
  { options: textMap, labels: textMap, encryption: networkEncryption, subnet6: text, perNode: networkSpec },
);

const routeTarget = object<RouteTarget>(
  { ports: shortList(object({ route: text, port: uint32 }, {})), isCanary: flag },
  { hostAddr: text },
);

const endpointInfo = object<EndpointInfo>(
  {
    taskId: anyId<'task'>(),
    serviceId: anyId<'service'>(),
    nodeId: anyId<'node'>(),
    active: flag,
    networks: anyNetworkAttachments,
    names: texts,
  },
  {
    meshAddr: text,
    slot: count,
    standby: flag,
    zone: text,
    countsAs: text,
    routeTarget,
    isShut: fc.boolean(),
    startPhase: fc.constantFrom('preparing', 'starting'),
  },
);

export const anyAssignmentDiff = object<AssignmentDiff>(
  {
    complete: flag,
    appliesTo: count,
    version: count,
    putTasks: shortList(assignedTask),
    removeTasks: shortList(anyId<'task'>()),
    putRevisions: fc.array(anyRevision, { maxLength: 1 }),
    removeRevisions: shortList(object({ serviceId: anyId<'service'>(), specVersion: count }, {})),
    putFiles: shortList(
      object<AssignedSecretOrConfig>({ id: anyId<'secret or config'>(), data: bytes, template: flag }, {}),
    ),
    removeFiles: shortList(anyId<'secret or config'>()),
    putPeers: shortList(peer),
    removePeers: shortList(anyId<'node'>()),
    putNetworks: shortList(networkInfo),
    removeNetworks: shortList(anyId<'network'>()),
    putServices: shortList(
      object<ServiceInfo>(
        { id: anyId<'service'>(), name: text, endpoint: anyEndpoint },
        {
          clientAffinity: flag,
          preferLocal: flag,
          proxyProtocol: fc.constantFrom('v1', 'v2'),
          hasComposeNames: flag,
          loopbackPorts: fc.constant(LOOPBACK_PORTS.parse('127.0.0.1:8080:80,[::1]:53:53/udp/host') ?? []),
          routeLabels: textMap,
          createdAtMs: count,
          stack: text,
          oneOffOf: text,
          isRemoved: flag,
          countsAs: text,
          rules: object<NetworkRules>({}, { allowFrom: text, allowTo: text, onlyRecords: flag }),
          names: shortList(
            object({ networkId: anyId<'network'>(), aliases: texts, arePrivate: flag, reserved: texts }, {}),
          ),
        },
      ),
    ),
    removeServices: shortList(anyId<'service'>()),
    putEndpoints: shortList(endpointInfo),
    removeEndpoints: shortList(anyId<'task'>()),
    putVolumes: shortList(anyAssignedVolume),
    removeVolumes: texts,
    putIngressFiles: shortList(object({ key: text, text }, {})),
    removeIngressFiles: texts,
  },
  { self: nodeSelf },
);
