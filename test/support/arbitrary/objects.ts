import type { NetworkEncryption } from '#proto/types/encryption.ts';
import type {
  Cluster,
  ContainerAttachment,
  Endpoint,
  JobRun,
  JobSchedule,
  ManagerStatus,
  Network,
  NetworkAttachment,
  Node,
  NodeDescription,
  NodeStatus,
  Revision,
  RootCa,
  RootRotation,
  SecretOrConfig,
  Service,
  Task,
  TaskStatus,
  UpdateStatus,
} from '#proto/types/objects.ts';
import type { NodeReboot } from '#proto/types/reboot.ts';
import type { ExportSettings } from '#proto/types/settings/export.ts';
import type * as specs from '#proto/types/specs.ts';
import { type DesiredState, TaskState } from '#proto/types/states.ts';
import type { Ancestor, Line } from '#proto/types/volumes/backup-state.ts';
import { type ClusterWireguard, type NodeWireguard, WIREGUARD_STAGES } from '#proto/types/wireguard.ts';
import fc from '#test/support/fast-check.ts';
import {
  anyId,
  anyInteger,
  anyServiceSettings,
  anyServiceSpec,
  anyTaskSpec,
  bytes,
  count,
  driver,
  flag,
  genericResource,
  object,
  port,
  shortList,
  text,
  textMap,
  texts,
  uint32,
} from './specs.ts';
import { anyFirstStart, anyManagersBackup, anyRepositoryChecks } from './volumes.ts';

/** Random values of all stored objects and assignments, for property tests. */

export const anyEndpoint = object<Endpoint>(
  {
    mode: fc.constantFrom('vip', 'dnsrr'),
    ports: shortList(port),
    vips: shortList(object({ networkId: anyId<'network'>(), addr: text }, {})),
  },
  {},
);

export const anyUpdateStatus = object<UpdateStatus>(
  {
    state: fc.constantFrom(
      'updating',
      'paused',
      'completed',
      'rollback_started',
      'rollback_paused',
      'rollback_completed',
    ),
    startedAtMs: count,
    message: text,
    targetVersion: count,
  },
  { completedAtMs: count, promoted: flag, stableVersion: count, startsFirst: flag, placedBefore: count },
);

export const anyJobSchedule = object<JobSchedule>(
  {
    rule: text,
    sinceMs: count,
    forceUpdate: count,
    runs: shortList(
      object<JobRun>(
        { specVersion: count, dueMs: count, startedAtMs: count },
        { endedAtMs: count, result: fc.constantFrom('completed', 'failed', 'replaced'), error: text },
      ),
    ),
  },
  {},
);

export const anyWireguardStage = fc.constantFrom(...WIREGUARD_STAGES);

const stored = { version: count, createdAtMs: count, updatedAtMs: count };

export const anyService = object<Service>(
  { ...stored, id: anyId<'service'>(), spec: anyServiceSpec, specVersion: count, tasksMade: count },
  {
    previousSpec: anyServiceSpec,
    previousSpecVersion: count,
    endpoint: anyEndpoint,
    update: anyUpdateStatus,
    pendingDelete: flag,
    rebalancing: flag,
    withoutRun: flag,
    asleep: flag,
    stopped: flag,
    startedAtMs: fc.nat(),
    isConfined: flag,
    seenAs: fc.constantFrom('server', 'step'),
    scaling: object({ atMs: count, from: count, to: count, reason: text }, {}),
    schedule: anyJobSchedule,
  },
);

export const anyRevision = object<Revision>(
  { ...stored, serviceId: anyId<'service'>(), specVersion: count, task: anyTaskSpec, serviceName: text },
  {
    serviceLabels: textMap,
    ports: shortList(port),
    number: count,
    settings: anyServiceSettings,
    outcome: text,
    verdict: fc.constantFrom(
      { result: 'succeeded', slots: 2 },
      { result: 'failed', slots: 1, cause: { kind: 'move', message: 'no room' } },
    ),
    deployment: count,
    author: text,
    isRestart: flag,
  },
);

export const anyTaskState: fc.Arbitrary<TaskState> = fc.constantFrom(...Object.values(TaskState));
export const anyDesiredState: fc.Arbitrary<DesiredState> = fc.constantFrom(
  TaskState.Ready,
  TaskState.Running,
  TaskState.Complete,
  TaskState.Shutdown,
  TaskState.Remove,
);

export const anyTaskStatus = object<TaskStatus>(
  { state: anyTaskState, atMs: count, message: text },
  {
    error: text,
    fault: fc.constantFrom('unhealthy', 'out-of-memory', 'login-refused'),
    startedAtMs: count,
    container: object({ id: text }, { pid: uint32, exitCode: fc.integer() }),
    meshAddr: text,
    imagePorts: shortList(uint32),
    passesTraffic: fc.boolean(),
    openPorts: shortList(text),
    hasListened: flag,
    hasWrittenFiles: flag,
    writes: shortList(object({ target: text, wasEmpty: fc.boolean() }, { hasNewDirectory: flag })),
    oomKill: object({ atMs: count, count: uint32 }, { limitBytes: count }),
    ports: shortList(port),
  },
);

export const anyNetworkAttachments = shortList(
  object<NetworkAttachment>({ networkId: anyId<'network'>(), addresses: texts }, { aliases: texts }),
);

export const anyTask = object<Task>(
  {
    ...stored,
    id: anyId<'task'>(),
    serviceId: anyId<'service'>(),
    specVersion: count,
    slot: count,
    desired: anyDesiredState,
    status: anyTaskStatus,
    networks: anyNetworkAttachments,
  },
  {
    nodeId: anyId<'node'>(),
    attempt: uint32,
    startAfterMs: count,
    leavingVersion: count,
    released: flag,
    joinedTaskId: anyId<'task'>(),
  },
);

export const networkEncryption = object<NetworkEncryption>(
  {
    mode: fc.constantFrom('esp', 'userspace'),
    keys: fc.array(object({ id: uint32, secret: text }, {}), { maxLength: 3 }),
    rotatedAtMs: count,
  },
  {},
);

const nodeRole = fc.constantFrom('worker' as const, 'manager' as const);

export const anyNodeDescription = object<NodeDescription>(
  {
    hostname: text,
    platform: object({ architecture: text, os: text }, {}),
    resources: object(
      { nanoCpus: anyInteger, memoryBytes: anyInteger },
      { generic: shortList(genericResource) },
    ),
    engine: object(
      { version: text },
      { labels: textMap, plugins: shortList(object({ type: text, name: text }, {})) },
    ),
    peerAddr: text,
    dataPathAddr: text,
  },
  {
    addresses: texts,
    tls: object({ issuer: text, key: text, trusted: texts }, {}),
    encryptionModes: texts,
    espSession: text,
    wireguard: object<NodeWireguard>(
      {
        publicKey: text,
        stage: anyWireguardStage,
        isUserspace: flag,
        unreached: fc.array(anyId<'node'>()),
        relayed: fc.array(anyId<'node'>()),
      },
      { keyRotations: uint32 },
    ),
    bootId: text,
    needsReboot: flag,
    routedSubnets: texts,
  },
);

export const anyNodeStatus = object<NodeStatus>(
  { state: fc.constantFrom('unknown', 'down', 'ready', 'disconnected') },
  { message: text, addr: text, sinceMs: count },
);

export const anyManagerStatus = object<ManagerStatus>(
  {
    raftId: count,
    addr: text,
    raftAddr: text,
    reachability: fc.constantFrom('unknown', 'unreachable', 'reachable'),
  },
  { leader: flag },
);

export const anyNodeSpec = object<specs.NodeSpec>(
  { role: nodeRole, availability: fc.constantFrom('active', 'pause', 'drain') },
  { name: text, labels: textMap },
);

export const anyNode = object<Node>(
  {
    ...stored,
    id: anyId<'node'>(),
    spec: anyNodeSpec,
    role: nodeRole,
    status: anyNodeStatus,
  },
  {
    description: anyNodeDescription,
    manager: anyManagerStatus,
    meshIndex: uint32,
    certificateExpiresAtMs: count,
    specVersion: count,
    certificateKey: text,
    firstStarts: shortList(fc.tuple(anyFirstStart, text).map(([start, name]) => ({ ...start, name }))),
    reboot: object<NodeReboot>(
      { step: fc.constantFrom('queued', 'leaving', 'failed'), sinceMs: uint32, bootId: text },
      { isForced: flag, error: text },
    ),
  },
);

export const anyIpamConfigs = shortList(
  object<specs.IpamConfig>({}, { subnet: text, range: text, gateway: text, auxiliary: textMap }),
);

export const networkSpec = object<specs.NetworkSpec>(
  { name: text },
  {
    labels: textMap,
    driver: text,
    options: textMap,
    ipv6: flag,
    internal: flag,
    attachable: flag,
    configFrom: text,
    ingress: flag,
    ipam: object({}, { driver: text, options: textMap, configs: anyIpamConfigs }),
  },
);

export const anyNetwork = object<Network>(
  {
    ...stored,
    id: anyId<'network'>(),
    spec: networkSpec,
  },
  { vni: uint32, ipam: anyIpamConfigs, pendingDelete: flag, encryption: networkEncryption },
);

const rootCa = object<RootCa>({ certificate: text, digest: text }, { key: text, crossSigned: text });
const joinSecrets = object<Cluster['joinSecrets']>({ worker: text, manager: text }, {});

export const anyCluster = object<Cluster>(
  {
    ...stored,
    id: anyId<'cluster'>(),
    spec: object<specs.ClusterSpec>(
      {
        name: text,
        taskHistoryPerSlot: count,
        snapshotEveryEntries: count,
        logEntriesForSlowFollowers: count,
        keepOldSnapshots: count,
        electionTicks: uint32,
        heartbeatTicks: uint32,
        heartbeatPeriodNs: anyInteger,
        nodeCertExpiryNs: fc.integer({ min: 0, max: 9_000_000_000 }).map((seconds) => seconds * 1e9),
        autoLockManagers: flag,
      },
      {
        labels: textMap,
        defaultLogDriver: driver,
        forceRotate: count,
        externalCas: shortList(
          object<specs.ExternalCa>(
            { protocol: fc.constant('cfssl'), url: text },
            { options: textMap, caCert: text },
          ),
        ),
      },
    ),
    rootCa,
    joinSecrets,
    addressPools: texts,
    subnetBits: uint32,
    meshPool: text,
    dataPathPort: uint32,
    epoch: uint32,
  },
  {
    unlockKey: text,
    settingsVersion: count,
    keepsRevisions: flag,
    isTrial: flag,
    line: object<Line>(
      {
        id: text,
        ancestors: shortList(
          object<Ancestor>({ epoch: uint32, stateAtMs: count }, { id: text, untilMs: count }),
        ),
      },
      { isChosen: flag, sinceMs: count },
    ),
    export: object<ExportSettings>(
      { url: text, headers: textMap, sendsMetrics: flag },
      { authority: text, logsSinceMs: count },
    ),
    backup: anyManagersBackup,
    repositoryChecks: anyRepositoryChecks,
    wireguard: object<ClusterWireguard>(
      { port: uint32, stage: anyWireguardStage },
      { isSwitchingOff: flag, keyRotations: uint32 },
    ),
    rootRotation: object<RootRotation>({ next: rootCa, joinSecrets }, { issuing: flag, replaced: text }),
  },
);

export const anySecretOrConfig = object<SecretOrConfig>(
  {
    id: anyId<'secret or config'>(),
    version: count,
    createdAtMs: count,
    updatedAtMs: count,
    spec: object<specs.SecretOrConfigSpec>(
      { name: text, data: bytes },
      { labels: textMap, templating: driver },
    ),
  },
  {},
);

export const anyAttachment = object<ContainerAttachment>(
  {
    id: anyId<'attachment'>(),
    version: count,
    createdAtMs: count,
    updatedAtMs: count,
    networkId: anyId<'network'>(),
    nodeId: anyId<'node'>(),
    names: texts,
  },
  { requestedAddress: text, address: text, serviceId: anyId<'service'>() },
);
