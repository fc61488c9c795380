// Generated from proto/*.proto by proto/generate.ts (`npm run gen`). Do not edit.
/** A decoded message: absent messages and optional fields are null or undefined, 64-bit numbers are numbers. */
export interface Grant {
  project: string;
  role: string;
}
export interface Rights {
  isAdministrator: boolean;
  grants: Grant[];
  isReadOnly?: boolean | null | undefined;
}
export interface Caller {
  name: string;
  credential: string;
  address: string;
  rights?: Rights | null | undefined;
  project?: string | null | undefined;
  loss?: RightsLoss | null | undefined;
}
export interface RightsLoss {
  maker: string;
  granted?: Rights | null | undefined;
}
export interface ExternalIdentity {
  source: string;
  subject: string;
  groups: string[];
}
export interface Maker {
  name: string;
  userAtMs?: number | null | undefined;
  external?: ExternalIdentity | null | undefined;
  isRemoved?: boolean | null | undefined;
}
export interface AccessPort {
  stored?: Stored | null | undefined;
  id: string;
  isEnabled: boolean;
  port: number;
  hosts: string[];
  source: string;
  secretName?: string | null | undefined;
  root: string;
  key: string;
}
export interface User {
  stored?: Stored | null | undefined;
  id: string;
  rights?: Rights | null | undefined;
  secret?: string | null | undefined;
}
export interface Credential {
  stored?: Stored | null | undefined;
  id: string;
  kind: string;
  name: string;
  user?: string | null | undefined;
  rights?: Rights | null | undefined;
  project?: string | null | undefined;
  origin: string;
  secret: string;
  expiresAtMs: number;
  external?: ExternalIdentity | null | undefined;
  maker?: Maker | null | undefined;
  address?: string | null | undefined;
}
export interface Stored {
  version: number;
  createdAtMs: number;
  updatedAtMs: number;
}
export interface Cluster {
  stored?: Stored | null | undefined;
  id: string;
  spec?: ClusterSpec | null | undefined;
  rootCa?: RootCa | null | undefined;
  workerJoinSecret: string;
  managerJoinSecret: string;
  addressPools: string[];
  subnetBits: number;
  meshPool: string;
  dataPathPort: number;
  epoch: number;
  unlockKey?: string | null | undefined;
  rootRotation?: RootRotation | null | undefined;
  settingsVersion?: number | null | undefined;
  keepsRevisions?: boolean | null | undefined;
  backup?: ManagersBackup | null | undefined;
  export?: ExportSettings | null | undefined;
  repositoryChecks?: RepositoryCheckList | null | undefined;
  wireguard?: ClusterWireguard | null | undefined;
  line?: Line | null | undefined;
  isTrial?: boolean | null | undefined;
}
export interface ClusterWireguard {
  port: number;
  stage: string;
  isSwitchingOff?: boolean | null | undefined;
  keyRotations?: number | null | undefined;
}
export interface NodeWireguard {
  publicKey: string;
  stage: string;
  isUserspace: boolean;
  unreached: string[];
  relayed: string[];
  keyRotations?: number | null | undefined;
}
export interface NodeReboot {
  step: string;
  sinceMs: number;
  bootId: string;
  isForced?: boolean | null | undefined;
  error?: string | null | undefined;
}
export interface ExportSettings {
  url: string;
  headers?: StringMap | null | undefined;
  authority?: string | null | undefined;
  logsSinceMs?: number | null | undefined;
  sendsMetrics: boolean;
}
export interface ManagersBackup {
  startedAtMs?: number | null | undefined;
  last?: VolumeBackup | null | undefined;
  failure?: BackupFailure | null | undefined;
}
export interface Line {
  id: string;
  ancestors: Ancestor[];
  isChosen?: boolean | null | undefined;
  sinceMs?: number | null | undefined;
}
export interface Ancestor {
  epoch: number;
  id?: string | null | undefined;
  stateAtMs: number;
  untilMs?: number | null | undefined;
}
export interface RepositoryCheckList {
  items: RepositoryCheck[];
}
export interface RepositoryCheck {
  repository: string;
  cycleAtMs: number;
  partsRead: number;
  atMs?: number | null | undefined;
  allReadAtMs?: number | null | undefined;
  error?: string | null | undefined;
  damage?: string | null | undefined;
  rottenPacks?: StringList | null | undefined;
  isRequested?: boolean | null | undefined;
}
export interface BackupFailure {
  atMs: number;
  error: string;
}
export interface WriteMark {
  uid: string;
  generation: number;
  count: number;
  atMs: number;
}
export interface VolumeStamp {
  uid: string;
  generation: number;
}
export interface VolumeBackup {
  id: string;
  atMs: number;
  sizeBytes: number;
  repository?: string | null | undefined;
  warning?: string | null | undefined;
  isMissing?: boolean | null | undefined;
  lacksImages?: boolean | null | undefined;
  mark?: WriteMark | null | undefined;
  series?: BackupSeries | null | undefined;
}
export interface BackupSeries {
  key: string;
  kept: number;
  expired: number;
  newestAtMs: number;
  previousAtMs: number;
  missing?: number | null | undefined;
  lost?: number | null | undefined;
  lostAtMs?: number | null | undefined;
}
export interface RootCa {
  certificate: string;
  key?: string | null | undefined;
  digest: string;
  crossSigned?: string | null | undefined;
}
export interface RootRotation {
  next?: RootCa | null | undefined;
  workerJoinSecret: string;
  managerJoinSecret: string;
  issuing?: boolean | null | undefined;
  replaced?: string | null | undefined;
}
export interface Node {
  stored?: Stored | null | undefined;
  id: string;
  spec?: NodeSpec | null | undefined;
  role: string;
  description?: NodeDescription | null | undefined;
  status?: NodeStatus | null | undefined;
  manager?: ManagerStatus | null | undefined;
  meshIndex?: number | null | undefined;
  certificateExpiresAtMs?: number | null | undefined;
  specVersion?: number | null | undefined;
  certificateKey?: string | null | undefined;
  reboot?: NodeReboot | null | undefined;
  firstStarts?: NodeFirstStartList | null | undefined;
}
export interface FirstStart {
  state: string;
  taskIds: string[];
  service?: string | null | undefined;
  stack?: string | null | undefined;
  sinceMs?: number | null | undefined;
  wasEmpty?: boolean | null | undefined;
  updateIds?: StringList | null | undefined;
  isUpdate?: boolean | null | undefined;
}
export interface NodeFirstStartList {
  items: NodeFirstStart[];
}
export interface NodeFirstStart {
  state: string;
  taskIds: string[];
  service?: string | null | undefined;
  stack?: string | null | undefined;
  sinceMs?: number | null | undefined;
  wasEmpty?: boolean | null | undefined;
  name: string;
  updateIds?: StringList | null | undefined;
  isUpdate?: boolean | null | undefined;
}
export interface NodeDescription {
  hostname: string;
  architecture: string;
  os: string;
  nanoCpus: number;
  memoryBytes: number;
  generic?: GenericResourceList | null | undefined;
  engineVersion: string;
  engineLabels?: StringMap | null | undefined;
  plugins?: NodeDescriptionPluginList | null | undefined;
  peerAddr: string;
  dataPathAddr: string;
  addresses?: StringList | null | undefined;
  tls?: NodeTls | null | undefined;
  encryptionModes?: StringList | null | undefined;
  espSession?: string | null | undefined;
  wireguard?: NodeWireguard | null | undefined;
  bootId?: string | null | undefined;
  needsReboot?: boolean | null | undefined;
  routedSubnets?: StringList | null | undefined;
}
export interface NodeDescriptionPlugin {
  type: string;
  name: string;
}
export interface NodeDescriptionPluginList {
  items: NodeDescriptionPlugin[];
}
export interface NodeTls {
  issuer: string;
  key: string;
  trusted: string[];
}
export interface NodeStatus {
  state: string;
  message?: string | null | undefined;
  addr?: string | null | undefined;
  sinceMs?: number | null | undefined;
}
export interface ManagerStatus {
  raftId: number;
  addr: string;
  raftAddr: string;
  leader?: boolean | null | undefined;
  reachability: string;
}
export interface Service {
  stored?: Stored | null | undefined;
  id: string;
  spec?: ServiceSpec | null | undefined;
  specVersion: number;
  previousSpec?: ServiceSpec | null | undefined;
  previousSpecVersion?: number | null | undefined;
  endpoint?: Endpoint | null | undefined;
  update?: UpdateStatus | null | undefined;
  tasksMade: number;
  pendingDelete?: boolean | null | undefined;
  rebalancing?: boolean | null | undefined;
  scaling?: ServiceScaling | null | undefined;
  schedule?: JobSchedule | null | undefined;
  withoutRun?: boolean | null | undefined;
  asleep?: boolean | null | undefined;
  isConfined?: boolean | null | undefined;
  stopped?: boolean | null | undefined;
  startedAtMs?: number | null | undefined;
  seenAs?: string | null | undefined;
}
export interface ServiceScaling {
  atMs: number;
  from: number;
  to: number;
  reason: string;
}
export interface JobSchedule {
  rule: string;
  sinceMs: number;
  forceUpdate: number;
  runs: JobRun[];
}
export interface JobRun {
  specVersion: number;
  dueMs: number;
  startedAtMs: number;
  endedAtMs?: number | null | undefined;
  result?: string | null | undefined;
  error?: string | null | undefined;
}
export interface Endpoint {
  mode: string;
  ports: PortConfig[];
  vips: VirtualIp[];
}
export interface VirtualIp {
  networkId: string;
  addr: string;
}
export interface UpdateStatus {
  state: string;
  startedAtMs: number;
  completedAtMs?: number | null | undefined;
  message: string;
  targetVersion: number;
  promoted?: boolean | null | undefined;
  stableVersion?: number | null | undefined;
  startsFirst?: boolean | null | undefined;
  placedBefore?: number | null | undefined;
}
export interface Revision {
  stored?: Stored | null | undefined;
  serviceId: string;
  specVersion: number;
  task?: TaskSpec | null | undefined;
  serviceName: string;
  serviceLabels?: StringMap | null | undefined;
  ports?: PortConfigList | null | undefined;
  number?: number | null | undefined;
  settings?: ServiceSpec | null | undefined;
  outcome?: string | null | undefined;
  deployment?: number | null | undefined;
  author?: string | null | undefined;
  verdict?: Verdict | null | undefined;
  isRestart?: boolean | null | undefined;
}
export interface Verdict {
  result: string;
  slots: number;
  cause?: VerdictCause | null | undefined;
  isCutShort?: boolean | null | undefined;
}
export interface VerdictCause {
  kind: string;
  message: string;
  task?: FailedTask | null | undefined;
}
export interface FailedTask {
  id: string;
  name: string;
  node?: string | null | undefined;
  exitCode?: number | null | undefined;
}
export interface Task {
  stored?: Stored | null | undefined;
  id: string;
  serviceId: string;
  specVersion: number;
  slot: number;
  nodeId?: string | null | undefined;
  desired: number;
  status?: TaskStatus | null | undefined;
  networks: NetworkAttachment[];
  startAfterMs?: number | null | undefined;
  leavingVersion?: number | null | undefined;
  released?: boolean | null | undefined;
  attempt?: number | null | undefined;
  joinedTaskId?: string | null | undefined;
}
export interface TaskStatus {
  state: number;
  atMs: number;
  message: string;
  error?: string | null | undefined;
  container?: TaskStatusContainer | null | undefined;
  meshAddr?: string | null | undefined;
  ports?: PortConfigList | null | undefined;
  startedAtMs?: number | null | undefined;
  imagePorts?: PortNumberList | null | undefined;
  fault?: string | null | undefined;
  passesTraffic?: boolean | null | undefined;
  openPorts?: StringList | null | undefined;
  oomKill?: TaskStatusOomKill | null | undefined;
  hasListened?: boolean | null | undefined;
  hasWrittenFiles?: boolean | null | undefined;
  writes?: MountWriteList | null | undefined;
}
export interface TaskStatusContainer {
  id: string;
  pid?: number | null | undefined;
  exitCode?: number | null | undefined;
}
export interface TaskStatusOomKill {
  atMs: number;
  count: number;
  limitBytes?: number | null | undefined;
}
export interface MountWriteList {
  items: MountWrite[];
}
export interface MountWrite {
  target: string;
  wasEmpty: boolean;
  hasNewDirectory?: boolean | null | undefined;
}
export interface PortNumberList {
  items: number[];
}
export interface NetworkAttachment {
  networkId: string;
  addresses: string[];
  aliases?: StringList | null | undefined;
}
export interface Network {
  stored?: Stored | null | undefined;
  id: string;
  spec?: NetworkSpec | null | undefined;
  vni?: number | null | undefined;
  ipam?: IpamConfigList | null | undefined;
  pendingDelete?: boolean | null | undefined;
  encryption?: NetworkEncryption | null | undefined;
}
export interface NetworkEncryption {
  mode: string;
  keys: NetworkKey[];
  rotatedAtMs: number;
}
export interface NetworkKey {
  id: number;
  secret: string;
}
export interface StoredFile {
  stored?: Stored | null | undefined;
  id: string;
  spec?: FileSpec | null | undefined;
}
export interface ContainerAttachment {
  stored?: Stored | null | undefined;
  id: string;
  networkId: string;
  nodeId: string;
  names: string[];
  requestedAddress?: string | null | undefined;
  address?: string | null | undefined;
  serviceId?: string | null | undefined;
}
export interface StringList {
  items: string[];
}
export interface StringMap {
  entries: Record<string, string>;
}
export interface ServiceSpec {
  name: string;
  labels?: StringMap | null | undefined;
  task?: TaskSpec | null | undefined;
  mode?: ServiceMode | null | undefined;
  update?: UpdateConfig | null | undefined;
  rollback?: UpdateConfig | null | undefined;
  endpoint?: EndpointSpec | null | undefined;
  networks?: NetworkAttachmentConfigList | null | undefined;
  networksForTasks?: boolean | null | undefined;
}
export interface ServiceMode {
  replicated?: ServiceModeReplicated | null | undefined;
  global?: ServiceModeGlobal | null | undefined;
  replicatedJob?: ServiceModeReplicatedJob | null | undefined;
  globalJob?: ServiceModeGlobalJob | null | undefined;
}
export interface ServiceModeReplicated {
  replicas: number;
}
export interface ServiceModeGlobal {

}
export interface ServiceModeReplicatedJob {
  maxConcurrent: number;
  totalCompletions: number;
}
export interface ServiceModeGlobalJob {

}
export interface UpdateConfig {
  parallelism?: number | null | undefined;
  delayNs?: number | null | undefined;
  failureAction?: string | null | undefined;
  monitorNs?: number | null | undefined;
  maxFailureRatio?: number | null | undefined;
  order?: string | null | undefined;
}
export interface TaskSpec {
  container?: ContainerSpec | null | undefined;
  resources?: ResourceRequirements | null | undefined;
  restart?: RestartPolicy | null | undefined;
  placement?: Placement | null | undefined;
  networks?: NetworkAttachmentConfigList | null | undefined;
  logDriver?: Driver | null | undefined;
  forceUpdate?: number | null | undefined;
  runtime?: string | null | undefined;
  pinned?: PinnedImage | null | undefined;
}
export interface PinnedImage {
  image: string;
  platforms?: PlatformList | null | undefined;
}
export interface Driver {
  name: string;
  options?: StringMap | null | undefined;
}
export interface NetworkAttachmentConfigList {
  items: NetworkAttachmentConfig[];
}
export interface NetworkAttachmentConfig {
  target: string;
  aliases?: StringList | null | undefined;
  driverOpts?: StringMap | null | undefined;
}
export interface RestartPolicy {
  condition?: string | null | undefined;
  delayNs?: number | null | undefined;
  maxAttempts?: number | null | undefined;
  windowNs?: number | null | undefined;
}
export interface Placement {
  constraints?: StringList | null | undefined;
  preferences?: StringList | null | undefined;
  maxReplicas?: number | null | undefined;
  platforms?: PlatformList | null | undefined;
}
export interface PlatformList {
  items: Platform[];
}
export interface Platform {
  architecture?: string | null | undefined;
  os?: string | null | undefined;
}
export interface ResourceRequirements {
  limits?: ResourceLimits | null | undefined;
  reservations?: Resources | null | undefined;
  swapBytes?: number | null | undefined;
  memorySwappiness?: number | null | undefined;
}
export interface Resources {
  nanoCpus?: number | null | undefined;
  memoryBytes?: number | null | undefined;
  generic?: GenericResourceList | null | undefined;
}
export interface ResourceLimits {
  nanoCpus?: number | null | undefined;
  memoryBytes?: number | null | undefined;
  pids?: number | null | undefined;
}
export interface GenericResourceList {
  items: GenericResource[];
}
export interface GenericResource {
  kind: string;
  named?: string | null | undefined;
  count?: number | null | undefined;
}
export interface ContainerSpec {
  image: string;
  labels?: StringMap | null | undefined;
  command?: StringList | null | undefined;
  args?: StringList | null | undefined;
  hostname?: string | null | undefined;
  env?: StringList | null | undefined;
  dir?: string | null | undefined;
  user?: string | null | undefined;
  groups?: StringList | null | undefined;
  privileges?: Privileges | null | undefined;
  init?: boolean | null | undefined;
  stopSignal?: string | null | undefined;
  tty?: boolean | null | undefined;
  openStdin?: boolean | null | undefined;
  readOnly?: boolean | null | undefined;
  mounts?: MountList | null | undefined;
  stopGracePeriodNs?: number | null | undefined;
  healthcheck?: Healthcheck | null | undefined;
  hosts?: StringList | null | undefined;
  dns?: DnsConfig | null | undefined;
  isolation?: string | null | undefined;
  sysctls?: StringMap | null | undefined;
  capabilityAdd?: StringList | null | undefined;
  capabilityDrop?: StringList | null | undefined;
  ulimits?: UlimitList | null | undefined;
  oomScoreAdj?: number | null | undefined;
  registryAuth?: RegistryAuth | null | undefined;
  secrets?: FileReferenceList | null | undefined;
  configs?: FileReferenceList | null | undefined;
  privileged?: boolean | null | undefined;
  devices?: DeviceMappingList | null | undefined;
  deviceCgroupRules?: StringList | null | undefined;
  shmSize?: number | null | undefined;
  pidMode?: string | null | undefined;
  ipcMode?: string | null | undefined;
  securityOpt?: StringList | null | undefined;
  cgroupnsMode?: string | null | undefined;
  umask?: number | null | undefined;
}
export interface DeviceMappingList {
  items: DeviceMapping[];
}
export interface DeviceMapping {
  pathOnHost: string;
  pathInContainer?: string | null | undefined;
  cgroupPermissions?: string | null | undefined;
}
export interface FileReferenceList {
  items: FileReference[];
}
export interface FileReference {
  id: string;
  name: string;
  target?: FileReferenceTarget | null | undefined;
  runtime?: boolean | null | undefined;
  environment?: FileReferenceEnvironment | null | undefined;
  origin?: FileReferenceOrigin | null | undefined;
}
export interface FileReferenceTarget {
  name: string;
  uid: string;
  gid: string;
  mode: number;
}
export interface FileReferenceEnvironment {
  name: string;
}
export interface FileReferenceOrigin {
  uid: number;
  gid: number;
  mode: number;
  writable?: boolean | null | undefined;
}
export interface FileSpec {
  name: string;
  labels?: StringMap | null | undefined;
  data: Uint8Array;
  templating?: Driver | null | undefined;
}
export interface RegistryAuth {
  username?: string | null | undefined;
  password?: string | null | undefined;
  identitytoken?: string | null | undefined;
  registrytoken?: string | null | undefined;
  serveraddress?: string | null | undefined;
}
export interface Privileges {
  noNewPrivileges?: boolean | null | undefined;
  seccomp?: PrivilegesSeccomp | null | undefined;
  apparmor?: PrivilegesApparmor | null | undefined;
  selinuxContext?: PrivilegesSelinuxContext | null | undefined;
}
export interface PrivilegesSeccomp {
  mode: string;
  profile?: string | null | undefined;
}
export interface PrivilegesApparmor {
  mode: string;
}
export interface PrivilegesSelinuxContext {
  disable: boolean;
  user: string;
  role: string;
  type: string;
  level: string;
}
export interface Healthcheck {
  test?: StringList | null | undefined;
  intervalNs?: number | null | undefined;
  timeoutNs?: number | null | undefined;
  startPeriodNs?: number | null | undefined;
  startIntervalNs?: number | null | undefined;
  retries?: number | null | undefined;
}
export interface DnsConfig {
  nameservers?: StringList | null | undefined;
  search?: StringList | null | undefined;
  options?: StringList | null | undefined;
}
export interface UlimitList {
  items: Ulimit[];
}
export interface Ulimit {
  name: string;
  hard: number;
  soft: number;
}
export interface MountList {
  items: Mount[];
}
export interface Mount {
  type: string;
  source?: string | null | undefined;
  target: string;
  readOnly?: boolean | null | undefined;
  consistency?: string | null | undefined;
  bind?: MountBind | null | undefined;
  volume?: MountVolume | null | undefined;
  tmpfs?: MountTmpfs | null | undefined;
  image?: MountImage | null | undefined;
  clusterOptions?: boolean | null | undefined;
}
export interface MountBind {
  propagation?: string | null | undefined;
  nonRecursive?: boolean | null | undefined;
  createMountpoint?: boolean | null | undefined;
  readOnlyNonRecursive?: boolean | null | undefined;
  readOnlyForceRecursive?: boolean | null | undefined;
}
export interface MountVolumeDriver {
  name?: string | null | undefined;
  options?: StringMap | null | undefined;
}
export interface MountVolume {
  noCopy?: boolean | null | undefined;
  labels?: StringMap | null | undefined;
  subpath?: string | null | undefined;
  driver?: MountVolumeDriver | null | undefined;
}
export interface MountTmpfsOptions {
  items: StringList[];
}
export interface MountTmpfs {
  sizeBytes?: number | null | undefined;
  mode?: number | null | undefined;
  options?: MountTmpfsOptions | null | undefined;
}
export interface MountImage {
  subpath?: string | null | undefined;
}
export interface EndpointSpec {
  mode?: string | null | undefined;
  ports?: PortConfigList | null | undefined;
}
export interface PortConfigList {
  items: PortConfig[];
}
export interface PortConfig {
  name?: string | null | undefined;
  protocol: string;
  targetPort: number;
  publishedPort?: number | null | undefined;
  publishMode: string;
}
export interface NodeSpec {
  name?: string | null | undefined;
  labels?: StringMap | null | undefined;
  role: string;
  availability: string;
}
export interface NetworkSpec {
  name: string;
  labels?: StringMap | null | undefined;
  driver?: string | null | undefined;
  options?: StringMap | null | undefined;
  ipv6?: boolean | null | undefined;
  internal?: boolean | null | undefined;
  attachable?: boolean | null | undefined;
  ingress?: boolean | null | undefined;
  ipam?: IpamOptions | null | undefined;
  configFrom?: string | null | undefined;
}
export interface IpamOptions {
  driver?: string | null | undefined;
  options?: StringMap | null | undefined;
  configs?: IpamConfigList | null | undefined;
}
export interface IpamConfigList {
  items: IpamConfig[];
}
export interface IpamConfig {
  subnet?: string | null | undefined;
  range?: string | null | undefined;
  gateway?: string | null | undefined;
  auxiliary?: StringMap | null | undefined;
}
export interface ClusterSpec {
  name: string;
  labels?: StringMap | null | undefined;
  taskHistoryPerSlot: number;
  snapshotEveryEntries: number;
  logEntriesForSlowFollowers: number;
  keepOldSnapshots: number;
  electionTicks: number;
  heartbeatTicks: number;
  heartbeatPeriodNs: number;
  nodeCertExpiryNs: number;
  autoLockManagers: boolean;
  defaultLogDriver?: Driver | null | undefined;
  forceRotate?: number | null | undefined;
  externalCas?: ExternalCaList | null | undefined;
}
export interface ExternalCa {
  protocol: string;
  url: string;
  options?: StringMap | null | undefined;
  caCert?: string | null | undefined;
}
export interface ExternalCaList {
  items: ExternalCa[];
}
export interface Alert {
  stored?: Stored | null | undefined;
  id: string;
  problemKey: string;
  number: number;
  kind: string;
  level: string;
  subject?: AlertSubject | null | undefined;
  summary: string;
  cause: string;
  next: string;
  effects: AlertEffect[];
  beganAtMs: number;
  endedAtMs?: number | null | undefined;
  deliveries: AlertDelivery[];
}
export interface AlertSubject {
  type: string;
  name: string;
  project?: string | null | undefined;
  stack?: string | null | undefined;
}
export interface AlertEffect {
  problemKey: string;
  summary: string;
  project?: string | null | undefined;
}
export interface AlertDelivery {
  receiver: string;
  delivered?: string | null | undefined;
}
export interface AlertReceiver {
  stored?: Stored | null | undefined;
  id: string;
  format: string;
  secret?: AlertReceiverSecret | null | undefined;
  projects: string[];
  level: string;
  intervalMs?: number | null | undefined;
  failure?: AlertReceiverFailure | null | undefined;
  deployments?: AlertReceiverDeployments | null | undefined;
}
export interface AlertReceiverSecret {
  url: string;
  signingKey?: string | null | undefined;
}
export interface AlertReceiverFailure {
  sinceMs: number;
  error: string;
}
export interface AlertReceiverDeployments {
  version: number;
  id: string;
}
export interface AlertSilence {
  stored?: Stored | null | undefined;
  id: string;
  name?: string | null | undefined;
  project?: string | null | undefined;
  kind?: string | null | undefined;
  untilMs: number;
  author: string;
  comment: string;
}
export interface AttachRequest {
  network: string;
  containerId: string;
  names: string[];
  address: string;
  followedVolume: string;
}
export interface AttachReply {
  networkId: string;
  networkName: string;
  address: string;
}
export interface DetachRequest {
  ids: string[];
}
export interface DetachReply {

}
export interface FindNetworkRequest {
  network: string;
}
export interface FindNetworkReply {
  network?: NetworkInfo | null | undefined;
}
export interface StandbyRequest {

}
export interface StandbyReply {
  cannotServe: string;
}
export interface AgentMessage {
  hello?: AgentMessageHello | null | undefined;
  heartbeat?: AgentMessageHeartbeat | null | undefined;
  reports?: AgentMessageReports | null | undefined;
  networkReady?: AgentMessageNetworkReady | null | undefined;
  goodbye?: AgentMessageGoodbye | null | undefined;
  wake?: AgentMessageWake | null | undefined;
}
export interface AgentMessageHello {
  description?: NodeDescription | null | undefined;
  known?: AgentMessageKnown | null | undefined;
  movesItself: boolean;
}
export interface AgentMessageKnown {
  epoch: number;
  version: number;
  networks: string[];
  revisions: RevisionKey[];
  files: string[];
  isIngressNode: boolean;
}
export interface AgentMessageHeartbeat {
  load?: MeasuredLoad | null | undefined;
  requests?: Uint8Array | null | undefined;
}
export interface AgentMessageWake {
  serviceIds: string[];
}
export interface AgentMessageTaskReport {
  taskId: string;
  status?: TaskStatus | null | undefined;
}
export interface AgentMessageReports {
  serial: number;
  reports: AgentMessageTaskReport[];
}
export interface AgentMessageNetworkReady {
  version: number;
}
export interface AgentMessageGoodbye {
  reason: string;
}
export interface MeasuredLoad {
  nanoCpus: number;
  memoryBytes: number;
  tasks: Uint8Array;
  machine?: MachineLoad | null | undefined;
}
export interface MachineLoad {
  nanoCpus: number;
  cpus: number;
  memoryBytes: number;
  memoryTotalBytes: number;
  diskBytes: number;
  diskTotalBytes: number;
  traffic?: Traffic | null | undefined;
}
export interface Traffic {
  receivedBytes: number;
  sentBytes: number;
}
export interface TaskLoads {
  tasks: TaskLoad[];
}
export interface TaskLoad {
  taskId: string;
  nanoCpus: number;
  memoryBytes: number;
  connectionsPerSecond?: number | null | undefined;
  connections?: ConnectionCounts | null | undefined;
  traffic?: Traffic | null | undefined;
}
export interface ConnectionCounts {
  accepted: number;
  refused: number;
  reset: number;
}
export interface MeasuredRequests {
  serial: number;
  periodMs: number;
  services: ServiceRequests[];
}
export interface ServiceRequests {
  serviceId: string;
  open: number;
  tasks: TaskRequests[];
}
export interface TaskRequests {
  taskId: string;
  requests: number;
  serverErrors: number;
  latencies: number[];
}
export interface ManagerMessage {
  welcome?: ManagerMessageWelcome | null | undefined;
  assignments?: Assignments | null | undefined;
  reportsStored?: ManagerMessageReportsStored | null | undefined;
  cluster?: ManagerMessageClusterInfo | null | undefined;
  serving?: ManagerMessageServing | null | undefined;
  more: boolean;
}
export interface ManagerMessageWelcome {
  sessionId: string;
  heartbeatPeriodMs: number;
  epoch: number;
  resumed: boolean;
}
export interface ManagerMessageServing {
  cannotServe: string;
}
export interface ManagerMessageReportsStored {
  serial: number;
}
export interface ManagerMessageClusterInfo {
  managers: ManagerAddr[];
  role: string;
  rootCertificates: string;
  issuer?: string | null | undefined;
  renewalSpreadMs: number;
  refusesWorkerImages: boolean;
  export?: ExportSettings | null | undefined;
  wasIssuedOtherRole: boolean;
}
export interface ManagerAddr {
  nodeId: string;
  addr: string;
}
export interface Assignments {
  complete: boolean;
  appliesTo: number;
  version: number;
  self?: NodeSelf | null | undefined;
  putTasks: AssignedTask[];
  removeTasks: string[];
  putRevisions: Revision[];
  removeRevisions: RevisionKey[];
  putPeers: Uint8Array[];
  removePeers: string[];
  putNetworks: NetworkInfo[];
  removeNetworks: string[];
  putServices: Uint8Array[];
  removeServices: string[];
  putEndpoints: Uint8Array[];
  removeEndpoints: string[];
  putFiles: AssignedFile[];
  removeFiles: string[];
  putVolumes: AssignedVolume[];
  removeVolumes: string[];
  putIngressFiles: IngressFile[];
  removeIngressFiles: string[];
}
export interface IngressFile {
  key: string;
  text: string;
}
export interface AssignedFile {
  id: string;
  data: Uint8Array;
  template: boolean;
}
export interface RevisionKey {
  serviceId: string;
  specVersion: number;
}
export interface NodeSelf {
  nodeId: string;
  meshPool: string;
  meshIndex: number;
  dataPathPort: number;
  labels?: StringMap | null | undefined;
  ingress?: IngressSettings | null | undefined;
  wireguard?: WireguardSettings | null | undefined;
  endsBoot?: string | null | undefined;
  reach?: ClusterReach | null | undefined;
}
export interface ClusterReach {
  metadataAddresses?: StringList | null | undefined;
  buildPorts?: StringMap | null | undefined;
}
export interface Reach {
  zone?: string | null | undefined;
  apartOn?: StringList | null | undefined;
  hasMetadata?: boolean | null | undefined;
  nodePorts?: StringList | null | undefined;
  isClosed?: boolean | null | undefined;
  service?: string | null | undefined;
  rules?: NetworkRules | null | undefined;
}
export interface NetworkRules {
  allowFrom?: string | null | undefined;
  allowTo?: string | null | undefined;
  onlyRecords?: boolean | null | undefined;
}
export interface WireguardSettings {
  port: number;
  stage: string;
  keyRotations?: number | null | undefined;
}
export interface IngressSettings {
  httpPort: number;
  httpsPort: number;
  trustedProxies: string[];
  accessLog: boolean;
  acmeThumbprint?: string | null | undefined;
  acmeHosts?: StringList | null | undefined;
  proxyProtocolFrom?: StringList | null | undefined;
  isLeaving?: boolean | null | undefined;
  hasSmallBuffers?: boolean | null | undefined;
  memoryBytesMax?: number | null | undefined;
}
export interface AssignedTask {
  id: string;
  serviceId: string;
  specVersion: number;
  slot: number;
  desired: number;
  state: number;
  networks: NetworkAttachment[];
  released: boolean;
  leavingVersion?: number | null | undefined;
  drainMs?: number | null | undefined;
  routePorts?: AssignedTaskRoutePortList | null | undefined;
  project?: string | null | undefined;
  projectId?: string | null | undefined;
  joinedTaskId?: string | null | undefined;
  preStop?: string | null | undefined;
  replacesHealthy?: boolean | null | undefined;
  nodeHostname?: string | null | undefined;
  hostname?: string | null | undefined;
  qosClass?: string | null | undefined;
  newerFiles?: StringMap | null | undefined;
  restoredFiles?: StringList | null | undefined;
  predecessor?: AssignedTaskPredecessor | null | undefined;
  reach?: Reach | null | undefined;
  lifecycle?: AssignedTaskLifecycle | null | undefined;
}
export interface AssignedTaskPredecessor {
  taskId: string;
  isRestart?: boolean | null | undefined;
  volumePaths?: StringList | null | undefined;
  writtenFilesOn?: string | null | undefined;
}
export interface AssignedTaskRoutePortList {
  items: RouteTargetPort[];
}
export interface AssignedTaskLifecycle {
  unhealthyMsMax?: number | null | undefined;
  isFirstStart?: boolean | null | undefined;
  requiredPorts?: StringList | null | undefined;
  runsOnce?: boolean | null | undefined;
  loopbackPorts?: PortConfigList | null | undefined;
  mayListen?: boolean | null | undefined;
  isNotRestarted?: boolean | null | undefined;
  isNewVersion?: boolean | null | undefined;
}
export interface NetworkPeer {
  nodeId: string;
  meshIndex: number;
  dataPathAddr: string;
  addresses: string[];
  peerAddr: string;
  up: boolean;
  espSession?: string | null | undefined;
  wireguardKey?: string | null | undefined;
  isRelay?: boolean | null | undefined;
  routePorts?: StringList | null | undefined;
}
export interface NetworkInfo {
  id: string;
  name: string;
  driver: string;
  vni: number;
  subnet: string;
  gateway: string;
  internal: boolean;
  attachable: boolean;
  options?: StringMap | null | undefined;
  labels?: StringMap | null | undefined;
  encryption?: NetworkEncryption | null | undefined;
  subnet6?: string | null | undefined;
  perNode?: NetworkSpec | null | undefined;
}
export interface ServiceInfo {
  id: string;
  name: string;
  endpoint?: Endpoint | null | undefined;
  clientAffinity?: boolean | null | undefined;
  preferLocal?: boolean | null | undefined;
  proxyProtocol?: string | null | undefined;
  routeLabels?: StringMap | null | undefined;
  createdAtMs?: number | null | undefined;
  hasComposeNames?: boolean | null | undefined;
  loopbackPorts?: string | null | undefined;
  stack?: string | null | undefined;
  oneOffOf?: string | null | undefined;
  names?: ServiceInfoNamesList | null | undefined;
  isRemoved?: boolean | null | undefined;
  countsAs?: string | null | undefined;
  rules?: NetworkRules | null | undefined;
}
export interface ServiceInfoNames {
  networkId: string;
  aliases: string[];
  arePrivate: boolean;
  reserved: string[];
}
export interface ServiceInfoNamesList {
  items: ServiceInfoNames[];
}
export interface EndpointInfo {
  taskId: string;
  serviceId: string;
  nodeId: string;
  active: boolean;
  networks: NetworkAttachment[];
  meshAddr?: string | null | undefined;
  names: string[];
  slot?: number | null | undefined;
  standby?: boolean | null | undefined;
  routeTarget?: RouteTarget | null | undefined;
  startPhase?: string | null | undefined;
  isShut?: boolean | null | undefined;
  zone?: string | null | undefined;
  countsAs?: string | null | undefined;
}
export interface RouteTarget {
  hostAddr?: string | null | undefined;
  ports: RouteTargetPort[];
  isCanary: boolean;
}
export interface RouteTargetPort {
  route: string;
  port: number;
}
export interface NodeReports {
  managerId: string;
  nodes: NodeReport[];
  settledVersion: number;
  loads: NodeLoad[];
  process: number;
  requests: NodeRequests[];
  wakeServiceIds: string[];
}
export interface NodeRequests {
  nodeId: string;
  requests: Uint8Array;
}
export interface NodeLoad {
  nodeId: string;
  load?: MeasuredLoad | null | undefined;
}
export interface NodeReport {
  nodeId: string;
  alive: boolean;
  gone?: string | null | undefined;
  description?: NodeDescription | null | undefined;
  addr: string;
  networkReadyVersion?: number | null | undefined;
  reports: AgentMessageTaskReport[];
  silentMs: number;
}
export interface NodeReportsReply {
  version: number;
  resend: boolean;
  storeTimeMs: number;
}
export interface DepartureRequest {

}
export interface DepartureReply {
  isNoted: boolean;
  isMoving: boolean;
}
export interface StorageRuns {
  runs: StorageRun[];
}
export interface StorageRun {
  id: number;
  repository: string;
  isBrief: boolean;
  connections: number;
}
export interface ArchiveLogReply {

}
export interface TryRepositoryReply {

}
export interface LeasedVolumes {
  names: string[];
  serving: string[];
  taskIds: string[];
  addresses: ContainerAddress[];
}
export interface ContainerAddress {
  networkId: string;
  address: string;
  nodeId: string;
}
export interface VolumeReport {
  volumes: ReportedVolume[];
}
export interface VolumeReportReply {

}
export interface RepositoryRequest {
  volume: string;
}
export interface RepositoryAccess {
  repository: string;
  password: string;
  env?: StringMap | null | undefined;
  clusterId: string;
  hasBackups: boolean;
  epoch: number;
  mayCreate: boolean;
  rottenPacks: string[];
  line?: Line | null | undefined;
  volumesElsewhere?: StringList | null | undefined;
  uncommentedEnv?: StringMap | null | undefined;
  hostname?: string | null | undefined;
}
export interface Volume {
  stored?: Stored | null | undefined;
  id: string;
  users: VolumeUser[];
  labels?: StringMap | null | undefined;
  data?: VolumeData | null | undefined;
  copies: VolumeCopy[];
  operation?: VolumeOperation | null | undefined;
  outcomes: VolumeOutcome[];
  lastBackup?: VolumeBackup | null | undefined;
  backupSchedule?: BackupSchedule | null | undefined;
  wasRemoved?: boolean | null | undefined;
  lastPause?: LastPause | null | undefined;
  standby?: StandbyCopy | null | undefined;
  createdBy?: string | null | undefined;
  losses?: WriteLossList | null | undefined;
  sharedLabels?: StringMap | null | undefined;
  files?: VolumeFilesList | null | undefined;
  firstStart?: FirstStart | null | undefined;
  servedAtMs?: number | null | undefined;
  servedTaskIds?: StringList | null | undefined;
  mark?: WriteMark | null | undefined;
  log?: DatabaseLog | null | undefined;
}
export interface VolumeFilesList {
  items: VolumeFiles[];
}
export interface VolumeFiles {
  subpath: string;
  image: string;
  isPending?: boolean | null | undefined;
  isRestored?: boolean | null | undefined;
}
export interface WriteLossList {
  items: WriteLoss[];
}
export interface WriteLoss {
  id: number;
  kind: string;
  nodeId: string;
  nodeName: string;
  stamp?: VolumeStamp | null | undefined;
  group: string[];
  atMs: number;
  fromMs: number;
  untilMs?: number | null | undefined;
  earlierCount?: number | null | undefined;
  isAcknowledged?: boolean | null | undefined;
  mark?: WriteMark | null | undefined;
}
export interface StandbyCopy {
  id: number;
  nodeId: string;
  atMs: number;
  pauseMs?: number | null | undefined;
  isFenced?: boolean | null | undefined;
  writers?: StringList | null | undefined;
  mark?: WriteMark | null | undefined;
  chainId?: string | null | undefined;
}
export interface LastPause {
  operationId: number;
  lengthMs: number;
  overruns: number;
}
export interface BackupSchedule {
  rule: string;
  sinceMs: number;
}
export interface VolumeUser {
  serviceId: string;
  isBound: boolean;
  slot?: number | null | undefined;
  overlaps?: boolean | null | undefined;
}
export interface VolumeData {
  stamp?: VolumeStamp | null | undefined;
  state: string;
  nodeId?: string | null | undefined;
  isAdopted?: boolean | null | undefined;
  movedFrom?: string | null | undefined;
  isUnused?: boolean | null | undefined;
  standbyId?: number | null | undefined;
  replacement?: Replacement | null | undefined;
  pendingLoad?: PendingLoad | null | undefined;
  isUnconfirmed?: boolean | null | undefined;
  isHeldBack?: boolean | null | undefined;
  isKept?: boolean | null | undefined;
  copyCheck?: CopyCheck | null | undefined;
  newerCopy?: NewerCopy | null | undefined;
}
export interface CopyCheck {
  sinceMs: number;
  witnesses: Witness[];
}
export interface Witness {
  nodeId?: string | null | undefined;
  count?: number | null | undefined;
}
export interface NewerCopy {
  nodeId?: string | null | undefined;
  generation: number;
}
export interface Replacement {
  kind: string;
  operationId: number;
  atMs: number;
  asOfMs: number;
  former?: FormerFolder | null | undefined;
  isAutomatic?: boolean | null | undefined;
  earlier?: ReplacementRewindList | null | undefined;
  hostname?: string | null | undefined;
  holdsServices?: boolean | null | undefined;
}
export interface ReplacementRewindList {
  items: Rewind[];
}
export interface Rewind {
  kind: string;
  atMs: number;
  asOfMs: number;
  isAutomatic?: boolean | null | undefined;
}
export interface FormerFolder {
  nodeId: string;
  generation: number;
  mark?: WriteMark | null | undefined;
}
export interface PendingLoad {
  from?: BackupChoice | null | undefined;
  interruptions: number;
  triedWith?: string | null | undefined;
}
export interface LoadTasks {
  taskId?: string | null | undefined;
  admitted: string[];
}
export interface VolumeCopy {
  nodeId: string;
  folder?: VolumeFolder | null | undefined;
  asides: AsideFolder[];
  hasStandby?: boolean | null | undefined;
}
export interface VolumeFolder {
  stamp?: VolumeStamp | null | undefined;
  sizeBytes?: number | null | undefined;
  labels?: StringMap | null | undefined;
  hasDriver?: boolean | null | undefined;
  mark?: WriteMark | null | undefined;
  isOutdated?: boolean | null | undefined;
  measuredAtMs?: number | null | undefined;
}
export interface AsideFolder {
  path: string;
  generation: number;
  sinceMs: number;
  untilMs?: number | null | undefined;
  lossId?: number | null | undefined;
  mark?: WriteMark | null | undefined;
}
export interface VolumeOperation {
  id: number;
  kind: string;
  step: string;
  nodeId: string;
  stamp?: VolumeStamp | null | undefined;
  reason: string;
  startedAtMs: number;
  stepAtMs: number;
  bytesPerSecondMax?: number | null | undefined;
  restoreFrom?: BackupChoice | null | undefined;
  status?: OperationStatus | null | undefined;
  sparesData?: boolean | null | undefined;
  isAutomatic?: boolean | null | undefined;
  progressAtMs?: number | null | undefined;
  pausesWith?: StringList | null | undefined;
  standby?: StandbyCopy | null | undefined;
  isForced?: boolean | null | undefined;
  group?: StringList | null | undefined;
  load?: LoadTasks | null | undefined;
  isForDeployment?: boolean | null | undefined;
  replay?: LogReplay | null | undefined;
  base?: LogBase | null | undefined;
  logTarget?: LogTarget | null | undefined;
}
export interface BackupChoice {
  volume: string;
  backupId?: string | null | undefined;
  asidePath?: string | null | undefined;
  lossId?: number | null | undefined;
}
export interface OperationStatus {
  operationId: number;
  step: string;
  isDone: boolean;
  copiedBytes: number;
  totalBytes: number;
  error?: string | null | undefined;
  backup?: VolumeBackup | null | undefined;
  pauseMs?: number | null | undefined;
  asOfMs?: number | null | undefined;
  isInterrupted?: boolean | null | undefined;
  hostname?: string | null | undefined;
  mark?: WriteMark | null | undefined;
  isLogDamaged?: boolean | null | undefined;
}
export interface VolumeOutcome {
  id: number;
  kind: string;
  nodeId: string;
  startedAtMs: number;
  endedAtMs: number;
  error?: string | null | undefined;
  failures: number;
  isAutomatic?: boolean | null | undefined;
  failedNodeIds?: StringList | null | undefined;
}
export interface AssignedVolume {
  id: string;
  users: VolumeUser[];
  labels?: StringMap | null | undefined;
  data?: VolumeData | null | undefined;
  settings?: StringMap | null | undefined;
  operation?: AssignedOperation | null | undefined;
  standby?: StandbyCopy | null | undefined;
  losses?: WriteLossList | null | undefined;
  mark?: WriteMark | null | undefined;
  log?: DatabaseLog | null | undefined;
  logServer?: LogServer | null | undefined;
}
export interface AssignedOperation {
  id: number;
  kind: string;
  step: string;
  nodeId: string;
  stamp?: VolumeStamp | null | undefined;
  reason: string;
  startedAtMs: number;
  stepAtMs: number;
  bytesPerSecondMax?: number | null | undefined;
  restoreFrom?: BackupChoice | null | undefined;
  sparesData?: boolean | null | undefined;
  pausesWith?: StringList | null | undefined;
  standby?: StandbyCopy | null | undefined;
  group?: StringList | null | undefined;
  load?: LoadTasks | null | undefined;
  images: TaskImage[];
  isForDeployment?: boolean | null | undefined;
  replay?: LogReplay | null | undefined;
  base?: LogBase | null | undefined;
  logTarget?: LogTarget | null | undefined;
}
export interface TaskImage {
  image: string;
  registryAuth?: RegistryAuth | null | undefined;
}
export interface ReportedVolume {
  name: string;
  folder?: VolumeFolder | null | undefined;
  asides: AsideFolder[];
  status?: OperationStatus | null | undefined;
  removed?: VolumeStamp | null | undefined;
  hasStandby?: boolean | null | undefined;
  standbyMark?: WriteMark | null | undefined;
  logSource?: LogSource | null | undefined;
  logCopies?: LogCopyList | null | undefined;
}
export interface DatabaseLog {
  kind: string;
  serviceId: string;
  chain?: LogChain | null | undefined;
  claim?: LogClaim | null | undefined;
  source?: LogSource | null | undefined;
  copies: LogCopyOfNode[];
  lastBase?: LastLogBase | null | undefined;
  lastServer?: LastLogServer | null | undefined;
}
export interface LastLogServer {
  image: string;
  mounts: BaseMount[];
}
export interface LastLogBase {
  chainId: string;
  beganAtMs: number;
}
export interface LogChain {
  id: string;
  nodeId: string;
  stamp?: VolumeStamp | null | undefined;
  sinceMs: number;
  isClosed?: boolean | null | undefined;
  isDamaged?: boolean | null | undefined;
}
export interface LogClaim {
  state: string;
  term: number;
  sinceMs: number;
  taskId?: string | null | undefined;
  cause?: string | null | undefined;
  completeUntilMs?: number | null | undefined;
}
export interface LogSource {
  term: number;
  confirmedTerm?: number | null | undefined;
  leave?: LogLeave | null | undefined;
  setup?: LogSetup | null | undefined;
  followedTaskId?: string | null | undefined;
  isBroken?: boolean | null | undefined;
  obstacle?: string | null | undefined;
  outgrownCopyId?: number | null | undefined;
  isClean?: boolean | null | undefined;
  question?: number | null | undefined;
  isBehind?: boolean | null | undefined;
}
export interface LogLeave {
  term: number;
  cause: string;
}
export interface LogSetup {
  chainId: string;
  port: number;
  password: string;
  dataPath: string;
  volumes: string[];
  logPlace?: LogPlace | null | undefined;
}
export interface LogPlace {
  volume: string;
  subpath: string;
}
export interface LogAnswer {
  question: number;
  tail?: string | null | undefined;
}
export interface LogCopy {
  chainId: string;
  isBroken?: boolean | null | undefined;
  error?: string | null | undefined;
  archive?: LogArchive | null | undefined;
  answer?: LogAnswer | null | undefined;
}
export interface LogArchive {
  sinceMs: number;
  untilMs: number;
  uploadedUntilMs: number;
  error?: string | null | undefined;
  hasDropped?: boolean | null | undefined;
}
export interface LogBase {
  kind: string;
  chainId: string;
  image: string;
  dataPath: string;
  mounts: BaseMount[];
}
export interface BaseMount {
  volume: string;
  target: string;
  subpath?: string | null | undefined;
}
export interface LogTarget {
  database?: string | null | undefined;
  untilMs?: number | null | undefined;
}
export interface LogCopyList {
  items: LogCopy[];
}
export interface LogCopyOfNode {
  chainId: string;
  isBroken?: boolean | null | undefined;
  error?: string | null | undefined;
  archive?: LogArchive | null | undefined;
  answer?: LogAnswer | null | undefined;
  nodeId: string;
}
export interface LogServer {
  image?: LogServerImage | null | undefined;
  mounts: BaseMount[];
  task?: LogServerTask | null | undefined;
}
export interface LogServerImage {
  image: string;
  registryAuth?: RegistryAuth | null | undefined;
}
export interface LogServerTask {
  networkId: string;
  networkName: string;
  address: string;
  zone?: string | null | undefined;
  service?: string | null | undefined;
}
export interface LogReplay {
  volume: string;
  chainId: string;
  isComplete?: boolean | null | undefined;
  mayHurry?: boolean | null | undefined;
}
export interface AuditPositions {
  positions: AuditPosition[];
}
export interface AuditPosition {
  origin: string;
  series: string;
  file: number;
  offset: number;
}
export interface AuditPiece {
  at?: AuditPosition | null | undefined;
  data: Uint8Array;
  nodeId: string;
  hostname: string;
  copiedAtMs: number;
}
export interface AuditQuery {
  user: string;
  project: string;
  object: string;
  action: string;
  result: string;
  sinceMs?: number | null | undefined;
  untilMs?: number | null | undefined;
  limit: number;
  scope?: AuditScope | null | undefined;
}
export interface AuditScope {
  projects: AuditedProject[];
}
export interface AuditedProject {
  name: string;
  sinceMs: number;
}
export interface AuditLines {
  lines: string[];
}
export interface AuditFacts {
  user?: string | null | undefined;
  credential?: string | null | undefined;
  object?: string | null | undefined;
  project?: string | null | undefined;
  roles?: string | null | undefined;
}
export interface GetRootCaRequest {

}
export interface GetRootCaReply {
  certificate: string;
  rootCertificates: string;
  crossSigned: string;
  nowMs: number;
}
export interface IssueCertificateRequest {
  csr: string;
  token: string;
  availability: string;
  forNode: string;
  release: string;
}
export interface IssueCertificateReply {
  certificate: string;
  rootCertificates: string;
  nodeId: string;
  role: string;
}
export interface HostCertificate {
  stored?: Stored | null | undefined;
  id: string;
  issued?: HostCertificateIssued | null | undefined;
  order?: HostCertificateOrder | null | undefined;
  dnsRecord?: HostCertificateDnsRecord | null | undefined;
  failure?: IssueFailure | null | undefined;
  isRenewalRequested?: boolean | null | undefined;
  unusedSinceMs?: number | null | undefined;
}
export interface HostCertificateIssued {
  source: string;
  origin: string;
  chain: string;
  key: string;
  issuerName: string;
  notBeforeMs: number;
  notAfterMs: number;
  obtainedAtMs: number;
  advisedRenewalMs?: number | null | undefined;
  nextAdviceMs?: number | null | undefined;
}
export interface HostCertificateOrder {
  accountUrl: string;
  key: string;
  url?: string | null | undefined;
}
export interface HostCertificateDnsRecord {
  name: string;
  value: string;
}
export interface IssueFailure {
  kind: string;
  message: string;
  count: number;
  atMs: number;
  retryAtMs: number;
  inputs: string;
}
export interface CertificateIssuer {
  stored?: Stored | null | undefined;
  id: string;
  key: string;
  root?: string | null | undefined;
  thumbprint?: string | null | undefined;
  account?: CertificateIssuerAccount | null | undefined;
  failure?: IssueFailure | null | undefined;
}
export interface CertificateIssuerAccount {
  directory: string;
  url: string;
  email?: string | null | undefined;
  ordersUrl?: string | null | undefined;
}
export interface ResolveRequest {
  reference: string;
}
export interface ResolveReply {
  found: boolean;
  digest: string;
  mediaType: string;
  size: number;
  platforms: ResolveReplyPlatform[];
  mayHaveMoved: boolean;
  taggedAtMs: number;
  copiedFrom: string;
  hostname: string;
}
export interface ResolveReplyPlatform {
  architecture: string;
  os: string;
  variant: string;
}
export interface HaveRequest {
  digests: string[];
  registry?: string | null | undefined;
}
export interface HaveReply {
  digests: string[];
  readsInProgress: number;
  ofRegistry: string[];
}
export interface ReadRequest {
  digest: string;
  offset: number;
  length: number;
}
export interface ReadChunk {
  data: Uint8Array;
}
export interface TurnRequest {
  digest: string;
  failed: boolean;
}
export interface TurnReply {
  granted: boolean;
  fetching: string[];
}
export interface HttpCall {
  method: string;
  target: string;
  headers: Record<string, string>;
  body: Uint8Array;
  caller?: Caller | null | undefined;
}
export interface HttpReply {
  status: number;
  headers: Record<string, string>;
  body: Uint8Array;
  facts?: AuditFacts | null | undefined;
}
export interface Deployment {
  stored?: Stored | null | undefined;
  id: string;
  stack: string;
  number: number;
  spec?: DeploymentSpec | null | undefined;
  status?: DeploymentStatus | null | undefined;
  author?: string | null | undefined;
}
export interface DeploymentSpec {
  services: ServiceSpec[];
  networks: string[];
  secrets: string[];
  configs: string[];
  keepsOthers: boolean;
  replaces: boolean;
  observeMs: number;
  restores?: number | null | undefined;
  message?: string | null | undefined;
  gitCommit?: string | null | undefined;
  networkSpecs?: DeploymentSpecNetworkSpecList | null | undefined;
  isConfined?: boolean | null | undefined;
  inactive?: StringList | null | undefined;
  mayEnd?: StringList | null | undefined;
  ignoresRequests?: boolean | null | undefined;
  backsUp?: boolean | null | undefined;
  startedAtMs?: number | null | undefined;
  keptLabels?: DeploymentSpecKeptLabelList | null | undefined;
  imagesFrom?: string | null | undefined;
}
export interface DeploymentSpecNetworkSpecList {
  items: NetworkSpec[];
}
export interface DeploymentSpecKeptLabel {
  service: string;
  label: string;
  inFiles?: string | null | undefined;
}
export interface DeploymentSpecKeptLabelList {
  items: DeploymentSpecKeptLabel[];
}
export interface DeploymentStatus {
  stage: string;
  stageSinceMs: number;
  result?: string | null | undefined;
  endedAtMs?: number | null | undefined;
  changed: ChangedService[];
  abortRequested?: boolean | null | undefined;
  failure?: DeploymentFailure | null | undefined;
  existing?: StringList | null | undefined;
  goingBackError?: string | null | undefined;
  backedUpAtMs?: number | null | undefined;
  movedPorts?: StringList | null | undefined;
  writesFiles?: boolean | null | undefined;
  files?: DirectoryVersionList | null | undefined;
  filesBefore?: DirectoryVersionList | null | undefined;
  keptStarts?: StringList | null | undefined;
  unjudged?: StringList | null | undefined;
}
export interface DirectoryVersionList {
  items: DirectoryVersion[];
}
export interface DirectoryVersion {
  volume: string;
  subpath: string;
  image: string;
}
export interface ChangedService {
  name: string;
  serviceId: string;
  action: string;
  before?: ServiceSpec | null | undefined;
  atMs: number;
  isPending?: boolean | null | undefined;
  isLeft?: boolean | null | undefined;
  requestsBefore?: ChangedServiceRequests | null | undefined;
  hasRun?: boolean | null | undefined;
  isKept?: boolean | null | undefined;
  isDeferred?: boolean | null | undefined;
  isCutShort?: boolean | null | undefined;
  wasStep?: boolean | null | undefined;
}
export interface ChangedServiceRequests {
  requests: number;
  serverErrors: number;
}
export interface DeploymentFailure {
  stage: string;
  message: string;
  service?: string | null | undefined;
  task?: FailedTask | null | undefined;
  logLines?: StringList | null | undefined;
}
export interface Stack {
  stored?: Stored | null | undefined;
  id: string;
  expiry?: StackExpiry | null | undefined;
  preview?: StackPreview | null | undefined;
  removal?: StackRemoval | null | undefined;
  isSuspended?: boolean | null | undefined;
}
export interface StackExpiry {
  lifetimeMs: number;
  atMs: number;
  isVacant?: boolean | null | undefined;
}
export interface StackPreview {
  name: string;
  of: string;
}
export interface StackRemoval {
  volumes: string[];
}
export interface ListedNode {
  id: string;
  addresses: string[];
}
export interface AddressList {
  stored?: Stored | null | undefined;
  id: string;
  nodes: ListedNode[];
  isSuspended?: boolean | null | undefined;
}
export interface CachedAddress {
  address: string;
  sinceMs: number;
  ttlSeconds: number;
}
export interface DnsName {
  stored?: Stored | null | undefined;
  id: string;
  state: string;
  zone?: DnsNameZone | null | undefined;
  addresses: string[];
  ttlSeconds: number;
  cached: CachedAddress[];
  foreign: string[];
  inputs?: string | null | undefined;
  isCreated?: boolean | null | undefined;
  unusedSinceMs?: number | null | undefined;
  failure?: DnsNameFailure | null | undefined;
  jobId?: string | null | undefined;
  unconfirmed: string[];
  loss?: string | null | undefined;
}
export interface DnsNameZone {
  name: string;
  id: string;
}
export interface DnsNameFailure {
  sinceMs: number;
  error: string;
}
export interface HistoryCursor {
  serial: number;
}
export interface HistoryFrames {
  frames: HistoryFrame[];
  serial: number;
}
export interface HistoryFrame {
  minutes: number;
  at: number;
  seconds: number;
}
export interface HistoryEntries {
  entries: HistoryEntry[];
}
export interface HistoryEntry {
  kind: string;
  id: string;
  name: string;
  project: string;
  values: number[];
}
export interface HistoryEvents {
  events: string[];
  serial: number;
}
export interface WriteFilesRequest {
  container?: ContainerSpec | null | undefined;
  isRestored: boolean;
}
export interface FetchImageRequest {
  image: string;
  auth?: RegistryAuth | null | undefined;
}
export interface FetchImageReply {
  error: string;
  maySucceedLater: boolean;
}
export interface KeepImagesRequest {
  copy: string;
  auth?: RegistryAuth | null | undefined;
}
export interface KeepImagesReply {
  kept: string[];
  inRegistry: string[];
  needsNoCopy: boolean;
}
export interface FindImageUsesRequest {
  digests: string[];
}
export interface FindImageUsesReply {
  uses: ImageUse[];
}
export interface ImageUse {
  digest: string;
  references: string[];
  usedBy: string;
}
export interface LogRequest {
  taskId: string;
  stdout: boolean;
  stderr: boolean;
  follow: boolean;
  sinceNs: string;
  untilNs: string;
  tail: number;
  wholeLines: boolean;
}
export interface LogRecords {
  records: LogRecord[];
}
export interface LogRecord {
  stderr: boolean;
  at: string;
  data: Uint8Array;
  isBacklog?: boolean | null | undefined;
  isWarning?: boolean | null | undefined;
}
export interface LogSearchRequest {
  names: string[];
  rights?: LogSearchRequestRights | null | undefined;
  text: string;
  pattern: string;
  ignoresCase: boolean;
  fields: string[];
  follow: boolean;
  sinceNs: string;
  untilNs: string;
  tail: number;
  before: number;
  after: number;
}
export interface LogSearchRequestRights {
  nodeId: string;
  allowedServices: string[];
  deniedServices: string[];
  projects: string[];
  projectIds: string[];
}
export interface AccessLogRequest {
  serviceId: string;
  host: string;
  follow: boolean;
  sinceNs: string;
  untilNs: string;
  tail: number;
}
export interface AccessSummaryRequest {
  allServices: boolean;
  serviceIds: string[];
  host: string;
  sinceMs: number;
  untilMs: number;
  byPath: boolean;
}
export interface AccessSummary {
  rows: AccessSummaryRow[];
  beginsAtMs: number;
}
export interface AccessSummaryRow {
  service: string;
  route: string;
  path: string;
  clientErrors: number;
  serverErrors: number;
  latenciesMs: number[];
  counts: number[];
}
export interface SsoProvider {
  stored?: Stored | null | undefined;
  id: string;
  source: string;
  issuer: string;
  ca?: string | null | undefined;
  clientId: string;
  clientSecret?: string | null | undefined;
  redirectUri: string;
  scopes: string[];
  nameClaim: string;
  groupsClaim: string;
  loginMs: number;
  groups: GroupRights[];
}
export interface GroupRights {
  group: string;
  rights?: Rights | null | undefined;
}
export interface TrustRule {
  stored?: Stored | null | undefined;
  id: string;
  source: string;
  issuer: string;
  ca?: string | null | undefined;
  audience: string;
  repository?: ClaimValue | null | undefined;
  conditions: ClaimValue[];
  nameClaim: string;
  actorClaim: string;
  rights?: Rights | null | undefined;
}
export interface ClaimValue {
  claim: string;
  value: string;
}
export interface SpentToken {
  stored?: Stored | null | undefined;
  id: string;
  rule: string;
  expiresAtMs: number;
}
export interface Project {
  stored?: Stored | null | undefined;
  id: string;
  hosts: string[];
  ports: string[];
  exceptions: string[];
  quota?: Quota | null | undefined;
  hasFixedStacks?: boolean | null | undefined;
  previewDomain?: string | null | undefined;
  lifetimeMsMax?: number | null | undefined;
}
export interface Quota {
  nanoCpus?: number | null | undefined;
  memoryBytes?: number | null | undefined;
  replicas?: number | null | undefined;
}
export interface Owner {
  stored?: Stored | null | undefined;
  id: string;
  project: string;
  maker?: Maker | null | undefined;
}
export interface RaftEntry {
  type: number;
  term: number;
  index: number;
  data: Uint8Array;
}
export interface RaftConfState {
  voters: number[];
  learners: number[];
  votersOutgoing: number[];
  learnersNext: number[];
  autoLeave: boolean;
}
export interface RaftSnapshotMeta {
  index: number;
  term: number;
  confState?: RaftConfState | null | undefined;
  members: RaftMember[];
  nextRaftId: number;
}
export interface RaftMessage {
  type: number;
  to: number;
  from: number;
  term: number;
  logTerm: number;
  index: number;
  entries: RaftEntry[];
  commit: number;
  vote: number;
  snapshot?: RaftSnapshotMeta | null | undefined;
  reject: boolean;
  rejectHint: number;
  context: Uint8Array;
}
export interface RaftMember {
  raftId: number;
  nodeId: string;
  raftAddr: string;
  controlAddr: string;
}
export interface RaftBatch {
  messages: RaftMessage[];
  sender?: RaftMember | null | undefined;
  release: string;
}
export interface RaftSnapshotChunk {
  message?: RaftMessage | null | undefined;
  data: Uint8Array;
  offset: number;
  last: boolean;
}
export interface RaftSnapshotAck {
  nextOffset: number;
}
export interface RaftRefusal {
  code: string;
  message: string;
}
export interface RaftFrame {
  batch?: RaftBatch | null | undefined;
  chunk?: RaftSnapshotChunk | null | undefined;
  ack?: RaftSnapshotAck | null | undefined;
  refusal?: RaftRefusal | null | undefined;
}
export interface RaftJoinRequest {
  nodeId: string;
  raftAddr: string;
  controlAddr: string;
}
export interface RaftJoinReply {
  raftId: number;
  members: RaftMember[];
}
export interface RaftLeaveRequest {
  nodeId: string;
}
export interface RaftLeaveReply {

}
export interface RaftStandingRequest {

}
export interface RaftStandingReply {
  nodeId: string;
  term: number;
  leader: string;
  commitIndex: number;
  appliedIndex: number;
  snapshotIndex: number;
  diskBytes: number;
  fsync?: RaftLatency | null | undefined;
  tickLate?: RaftLatency | null | undefined;
  leaderlessSinceMs?: number | null | undefined;
  epoch: number;
  diskFull: boolean;
}
export interface RaftLatency {
  count: number;
  p50Ms: number;
  p99Ms: number;
}
export interface RelayRequest {
  start?: RelayStart | null | undefined;
  data: Uint8Array;
}
export interface RelayStart {
  taskId: string;
  caller?: Caller | null | undefined;
  task?: RelayedTask | null | undefined;
  forBuilds?: boolean | null | undefined;
  builderId?: string | null | undefined;
  buildId?: string | null | undefined;
}
export interface RelayedTask {
  id: string;
  serviceId: string;
  project: string;
  mayEnter: boolean;
}
export interface RelayReply {
  data: Uint8Array;
}
export interface StoreBuildRequest {
  buildId: string;
  names: string[];
  digest: string;
}
export interface RecordBuildRequest {
  buildId: string;
  names: string;
  status: number;
}
export interface BuildResultReply {

}
export interface WatchCallerRequest {
  taskId: string;
}
export interface FindProjectsRequest {
  taskId: string;
  kind: string;
  names: string[];
}
export interface FindProjectsReply {
  projects: string[];
}
export interface CheckEntryRequest {
  taskId: string;
  enteredTaskId: string;
}
export interface CheckEntryReply {

}
export interface LogEntry {
  format: number;
  transactions: Transaction[];
  part?: TransactionPart | null | undefined;
}
export interface TransactionPart {
  proposer: number;
  serial: number;
  number: number;
  count: number;
  data: Uint8Array;
}
export interface Transaction {
  proposer: number;
  serial: number;
  atMs: number;
  expects: Expectation[];
  changes: Change[];
  needs?: string | null | undefined;
  author?: string | null | undefined;
  verdicts: SetVerdict[];
}
export interface SetVerdict {
  serviceId: string;
  specVersion: number;
  verdict?: Verdict | null | undefined;
}
export interface Expectation {
  table: string;
  id: string;
  version: number;
}
export interface Change {
  putCluster?: Cluster | null | undefined;
  putNode?: Node | null | undefined;
  putService?: Service | null | undefined;
  putNetwork?: Network | null | undefined;
  createTask?: ChangeCreateTask | null | undefined;
  allocateTask?: ChangeAllocateTask | null | undefined;
  assignTask?: ChangeAssignTask | null | undefined;
  setDesired?: ChangeSetDesired | null | undefined;
  setTaskStatus?: ChangeSetTaskStatus | null | undefined;
  releaseTask?: ChangeReleaseTask | null | undefined;
  allocateService?: ChangeAllocateService | null | undefined;
  setUpdateStatus?: ChangeSetUpdateStatus | null | undefined;
  rollBackService?: ChangeRollBackService | null | undefined;
  allocateNetwork?: ChangeAllocateNetwork | null | undefined;
  allocateNode?: ChangeAllocateNode | null | undefined;
  setNodeStatus?: ChangeSetNodeStatus | null | undefined;
  setManagerStatus?: ChangeSetManagerStatus | null | undefined;
  setNodeRole?: ChangeSetNodeRole | null | undefined;
  delete?: ChangeDelete | null | undefined;
  setNodeSpec?: ChangeSetNodeSpec | null | undefined;
  putSecret?: StoredFile | null | undefined;
  putConfig?: StoredFile | null | undefined;
  putAttachment?: ContainerAttachment | null | undefined;
  allocateAttachment?: ChangeAllocateAttachment | null | undefined;
  keepRevisions?: ChangeKeepRevisions | null | undefined;
  setRebalancing?: ChangeSetRebalancing | null | undefined;
  setJobSchedule?: ChangeSetJobSchedule | null | undefined;
  scaleService?: ChangeScaleService | null | undefined;
  annotateSpec?: ChangeAnnotateSpec | null | undefined;
  setAsleep?: ChangeSetAsleep | null | undefined;
  setStopped?: ChangeSetStopped | null | undefined;
  setSeenAs?: ChangeSetSeenAs | null | undefined;
  shiftTimes?: ChangeShiftTimes | null | undefined;
  putVolume?: Volume | null | undefined;
  putDeployment?: Deployment | null | undefined;
  setDeploymentStatus?: ChangeSetDeploymentStatus | null | undefined;
  putCertificate?: HostCertificate | null | undefined;
  putIssuer?: CertificateIssuer | null | undefined;
  putProject?: Project | null | undefined;
  putOwner?: Owner | null | undefined;
  putAccessPort?: AccessPort | null | undefined;
  putUser?: User | null | undefined;
  putCredential?: Credential | null | undefined;
  putSsoProvider?: SsoProvider | null | undefined;
  putTrustRule?: TrustRule | null | undefined;
  putSpentToken?: SpentToken | null | undefined;
  putAlert?: Alert | null | undefined;
  putAlertReceiver?: AlertReceiver | null | undefined;
  putAlertSilence?: AlertSilence | null | undefined;
  putStack?: Stack | null | undefined;
  putHostname?: KeptHostname | null | undefined;
  putRestoreTest?: RestoreTest | null | undefined;
  putMemoryEstimate?: MemoryEstimate | null | undefined;
  putAddressList?: AddressList | null | undefined;
  putDnsName?: DnsName | null | undefined;
}
export interface ChangeCreateTask {
  serviceId: string;
  slot: number;
  nodeId?: string | null | undefined;
  desired: number;
  startAfterMs?: number | null | undefined;
  attempt?: number | null | undefined;
  specVersion?: number | null | undefined;
}
export interface ChangeAllocateTask {
  taskId: string;
  networks: NetworkAttachment[];
}
export interface ChangeAssignTask {
  taskId: string;
  nodeId: string;
  joinedTaskId?: string | null | undefined;
}
export interface ChangeSetDesired {
  taskId: string;
  desired: number;
}
export interface ChangeSetTaskStatus {
  taskId: string;
  status?: TaskStatus | null | undefined;
}
export interface ChangeReleaseTask {
  taskId: string;
}
export interface ChangeAllocateService {
  serviceId: string;
  endpoint?: Endpoint | null | undefined;
}
export interface ChangeSetUpdateStatus {
  serviceId: string;
  update?: UpdateStatus | null | undefined;
}
export interface ChangeRollBackService {
  serviceId: string;
  update?: UpdateStatus | null | undefined;
  specVersion?: number | null | undefined;
}
export interface ChangeScaleService {
  serviceId: string;
  replicas: number;
  reason: string;
}
export interface ChangeSetRebalancing {
  serviceId: string;
  on: boolean;
}
export interface ChangeSetSeenAs {
  serviceId: string;
  role?: string | null | undefined;
}
export interface ChangeSetStopped {
  serviceId: string;
  on: boolean;
}
export interface ChangeSetAsleep {
  serviceId: string;
  on: boolean;
}
export interface ChangeAllocateNetwork {
  networkId: string;
  vni?: number | null | undefined;
  ipam?: IpamConfigList | null | undefined;
}
export interface ChangeAllocateNode {
  nodeId: string;
  meshIndex: number;
}
export interface ChangeSetNodeStatus {
  nodeId: string;
  status?: NodeStatus | null | undefined;
  description?: NodeDescription | null | undefined;
}
export interface ChangeSetManagerStatus {
  nodeId: string;
  manager?: ManagerStatus | null | undefined;
}
export interface ChangeSetNodeRole {
  nodeId: string;
  role: string;
  certificateExpiresAtMs: number;
  certificateKey?: string | null | undefined;
}
export interface ChangeDelete {
  table: string;
  id: string;
}
export interface ChangeSetNodeSpec {
  nodeId: string;
  spec?: NodeSpec | null | undefined;
}
export interface ChangeAllocateAttachment {
  attachmentId: string;
  address: string;
}
export interface ChangeKeepRevisions {

}
export interface ChangeShiftTimes {
  byMs: number;
  afterMs: number;
  withReboots?: boolean | null | undefined;
}
export interface ChangeSetJobSchedule {
  serviceId: string;
  schedule?: JobSchedule | null | undefined;
}
export interface ChangeAnnotateSpec {
  serviceId: string;
  deployment?: number | null | undefined;
  withoutRun?: boolean | null | undefined;
  update?: UpdateStatus | null | undefined;
  author?: string | null | undefined;
  isRestart?: boolean | null | undefined;
}
export interface ChangeSetDeploymentStatus {
  deploymentId: string;
  status?: DeploymentStatus | null | undefined;
}
export interface SnapshotRecord {
  header?: SnapshotRecordHeader | null | undefined;
  cluster?: Cluster | null | undefined;
  node?: Node | null | undefined;
  service?: Service | null | undefined;
  network?: Network | null | undefined;
  revision?: Revision | null | undefined;
  task?: Task | null | undefined;
  trailer?: SnapshotRecordTrailer | null | undefined;
  taskPage?: TaskPage | null | undefined;
  keptPart?: SnapshotRecordKeptPart | null | undefined;
  secret?: StoredFile | null | undefined;
  config?: StoredFile | null | undefined;
  attachment?: ContainerAttachment | null | undefined;
  volume?: Volume | null | undefined;
  deployment?: Deployment | null | undefined;
  certificate?: HostCertificate | null | undefined;
  issuer?: CertificateIssuer | null | undefined;
  project?: Project | null | undefined;
  owner?: Owner | null | undefined;
  accessPort?: AccessPort | null | undefined;
  user?: User | null | undefined;
  credential?: Credential | null | undefined;
  ssoProvider?: SsoProvider | null | undefined;
  trustRule?: TrustRule | null | undefined;
  spentToken?: SpentToken | null | undefined;
  alert?: Alert | null | undefined;
  alertReceiver?: AlertReceiver | null | undefined;
  alertSilence?: AlertSilence | null | undefined;
  stack?: Stack | null | undefined;
  hostname?: KeptHostname | null | undefined;
  restoreTest?: RestoreTest | null | undefined;
  memoryEstimate?: MemoryEstimate | null | undefined;
  addressList?: AddressList | null | undefined;
  dnsName?: DnsName | null | undefined;
}
export interface SnapshotRecordHeader {
  format: number;
  version: number;
  needs?: string | null | undefined;
}
export interface SnapshotRecordTrailer {
  rows: number;
}
export interface SnapshotRecordKeptPart {
  term: number;
  part?: TransactionPart | null | undefined;
}
export interface MemoryEstimate {
  stored?: Stored | null | undefined;
  id: string;
  bytes: number;
}
export interface KeptHostname {
  stored?: Stored | null | undefined;
  id: string;
  name: string;
}
export interface RestoreTest {
  stored?: Stored | null | undefined;
  id: string;
  schedule?: RestoreTestSchedule | null | undefined;
  run?: RestoreTestRun | null | undefined;
  last?: RestoreTestResult | null | undefined;
  lastSuccess?: RestoreTestResult | null | undefined;
  lastCopy?: RestoreTestResult | null | undefined;
}
export interface RestoreTestSchedule {
  rules: string[];
  sinceMs: number;
}
export interface RestoreTestRun {
  id: string;
  copy: string;
  stage: string;
  sinceMs: number;
  timeoutMs: number;
  checks: RestoreTestRunCheck[];
  isConfined?: boolean | null | undefined;
  momentAtMs?: number | null | undefined;
  volumes: string[];
  mounted: string[];
  warnings: string[];
  isKept?: boolean | null | undefined;
  untilMs?: number | null | undefined;
}
export interface RestoreTestRunCheck {
  command: string;
  service: string;
}
export interface RestoreTestResult {
  id: string;
  endedAtMs: number;
  tookMs: number;
  hasCheck: boolean;
  momentAtMs?: number | null | undefined;
  volumes: string[];
  warnings: string[];
  error?: string | null | undefined;
  logLines: string[];
}
export interface TaskPage {
  names: string[];
  words: string[];
  ids: Uint8Array;
  services: Uint8Array;
  nodes: Uint8Array;
  specVersions: Uint8Array;
  slots: Uint8Array;
  states: Uint8Array;
  desired: Uint8Array;
  bodyLengths: Uint8Array;
  bodies: Uint8Array;
}
export interface PassRequest {
  start?: PassStart | null | undefined;
  data: Uint8Array;
}
export interface PassStart {
  volume: string;
  operationId: number;
  isLast: boolean;
}
export interface PassReply {
  data: Uint8Array;
  end?: PassEnd | null | undefined;
}
export interface PassEnd {
  code: number;
  stderr: string;
}
export interface Messages {
  Grant: Grant;
  Rights: Rights;
  Caller: Caller;
  RightsLoss: RightsLoss;
  ExternalIdentity: ExternalIdentity;
  Maker: Maker;
  AccessPort: AccessPort;
  User: User;
  Credential: Credential;
  Stored: Stored;
  Cluster: Cluster;
  ClusterWireguard: ClusterWireguard;
  NodeWireguard: NodeWireguard;
  NodeReboot: NodeReboot;
  ExportSettings: ExportSettings;
  ManagersBackup: ManagersBackup;
  Line: Line;
  Ancestor: Ancestor;
  RepositoryCheckList: RepositoryCheckList;
  RepositoryCheck: RepositoryCheck;
  BackupFailure: BackupFailure;
  WriteMark: WriteMark;
  VolumeStamp: VolumeStamp;
  VolumeBackup: VolumeBackup;
  BackupSeries: BackupSeries;
  RootCa: RootCa;
  RootRotation: RootRotation;
  Node: Node;
  FirstStart: FirstStart;
  NodeFirstStartList: NodeFirstStartList;
  NodeFirstStart: NodeFirstStart;
  NodeDescription: NodeDescription;
  NodeDescriptionPlugin: NodeDescriptionPlugin;
  NodeDescriptionPluginList: NodeDescriptionPluginList;
  NodeTls: NodeTls;
  NodeStatus: NodeStatus;
  ManagerStatus: ManagerStatus;
  Service: Service;
  ServiceScaling: ServiceScaling;
  JobSchedule: JobSchedule;
  JobRun: JobRun;
  Endpoint: Endpoint;
  VirtualIp: VirtualIp;
  UpdateStatus: UpdateStatus;
  Revision: Revision;
  Verdict: Verdict;
  VerdictCause: VerdictCause;
  FailedTask: FailedTask;
  Task: Task;
  TaskStatus: TaskStatus;
  TaskStatusContainer: TaskStatusContainer;
  TaskStatusOomKill: TaskStatusOomKill;
  MountWriteList: MountWriteList;
  MountWrite: MountWrite;
  PortNumberList: PortNumberList;
  NetworkAttachment: NetworkAttachment;
  Network: Network;
  NetworkEncryption: NetworkEncryption;
  NetworkKey: NetworkKey;
  StoredFile: StoredFile;
  ContainerAttachment: ContainerAttachment;
  StringList: StringList;
  StringMap: StringMap;
  ServiceSpec: ServiceSpec;
  ServiceMode: ServiceMode;
  ServiceModeReplicated: ServiceModeReplicated;
  ServiceModeGlobal: ServiceModeGlobal;
  ServiceModeReplicatedJob: ServiceModeReplicatedJob;
  ServiceModeGlobalJob: ServiceModeGlobalJob;
  UpdateConfig: UpdateConfig;
  TaskSpec: TaskSpec;
  PinnedImage: PinnedImage;
  Driver: Driver;
  NetworkAttachmentConfigList: NetworkAttachmentConfigList;
  NetworkAttachmentConfig: NetworkAttachmentConfig;
  RestartPolicy: RestartPolicy;
  Placement: Placement;
  PlatformList: PlatformList;
  Platform: Platform;
  ResourceRequirements: ResourceRequirements;
  Resources: Resources;
  ResourceLimits: ResourceLimits;
  GenericResourceList: GenericResourceList;
  GenericResource: GenericResource;
  ContainerSpec: ContainerSpec;
  DeviceMappingList: DeviceMappingList;
  DeviceMapping: DeviceMapping;
  FileReferenceList: FileReferenceList;
  FileReference: FileReference;
  FileReferenceTarget: FileReferenceTarget;
  FileReferenceEnvironment: FileReferenceEnvironment;
  FileReferenceOrigin: FileReferenceOrigin;
  FileSpec: FileSpec;
  RegistryAuth: RegistryAuth;
  Privileges: Privileges;
  PrivilegesSeccomp: PrivilegesSeccomp;
  PrivilegesApparmor: PrivilegesApparmor;
  PrivilegesSelinuxContext: PrivilegesSelinuxContext;
  Healthcheck: Healthcheck;
  DnsConfig: DnsConfig;
  UlimitList: UlimitList;
  Ulimit: Ulimit;
  MountList: MountList;
  Mount: Mount;
  MountBind: MountBind;
  MountVolumeDriver: MountVolumeDriver;
  MountVolume: MountVolume;
  MountTmpfsOptions: MountTmpfsOptions;
  MountTmpfs: MountTmpfs;
  MountImage: MountImage;
  EndpointSpec: EndpointSpec;
  PortConfigList: PortConfigList;
  PortConfig: PortConfig;
  NodeSpec: NodeSpec;
  NetworkSpec: NetworkSpec;
  IpamOptions: IpamOptions;
  IpamConfigList: IpamConfigList;
  IpamConfig: IpamConfig;
  ClusterSpec: ClusterSpec;
  ExternalCa: ExternalCa;
  ExternalCaList: ExternalCaList;
  Alert: Alert;
  AlertSubject: AlertSubject;
  AlertEffect: AlertEffect;
  AlertDelivery: AlertDelivery;
  AlertReceiver: AlertReceiver;
  AlertReceiverSecret: AlertReceiverSecret;
  AlertReceiverFailure: AlertReceiverFailure;
  AlertReceiverDeployments: AlertReceiverDeployments;
  AlertSilence: AlertSilence;
  AttachRequest: AttachRequest;
  AttachReply: AttachReply;
  DetachRequest: DetachRequest;
  DetachReply: DetachReply;
  FindNetworkRequest: FindNetworkRequest;
  FindNetworkReply: FindNetworkReply;
  StandbyRequest: StandbyRequest;
  StandbyReply: StandbyReply;
  AgentMessage: AgentMessage;
  AgentMessageHello: AgentMessageHello;
  AgentMessageKnown: AgentMessageKnown;
  AgentMessageHeartbeat: AgentMessageHeartbeat;
  AgentMessageWake: AgentMessageWake;
  AgentMessageTaskReport: AgentMessageTaskReport;
  AgentMessageReports: AgentMessageReports;
  AgentMessageNetworkReady: AgentMessageNetworkReady;
  AgentMessageGoodbye: AgentMessageGoodbye;
  MeasuredLoad: MeasuredLoad;
  MachineLoad: MachineLoad;
  Traffic: Traffic;
  TaskLoads: TaskLoads;
  TaskLoad: TaskLoad;
  ConnectionCounts: ConnectionCounts;
  MeasuredRequests: MeasuredRequests;
  ServiceRequests: ServiceRequests;
  TaskRequests: TaskRequests;
  ManagerMessage: ManagerMessage;
  ManagerMessageWelcome: ManagerMessageWelcome;
  ManagerMessageServing: ManagerMessageServing;
  ManagerMessageReportsStored: ManagerMessageReportsStored;
  ManagerMessageClusterInfo: ManagerMessageClusterInfo;
  ManagerAddr: ManagerAddr;
  Assignments: Assignments;
  IngressFile: IngressFile;
  AssignedFile: AssignedFile;
  RevisionKey: RevisionKey;
  NodeSelf: NodeSelf;
  ClusterReach: ClusterReach;
  Reach: Reach;
  NetworkRules: NetworkRules;
  WireguardSettings: WireguardSettings;
  IngressSettings: IngressSettings;
  AssignedTask: AssignedTask;
  AssignedTaskPredecessor: AssignedTaskPredecessor;
  AssignedTaskRoutePortList: AssignedTaskRoutePortList;
  AssignedTaskLifecycle: AssignedTaskLifecycle;
  NetworkPeer: NetworkPeer;
  NetworkInfo: NetworkInfo;
  ServiceInfo: ServiceInfo;
  ServiceInfoNames: ServiceInfoNames;
  ServiceInfoNamesList: ServiceInfoNamesList;
  EndpointInfo: EndpointInfo;
  RouteTarget: RouteTarget;
  RouteTargetPort: RouteTargetPort;
  NodeReports: NodeReports;
  NodeRequests: NodeRequests;
  NodeLoad: NodeLoad;
  NodeReport: NodeReport;
  NodeReportsReply: NodeReportsReply;
  DepartureRequest: DepartureRequest;
  DepartureReply: DepartureReply;
  StorageRuns: StorageRuns;
  StorageRun: StorageRun;
  ArchiveLogReply: ArchiveLogReply;
  TryRepositoryReply: TryRepositoryReply;
  LeasedVolumes: LeasedVolumes;
  ContainerAddress: ContainerAddress;
  VolumeReport: VolumeReport;
  VolumeReportReply: VolumeReportReply;
  RepositoryRequest: RepositoryRequest;
  RepositoryAccess: RepositoryAccess;
  Volume: Volume;
  VolumeFilesList: VolumeFilesList;
  VolumeFiles: VolumeFiles;
  WriteLossList: WriteLossList;
  WriteLoss: WriteLoss;
  StandbyCopy: StandbyCopy;
  LastPause: LastPause;
  BackupSchedule: BackupSchedule;
  VolumeUser: VolumeUser;
  VolumeData: VolumeData;
  CopyCheck: CopyCheck;
  Witness: Witness;
  NewerCopy: NewerCopy;
  Replacement: Replacement;
  ReplacementRewindList: ReplacementRewindList;
  Rewind: Rewind;
  FormerFolder: FormerFolder;
  PendingLoad: PendingLoad;
  LoadTasks: LoadTasks;
  VolumeCopy: VolumeCopy;
  VolumeFolder: VolumeFolder;
  AsideFolder: AsideFolder;
  VolumeOperation: VolumeOperation;
  BackupChoice: BackupChoice;
  OperationStatus: OperationStatus;
  VolumeOutcome: VolumeOutcome;
  AssignedVolume: AssignedVolume;
  AssignedOperation: AssignedOperation;
  TaskImage: TaskImage;
  ReportedVolume: ReportedVolume;
  DatabaseLog: DatabaseLog;
  LastLogServer: LastLogServer;
  LastLogBase: LastLogBase;
  LogChain: LogChain;
  LogClaim: LogClaim;
  LogSource: LogSource;
  LogLeave: LogLeave;
  LogSetup: LogSetup;
  LogPlace: LogPlace;
  LogAnswer: LogAnswer;
  LogCopy: LogCopy;
  LogArchive: LogArchive;
  LogBase: LogBase;
  BaseMount: BaseMount;
  LogTarget: LogTarget;
  LogCopyList: LogCopyList;
  LogCopyOfNode: LogCopyOfNode;
  LogServer: LogServer;
  LogServerImage: LogServerImage;
  LogServerTask: LogServerTask;
  LogReplay: LogReplay;
  AuditPositions: AuditPositions;
  AuditPosition: AuditPosition;
  AuditPiece: AuditPiece;
  AuditQuery: AuditQuery;
  AuditScope: AuditScope;
  AuditedProject: AuditedProject;
  AuditLines: AuditLines;
  AuditFacts: AuditFacts;
  GetRootCaRequest: GetRootCaRequest;
  GetRootCaReply: GetRootCaReply;
  IssueCertificateRequest: IssueCertificateRequest;
  IssueCertificateReply: IssueCertificateReply;
  HostCertificate: HostCertificate;
  HostCertificateIssued: HostCertificateIssued;
  HostCertificateOrder: HostCertificateOrder;
  HostCertificateDnsRecord: HostCertificateDnsRecord;
  IssueFailure: IssueFailure;
  CertificateIssuer: CertificateIssuer;
  CertificateIssuerAccount: CertificateIssuerAccount;
  ResolveRequest: ResolveRequest;
  ResolveReply: ResolveReply;
  ResolveReplyPlatform: ResolveReplyPlatform;
  HaveRequest: HaveRequest;
  HaveReply: HaveReply;
  ReadRequest: ReadRequest;
  ReadChunk: ReadChunk;
  TurnRequest: TurnRequest;
  TurnReply: TurnReply;
  HttpCall: HttpCall;
  HttpReply: HttpReply;
  Deployment: Deployment;
  DeploymentSpec: DeploymentSpec;
  DeploymentSpecNetworkSpecList: DeploymentSpecNetworkSpecList;
  DeploymentSpecKeptLabel: DeploymentSpecKeptLabel;
  DeploymentSpecKeptLabelList: DeploymentSpecKeptLabelList;
  DeploymentStatus: DeploymentStatus;
  DirectoryVersionList: DirectoryVersionList;
  DirectoryVersion: DirectoryVersion;
  ChangedService: ChangedService;
  ChangedServiceRequests: ChangedServiceRequests;
  DeploymentFailure: DeploymentFailure;
  Stack: Stack;
  StackExpiry: StackExpiry;
  StackPreview: StackPreview;
  StackRemoval: StackRemoval;
  ListedNode: ListedNode;
  AddressList: AddressList;
  CachedAddress: CachedAddress;
  DnsName: DnsName;
  DnsNameZone: DnsNameZone;
  DnsNameFailure: DnsNameFailure;
  HistoryCursor: HistoryCursor;
  HistoryFrames: HistoryFrames;
  HistoryFrame: HistoryFrame;
  HistoryEntries: HistoryEntries;
  HistoryEntry: HistoryEntry;
  HistoryEvents: HistoryEvents;
  WriteFilesRequest: WriteFilesRequest;
  FetchImageRequest: FetchImageRequest;
  FetchImageReply: FetchImageReply;
  KeepImagesRequest: KeepImagesRequest;
  KeepImagesReply: KeepImagesReply;
  FindImageUsesRequest: FindImageUsesRequest;
  FindImageUsesReply: FindImageUsesReply;
  ImageUse: ImageUse;
  LogRequest: LogRequest;
  LogRecords: LogRecords;
  LogRecord: LogRecord;
  LogSearchRequest: LogSearchRequest;
  LogSearchRequestRights: LogSearchRequestRights;
  AccessLogRequest: AccessLogRequest;
  AccessSummaryRequest: AccessSummaryRequest;
  AccessSummary: AccessSummary;
  AccessSummaryRow: AccessSummaryRow;
  SsoProvider: SsoProvider;
  GroupRights: GroupRights;
  TrustRule: TrustRule;
  ClaimValue: ClaimValue;
  SpentToken: SpentToken;
  Project: Project;
  Quota: Quota;
  Owner: Owner;
  RaftEntry: RaftEntry;
  RaftConfState: RaftConfState;
  RaftSnapshotMeta: RaftSnapshotMeta;
  RaftMessage: RaftMessage;
  RaftMember: RaftMember;
  RaftBatch: RaftBatch;
  RaftSnapshotChunk: RaftSnapshotChunk;
  RaftSnapshotAck: RaftSnapshotAck;
  RaftRefusal: RaftRefusal;
  RaftFrame: RaftFrame;
  RaftJoinRequest: RaftJoinRequest;
  RaftJoinReply: RaftJoinReply;
  RaftLeaveRequest: RaftLeaveRequest;
  RaftLeaveReply: RaftLeaveReply;
  RaftStandingRequest: RaftStandingRequest;
  RaftStandingReply: RaftStandingReply;
  RaftLatency: RaftLatency;
  RelayRequest: RelayRequest;
  RelayStart: RelayStart;
  RelayedTask: RelayedTask;
  RelayReply: RelayReply;
  StoreBuildRequest: StoreBuildRequest;
  RecordBuildRequest: RecordBuildRequest;
  BuildResultReply: BuildResultReply;
  WatchCallerRequest: WatchCallerRequest;
  FindProjectsRequest: FindProjectsRequest;
  FindProjectsReply: FindProjectsReply;
  CheckEntryRequest: CheckEntryRequest;
  CheckEntryReply: CheckEntryReply;
  LogEntry: LogEntry;
  TransactionPart: TransactionPart;
  Transaction: Transaction;
  SetVerdict: SetVerdict;
  Expectation: Expectation;
  Change: Change;
  ChangeCreateTask: ChangeCreateTask;
  ChangeAllocateTask: ChangeAllocateTask;
  ChangeAssignTask: ChangeAssignTask;
  ChangeSetDesired: ChangeSetDesired;
  ChangeSetTaskStatus: ChangeSetTaskStatus;
  ChangeReleaseTask: ChangeReleaseTask;
  ChangeAllocateService: ChangeAllocateService;
  ChangeSetUpdateStatus: ChangeSetUpdateStatus;
  ChangeRollBackService: ChangeRollBackService;
  ChangeScaleService: ChangeScaleService;
  ChangeSetRebalancing: ChangeSetRebalancing;
  ChangeSetSeenAs: ChangeSetSeenAs;
  ChangeSetStopped: ChangeSetStopped;
  ChangeSetAsleep: ChangeSetAsleep;
  ChangeAllocateNetwork: ChangeAllocateNetwork;
  ChangeAllocateNode: ChangeAllocateNode;
  ChangeSetNodeStatus: ChangeSetNodeStatus;
  ChangeSetManagerStatus: ChangeSetManagerStatus;
  ChangeSetNodeRole: ChangeSetNodeRole;
  ChangeDelete: ChangeDelete;
  ChangeSetNodeSpec: ChangeSetNodeSpec;
  ChangeAllocateAttachment: ChangeAllocateAttachment;
  ChangeKeepRevisions: ChangeKeepRevisions;
  ChangeShiftTimes: ChangeShiftTimes;
  ChangeSetJobSchedule: ChangeSetJobSchedule;
  ChangeAnnotateSpec: ChangeAnnotateSpec;
  ChangeSetDeploymentStatus: ChangeSetDeploymentStatus;
  SnapshotRecord: SnapshotRecord;
  SnapshotRecordHeader: SnapshotRecordHeader;
  SnapshotRecordTrailer: SnapshotRecordTrailer;
  SnapshotRecordKeptPart: SnapshotRecordKeptPart;
  MemoryEstimate: MemoryEstimate;
  KeptHostname: KeptHostname;
  RestoreTest: RestoreTest;
  RestoreTestSchedule: RestoreTestSchedule;
  RestoreTestRun: RestoreTestRun;
  RestoreTestRunCheck: RestoreTestRunCheck;
  RestoreTestResult: RestoreTestResult;
  TaskPage: TaskPage;
  PassRequest: PassRequest;
  PassStart: PassStart;
  PassReply: PassReply;
  PassEnd: PassEnd;
}
export interface Services {
  Attachments: {
    Attach: { request: AttachRequest; response: AttachReply; requestStream: false; responseStream: false };
    Detach: { request: DetachRequest; response: DetachReply; requestStream: false; responseStream: false };
    Find: { request: FindNetworkRequest; response: FindNetworkReply; requestStream: false; responseStream: false };
  };
  Dispatcher: {
    Session: { request: AgentMessage; response: ManagerMessage; requestStream: true; responseStream: true };
    Standby: { request: StandbyRequest; response: StandbyReply; requestStream: false; responseStream: false };
  };
  LeaderReports: {
    Report: { request: NodeReports; response: NodeReportsReply; requestStream: false; responseStream: false };
  };
  Volumes: {
    Report: { request: VolumeReport; response: VolumeReportReply; requestStream: false; responseStream: false };
    Repository: { request: RepositoryRequest; response: RepositoryAccess; requestStream: false; responseStream: false };
    ShareConnections: { request: StorageRuns; response: StorageRuns; requestStream: false; responseStream: false };
    MayDepart: { request: DepartureRequest; response: DepartureReply; requestStream: false; responseStream: false };
  };
  NodeBackups: {
    TryRepository: { request: RepositoryAccess; response: TryRepositoryReply; requestStream: false; responseStream: false };
    ArchiveLog: { request: RepositoryRequest; response: ArchiveLogReply; requestStream: false; responseStream: false };
  };
  VolumeLeases: {
    Renew: { request: LeasedVolumes; response: LeasedVolumes; requestStream: false; responseStream: false };
  };
  Audit: {
    Read: { request: AuditQuery; response: AuditLines; requestStream: false; responseStream: true };
    Copy: { request: AuditPositions; response: AuditPiece; requestStream: false; responseStream: true };
  };
  Ca: {
    GetRootCa: { request: GetRootCaRequest; response: GetRootCaReply; requestStream: false; responseStream: false };
    IssueCertificate: { request: IssueCertificateRequest; response: IssueCertificateReply; requestStream: false; responseStream: false };
  };
  Content: {
    Resolve: { request: ResolveRequest; response: ResolveReply; requestStream: false; responseStream: false };
    Have: { request: HaveRequest; response: HaveReply; requestStream: false; responseStream: false };
    Read: { request: ReadRequest; response: ReadChunk; requestStream: false; responseStream: true };
    Turn: { request: TurnRequest; response: TurnReply; requestStream: false; responseStream: false };
  };
  Control: {
    Call: { request: HttpCall; response: HttpReply; requestStream: false; responseStream: false };
  };
  MemberControl: {
    Call: { request: HttpCall; response: HttpReply; requestStream: false; responseStream: false };
  };
  History: {
    ListFrames: { request: HistoryCursor; response: HistoryFrames; requestStream: false; responseStream: false };
    ReadFrame: { request: HistoryFrame; response: HistoryEntries; requestStream: false; responseStream: true };
    ReadEvents: { request: HistoryCursor; response: HistoryEvents; requestStream: false; responseStream: false };
  };
  NodeImages: {
    Fetch: { request: FetchImageRequest; response: FetchImageReply; requestStream: false; responseStream: false };
    Keep: { request: KeepImagesRequest; response: KeepImagesReply; requestStream: false; responseStream: false };
    WriteFiles: { request: WriteFilesRequest; response: FetchImageReply; requestStream: false; responseStream: false };
  };
  ImageUses: {
    Find: { request: FindImageUsesRequest; response: FindImageUsesReply; requestStream: false; responseStream: false };
  };
  NodeLogs: {
    Read: { request: LogRequest; response: LogRecords; requestStream: false; responseStream: true };
    Search: { request: LogSearchRequest; response: LogRecords; requestStream: false; responseStream: true };
  };
  AccessLogs: {
    Read: { request: AccessLogRequest; response: LogRecords; requestStream: false; responseStream: true };
    Summarize: { request: AccessSummaryRequest; response: AccessSummary; requestStream: false; responseStream: false };
  };
  Membership: {
    Join: { request: RaftJoinRequest; response: RaftJoinReply; requestStream: false; responseStream: false };
    Leave: { request: RaftLeaveRequest; response: RaftLeaveReply; requestStream: false; responseStream: false };
  };
  RaftReport: {
    Standing: { request: RaftStandingRequest; response: RaftStandingReply; requestStream: false; responseStream: false };
  };
  ApiRelay: {
    Connect: { request: RelayRequest; response: RelayReply; requestStream: true; responseStream: true };
  };
  BuildResults: {
    Store: { request: StoreBuildRequest; response: BuildResultReply; requestStream: false; responseStream: false };
    Record: { request: RecordBuildRequest; response: BuildResultReply; requestStream: false; responseStream: false };
  };
  TaskAccess: {
    Watch: { request: WatchCallerRequest; response: Caller; requestStream: false; responseStream: true };
    FindProjects: { request: FindProjectsRequest; response: FindProjectsReply; requestStream: false; responseStream: false };
    CheckEntry: { request: CheckEntryRequest; response: CheckEntryReply; requestStream: false; responseStream: false };
  };
  VolumeTransfer: {
    Pass: { request: PassRequest; response: PassReply; requestStream: true; responseStream: true };
  };
}
export const descriptor: object = {"nested":{"shoal":{"nested":{"v1":{"nested":{"Grant":{"fields":{"project":{"type":"string","id":1},"role":{"type":"string","id":2}}},"Rights":{"oneofs":{"_isReadOnly":{"oneof":["isReadOnly"]}},"fields":{"isAdministrator":{"type":"bool","id":1,"protoName":"is_administrator"},"grants":{"rule":"repeated","type":"Grant","id":2},"isReadOnly":{"type":"bool","id":3,"protoName":"is_read_only","options":{"proto3_optional":true}}}},"Caller":{"oneofs":{"_project":{"oneof":["project"]},"_loss":{"oneof":["loss"]}},"fields":{"name":{"type":"string","id":1},"credential":{"type":"string","id":2},"address":{"type":"string","id":3},"rights":{"type":"Rights","id":4},"project":{"type":"string","id":5,"options":{"proto3_optional":true}},"loss":{"type":"RightsLoss","id":6,"options":{"proto3_optional":true}}}},"RightsLoss":{"fields":{"maker":{"type":"string","id":1},"granted":{"type":"Rights","id":2}}},"ExternalIdentity":{"fields":{"source":{"type":"string","id":1},"subject":{"type":"string","id":2},"groups":{"rule":"repeated","type":"string","id":3}}},"Maker":{"oneofs":{"_userAtMs":{"oneof":["userAtMs"]},"_external":{"oneof":["external"]},"_isRemoved":{"oneof":["isRemoved"]}},"fields":{"name":{"type":"string","id":1},"userAtMs":{"type":"uint64","id":2,"protoName":"user_at_ms","options":{"proto3_optional":true}},"external":{"type":"ExternalIdentity","id":3,"options":{"proto3_optional":true}},"isRemoved":{"type":"bool","id":4,"protoName":"is_removed","options":{"proto3_optional":true}}}},"AccessPort":{"oneofs":{"_secretName":{"oneof":["secretName"]}},"fields":{"stored":{"type":"Stored","id":1},"id":{"type":"string","id":2},"isEnabled":{"type":"bool","id":3,"protoName":"is_enabled"},"port":{"type":"uint32","id":4},"hosts":{"rule":"repeated","type":"string","id":5},"source":{"type":"string","id":6},"secretName":{"type":"string","id":7,"protoName":"secret_name","options":{"proto3_optional":true}},"root":{"type":"string","id":8},"key":{"type":"string","id":9}}},"User":{"oneofs":{"_secret":{"oneof":["secret"]}},"fields":{"stored":{"type":"Stored","id":1},"id":{"type":"string","id":2},"rights":{"type":"Rights","id":3},"secret":{"type":"string","id":4,"options":{"proto3_optional":true}}}},"Credential":{"oneofs":{"_user":{"oneof":["user"]},"_rights":{"oneof":["rights"]},"_project":{"oneof":["project"]},"_external":{"oneof":["external"]},"_maker":{"oneof":["maker"]},"_address":{"oneof":["address"]}},"fields":{"stored":{"type":"Stored","id":1},"id":{"type":"string","id":2},"kind":{"type":"string","id":3},"name":{"type":"string","id":4},"user":{"type":"string","id":5,"options":{"proto3_optional":true}},"rights":{"type":"Rights","id":6,"options":{"proto3_optional":true}},"project":{"type":"string","id":7,"options":{"proto3_optional":true}},"origin":{"type":"string","id":8},"secret":{"type":"string","id":9},"expiresAtMs":{"type":"uint64","id":10,"protoName":"expires_at_ms"},"external":{"type":"ExternalIdentity","id":11,"options":{"proto3_optional":true}},"maker":{"type":"Maker","id":12,"options":{"proto3_optional":true}},"address":{"type":"string","id":13,"options":{"proto3_optional":true}}}},"Stored":{"fields":{"version":{"type":"uint64","id":1},"createdAtMs":{"type":"uint64","id":2,"protoName":"created_at_ms"},"updatedAtMs":{"type":"uint64","id":3,"protoName":"updated_at_ms"}}},"Cluster":{"oneofs":{"_unlockKey":{"oneof":["unlockKey"]},"_settingsVersion":{"oneof":["settingsVersion"]},"_keepsRevisions":{"oneof":["keepsRevisions"]},"_isTrial":{"oneof":["isTrial"]}},"fields":{"stored":{"type":"Stored","id":1},"id":{"type":"string","id":2},"spec":{"type":"ClusterSpec","id":3},"rootCa":{"type":"RootCa","id":4,"protoName":"root_ca"},"workerJoinSecret":{"type":"string","id":5,"protoName":"worker_join_secret"},"managerJoinSecret":{"type":"string","id":6,"protoName":"manager_join_secret"},"addressPools":{"rule":"repeated","type":"string","id":7,"protoName":"address_pools"},"subnetBits":{"type":"uint32","id":8,"protoName":"subnet_bits"},"meshPool":{"type":"string","id":9,"protoName":"mesh_pool"},"dataPathPort":{"type":"uint32","id":10,"protoName":"data_path_port"},"epoch":{"type":"uint32","id":11},"unlockKey":{"type":"string","id":16,"protoName":"unlock_key","options":{"proto3_optional":true}},"rootRotation":{"type":"RootRotation","id":17,"protoName":"root_rotation"},"settingsVersion":{"type":"uint64","id":18,"protoName":"settings_version","options":{"proto3_optional":true}},"keepsRevisions":{"type":"bool","id":19,"protoName":"keeps_revisions","options":{"proto3_optional":true}},"backup":{"type":"ManagersBackup","id":20},"export":{"type":"ExportSettings","id":21},"repositoryChecks":{"type":"RepositoryCheckList","id":22,"protoName":"repository_checks"},"wireguard":{"type":"ClusterWireguard","id":23},"line":{"type":"Line","id":26},"isTrial":{"type":"bool","id":27,"protoName":"is_trial","options":{"proto3_optional":true}}}},"ClusterWireguard":{"oneofs":{"_isSwitchingOff":{"oneof":["isSwitchingOff"]},"_keyRotations":{"oneof":["keyRotations"]}},"fields":{"port":{"type":"uint32","id":1},"stage":{"type":"string","id":2},"isSwitchingOff":{"type":"bool","id":3,"protoName":"is_switching_off","options":{"proto3_optional":true}},"keyRotations":{"type":"uint32","id":4,"protoName":"key_rotations","options":{"proto3_optional":true}}}},"NodeWireguard":{"oneofs":{"_keyRotations":{"oneof":["keyRotations"]}},"fields":{"publicKey":{"type":"string","id":1,"protoName":"public_key"},"stage":{"type":"string","id":2},"isUserspace":{"type":"bool","id":3,"protoName":"is_userspace"},"unreached":{"rule":"repeated","type":"string","id":4},"relayed":{"rule":"repeated","type":"string","id":5},"keyRotations":{"type":"uint32","id":6,"protoName":"key_rotations","options":{"proto3_optional":true}}}},"NodeReboot":{"oneofs":{"_isForced":{"oneof":["isForced"]},"_error":{"oneof":["error"]}},"fields":{"step":{"type":"string","id":1},"sinceMs":{"type":"uint64","id":2,"protoName":"since_ms"},"bootId":{"type":"string","id":3,"protoName":"boot_id"},"isForced":{"type":"bool","id":4,"protoName":"is_forced","options":{"proto3_optional":true}},"error":{"type":"string","id":5,"options":{"proto3_optional":true}}}},"ExportSettings":{"oneofs":{"_authority":{"oneof":["authority"]},"_logsSinceMs":{"oneof":["logsSinceMs"]}},"fields":{"url":{"type":"string","id":1},"headers":{"type":"StringMap","id":2},"authority":{"type":"string","id":3,"options":{"proto3_optional":true}},"logsSinceMs":{"type":"uint64","id":4,"protoName":"logs_since_ms","options":{"proto3_optional":true}},"sendsMetrics":{"type":"bool","id":5,"protoName":"sends_metrics"}}},"ManagersBackup":{"oneofs":{"_startedAtMs":{"oneof":["startedAtMs"]}},"fields":{"startedAtMs":{"type":"uint64","id":1,"protoName":"started_at_ms","options":{"proto3_optional":true}},"last":{"type":"VolumeBackup","id":2},"failure":{"type":"BackupFailure","id":3}}},"Line":{"oneofs":{"_isChosen":{"oneof":["isChosen"]},"_sinceMs":{"oneof":["sinceMs"]}},"fields":{"id":{"type":"string","id":1},"ancestors":{"rule":"repeated","type":"Ancestor","id":2},"isChosen":{"type":"bool","id":3,"protoName":"is_chosen","options":{"proto3_optional":true}},"sinceMs":{"type":"uint64","id":4,"protoName":"since_ms","options":{"proto3_optional":true}}}},"Ancestor":{"oneofs":{"_id":{"oneof":["id"]},"_untilMs":{"oneof":["untilMs"]}},"fields":{"epoch":{"type":"uint32","id":1},"id":{"type":"string","id":2,"options":{"proto3_optional":true}},"stateAtMs":{"type":"uint64","id":3,"protoName":"state_at_ms"},"untilMs":{"type":"uint64","id":4,"protoName":"until_ms","options":{"proto3_optional":true}}},"reserved":[[5,5]]},"RepositoryCheckList":{"fields":{"items":{"rule":"repeated","type":"RepositoryCheck","id":1}}},"RepositoryCheck":{"oneofs":{"_atMs":{"oneof":["atMs"]},"_allReadAtMs":{"oneof":["allReadAtMs"]},"_error":{"oneof":["error"]},"_damage":{"oneof":["damage"]},"_isRequested":{"oneof":["isRequested"]}},"fields":{"repository":{"type":"string","id":1},"cycleAtMs":{"type":"uint64","id":2,"protoName":"cycle_at_ms"},"partsRead":{"type":"uint32","id":3,"protoName":"parts_read"},"atMs":{"type":"uint64","id":4,"protoName":"at_ms","options":{"proto3_optional":true}},"allReadAtMs":{"type":"uint64","id":5,"protoName":"all_read_at_ms","options":{"proto3_optional":true}},"error":{"type":"string","id":6,"options":{"proto3_optional":true}},"damage":{"type":"string","id":7,"options":{"proto3_optional":true}},"rottenPacks":{"type":"StringList","id":8,"protoName":"rotten_packs"},"isRequested":{"type":"bool","id":9,"protoName":"is_requested","options":{"proto3_optional":true}}}},"BackupFailure":{"fields":{"atMs":{"type":"uint64","id":1,"protoName":"at_ms"},"error":{"type":"string","id":2}}},"WriteMark":{"fields":{"uid":{"type":"string","id":1},"generation":{"type":"uint64","id":2},"count":{"type":"uint64","id":3},"atMs":{"type":"uint64","id":4,"protoName":"at_ms"}}},"VolumeStamp":{"fields":{"uid":{"type":"string","id":1},"generation":{"type":"uint64","id":2}}},"VolumeBackup":{"oneofs":{"_repository":{"oneof":["repository"]},"_warning":{"oneof":["warning"]},"_isMissing":{"oneof":["isMissing"]},"_lacksImages":{"oneof":["lacksImages"]}},"fields":{"id":{"type":"string","id":1},"atMs":{"type":"uint64","id":2,"protoName":"at_ms"},"sizeBytes":{"type":"uint64","id":3,"protoName":"size_bytes"},"repository":{"type":"string","id":4,"options":{"proto3_optional":true}},"warning":{"type":"string","id":5,"options":{"proto3_optional":true}},"isMissing":{"type":"bool","id":6,"protoName":"is_missing","options":{"proto3_optional":true}},"lacksImages":{"type":"bool","id":7,"protoName":"lacks_images","options":{"proto3_optional":true}},"mark":{"type":"WriteMark","id":20},"series":{"type":"BackupSeries","id":12}}},"BackupSeries":{"oneofs":{"_missing":{"oneof":["missing"]},"_lost":{"oneof":["lost"]},"_lostAtMs":{"oneof":["lostAtMs"]}},"fields":{"key":{"type":"string","id":1},"kept":{"type":"uint32","id":2},"expired":{"type":"uint32","id":3},"newestAtMs":{"type":"uint64","id":4,"protoName":"newest_at_ms"},"previousAtMs":{"type":"uint64","id":5,"protoName":"previous_at_ms"},"missing":{"type":"uint32","id":6,"options":{"proto3_optional":true}},"lost":{"type":"uint32","id":7,"options":{"proto3_optional":true}},"lostAtMs":{"type":"uint64","id":8,"protoName":"lost_at_ms","options":{"proto3_optional":true}}}},"RootCa":{"oneofs":{"_key":{"oneof":["key"]},"_crossSigned":{"oneof":["crossSigned"]}},"fields":{"certificate":{"type":"string","id":1},"key":{"type":"string","id":2,"options":{"proto3_optional":true}},"digest":{"type":"string","id":3},"crossSigned":{"type":"string","id":4,"protoName":"cross_signed","options":{"proto3_optional":true}}}},"RootRotation":{"oneofs":{"_issuing":{"oneof":["issuing"]},"_replaced":{"oneof":["replaced"]}},"fields":{"next":{"type":"RootCa","id":1},"workerJoinSecret":{"type":"string","id":2,"protoName":"worker_join_secret"},"managerJoinSecret":{"type":"string","id":3,"protoName":"manager_join_secret"},"issuing":{"type":"bool","id":4,"options":{"proto3_optional":true}},"replaced":{"type":"string","id":5,"options":{"proto3_optional":true}}}},"Node":{"oneofs":{"_meshIndex":{"oneof":["meshIndex"]},"_certificateExpiresAtMs":{"oneof":["certificateExpiresAtMs"]},"_specVersion":{"oneof":["specVersion"]},"_certificateKey":{"oneof":["certificateKey"]}},"fields":{"stored":{"type":"Stored","id":1},"id":{"type":"string","id":2},"spec":{"type":"NodeSpec","id":3},"role":{"type":"string","id":4},"description":{"type":"NodeDescription","id":5},"status":{"type":"NodeStatus","id":6},"manager":{"type":"ManagerStatus","id":7},"meshIndex":{"type":"uint32","id":8,"protoName":"mesh_index","options":{"proto3_optional":true}},"certificateExpiresAtMs":{"type":"uint64","id":9,"protoName":"certificate_expires_at_ms","options":{"proto3_optional":true}},"specVersion":{"type":"uint64","id":10,"protoName":"spec_version","options":{"proto3_optional":true}},"certificateKey":{"type":"string","id":11,"protoName":"certificate_key","options":{"proto3_optional":true}},"reboot":{"type":"NodeReboot","id":12},"firstStarts":{"type":"NodeFirstStartList","id":20,"protoName":"first_starts"}}},"FirstStart":{"oneofs":{"_service":{"oneof":["service"]},"_stack":{"oneof":["stack"]},"_sinceMs":{"oneof":["sinceMs"]},"_wasEmpty":{"oneof":["wasEmpty"]},"_isUpdate":{"oneof":["isUpdate"]}},"fields":{"state":{"type":"string","id":1},"taskIds":{"rule":"repeated","type":"string","id":2,"protoName":"task_ids"},"service":{"type":"string","id":3,"options":{"proto3_optional":true}},"stack":{"type":"string","id":4,"options":{"proto3_optional":true}},"sinceMs":{"type":"uint64","id":5,"protoName":"since_ms","options":{"proto3_optional":true}},"wasEmpty":{"type":"bool","id":6,"protoName":"was_empty","options":{"proto3_optional":true}},"updateIds":{"type":"StringList","id":8,"protoName":"update_ids"},"isUpdate":{"type":"bool","id":9,"protoName":"is_update","options":{"proto3_optional":true}}}},"NodeFirstStartList":{"fields":{"items":{"rule":"repeated","type":"NodeFirstStart","id":1}}},"NodeFirstStart":{"oneofs":{"_service":{"oneof":["service"]},"_stack":{"oneof":["stack"]},"_sinceMs":{"oneof":["sinceMs"]},"_wasEmpty":{"oneof":["wasEmpty"]},"_isUpdate":{"oneof":["isUpdate"]}},"fields":{"state":{"type":"string","id":1},"taskIds":{"rule":"repeated","type":"string","id":2,"protoName":"task_ids"},"service":{"type":"string","id":3,"options":{"proto3_optional":true}},"stack":{"type":"string","id":4,"options":{"proto3_optional":true}},"sinceMs":{"type":"uint64","id":5,"protoName":"since_ms","options":{"proto3_optional":true}},"wasEmpty":{"type":"bool","id":6,"protoName":"was_empty","options":{"proto3_optional":true}},"name":{"type":"string","id":7},"updateIds":{"type":"StringList","id":8,"protoName":"update_ids"},"isUpdate":{"type":"bool","id":9,"protoName":"is_update","options":{"proto3_optional":true}}}},"NodeDescription":{"oneofs":{"_espSession":{"oneof":["espSession"]},"_bootId":{"oneof":["bootId"]},"_needsReboot":{"oneof":["needsReboot"]}},"fields":{"hostname":{"type":"string","id":1},"architecture":{"type":"string","id":2},"os":{"type":"string","id":3},"nanoCpus":{"type":"int64","id":4,"protoName":"nano_cpus"},"memoryBytes":{"type":"int64","id":5,"protoName":"memory_bytes"},"generic":{"type":"GenericResourceList","id":6},"engineVersion":{"type":"string","id":7,"protoName":"engine_version"},"engineLabels":{"type":"StringMap","id":8,"protoName":"engine_labels"},"plugins":{"type":"PluginList","id":9},"peerAddr":{"type":"string","id":10,"protoName":"peer_addr"},"dataPathAddr":{"type":"string","id":11,"protoName":"data_path_addr"},"addresses":{"type":"StringList","id":12},"tls":{"type":"NodeTls","id":13},"encryptionModes":{"type":"StringList","id":14,"protoName":"encryption_modes"},"espSession":{"type":"string","id":15,"protoName":"esp_session","options":{"proto3_optional":true}},"wireguard":{"type":"NodeWireguard","id":16},"bootId":{"type":"string","id":17,"protoName":"boot_id","options":{"proto3_optional":true}},"needsReboot":{"type":"bool","id":18,"protoName":"needs_reboot","options":{"proto3_optional":true}},"routedSubnets":{"type":"StringList","id":19,"protoName":"routed_subnets"}},"nested":{"Plugin":{"fields":{"type":{"type":"string","id":1},"name":{"type":"string","id":2}}},"PluginList":{"fields":{"items":{"rule":"repeated","type":"Plugin","id":1}}}}},"NodeTls":{"fields":{"issuer":{"type":"string","id":1},"key":{"type":"string","id":2},"trusted":{"rule":"repeated","type":"string","id":3}}},"NodeStatus":{"oneofs":{"_message":{"oneof":["message"]},"_addr":{"oneof":["addr"]},"_sinceMs":{"oneof":["sinceMs"]}},"fields":{"state":{"type":"string","id":1},"message":{"type":"string","id":2,"options":{"proto3_optional":true}},"addr":{"type":"string","id":3,"options":{"proto3_optional":true}},"sinceMs":{"type":"uint64","id":4,"protoName":"since_ms","options":{"proto3_optional":true}}}},"ManagerStatus":{"oneofs":{"_leader":{"oneof":["leader"]}},"fields":{"raftId":{"type":"uint64","id":1,"protoName":"raft_id"},"addr":{"type":"string","id":2},"raftAddr":{"type":"string","id":3,"protoName":"raft_addr"},"leader":{"type":"bool","id":4,"options":{"proto3_optional":true}},"reachability":{"type":"string","id":5}}},"Service":{"oneofs":{"_previousSpecVersion":{"oneof":["previousSpecVersion"]},"_pendingDelete":{"oneof":["pendingDelete"]},"_rebalancing":{"oneof":["rebalancing"]},"_withoutRun":{"oneof":["withoutRun"]},"_asleep":{"oneof":["asleep"]},"_isConfined":{"oneof":["isConfined"]},"_stopped":{"oneof":["stopped"]},"_startedAtMs":{"oneof":["startedAtMs"]},"_seenAs":{"oneof":["seenAs"]}},"fields":{"stored":{"type":"Stored","id":1},"id":{"type":"string","id":2},"spec":{"type":"ServiceSpec","id":3},"specVersion":{"type":"uint64","id":4,"protoName":"spec_version"},"previousSpec":{"type":"ServiceSpec","id":5,"protoName":"previous_spec"},"previousSpecVersion":{"type":"uint64","id":6,"protoName":"previous_spec_version","options":{"proto3_optional":true}},"endpoint":{"type":"Endpoint","id":7},"update":{"type":"UpdateStatus","id":8},"tasksMade":{"type":"uint64","id":9,"protoName":"tasks_made"},"pendingDelete":{"type":"bool","id":10,"protoName":"pending_delete","options":{"proto3_optional":true}},"rebalancing":{"type":"bool","id":11,"options":{"proto3_optional":true}},"scaling":{"type":"ServiceScaling","id":16},"schedule":{"type":"JobSchedule","id":15},"withoutRun":{"type":"bool","id":17,"protoName":"without_run","options":{"proto3_optional":true}},"asleep":{"type":"bool","id":18,"options":{"proto3_optional":true}},"isConfined":{"type":"bool","id":19,"protoName":"is_confined","options":{"proto3_optional":true}},"stopped":{"type":"bool","id":20,"options":{"proto3_optional":true}},"startedAtMs":{"type":"uint64","id":21,"protoName":"started_at_ms","options":{"proto3_optional":true}},"seenAs":{"type":"string","id":22,"protoName":"seen_as","options":{"proto3_optional":true}}}},"ServiceScaling":{"fields":{"atMs":{"type":"uint64","id":1,"protoName":"at_ms"},"from":{"type":"uint64","id":2},"to":{"type":"uint64","id":3},"reason":{"type":"string","id":4}}},"JobSchedule":{"fields":{"rule":{"type":"string","id":1},"sinceMs":{"type":"uint64","id":2,"protoName":"since_ms"},"forceUpdate":{"type":"uint64","id":3,"protoName":"force_update"},"runs":{"rule":"repeated","type":"JobRun","id":4}}},"JobRun":{"oneofs":{"_endedAtMs":{"oneof":["endedAtMs"]},"_result":{"oneof":["result"]},"_error":{"oneof":["error"]}},"fields":{"specVersion":{"type":"uint64","id":1,"protoName":"spec_version"},"dueMs":{"type":"uint64","id":2,"protoName":"due_ms"},"startedAtMs":{"type":"uint64","id":3,"protoName":"started_at_ms"},"endedAtMs":{"type":"uint64","id":4,"protoName":"ended_at_ms","options":{"proto3_optional":true}},"result":{"type":"string","id":5,"options":{"proto3_optional":true}},"error":{"type":"string","id":6,"options":{"proto3_optional":true}}}},"Endpoint":{"fields":{"mode":{"type":"string","id":1},"ports":{"rule":"repeated","type":"PortConfig","id":2},"vips":{"rule":"repeated","type":"VirtualIp","id":3}}},"VirtualIp":{"fields":{"networkId":{"type":"string","id":1,"protoName":"network_id"},"addr":{"type":"string","id":2}}},"UpdateStatus":{"oneofs":{"_completedAtMs":{"oneof":["completedAtMs"]},"_promoted":{"oneof":["promoted"]},"_stableVersion":{"oneof":["stableVersion"]},"_startsFirst":{"oneof":["startsFirst"]},"_placedBefore":{"oneof":["placedBefore"]}},"fields":{"state":{"type":"string","id":1},"startedAtMs":{"type":"uint64","id":2,"protoName":"started_at_ms"},"completedAtMs":{"type":"uint64","id":3,"protoName":"completed_at_ms","options":{"proto3_optional":true}},"message":{"type":"string","id":4},"targetVersion":{"type":"uint64","id":5,"protoName":"target_version"},"promoted":{"type":"bool","id":6,"options":{"proto3_optional":true}},"stableVersion":{"type":"uint64","id":7,"protoName":"stable_version","options":{"proto3_optional":true}},"startsFirst":{"type":"bool","id":8,"protoName":"starts_first","options":{"proto3_optional":true}},"placedBefore":{"type":"uint64","id":9,"protoName":"placed_before","options":{"proto3_optional":true}}}},"Revision":{"oneofs":{"_number":{"oneof":["number"]},"_outcome":{"oneof":["outcome"]},"_deployment":{"oneof":["deployment"]},"_author":{"oneof":["author"]},"_isRestart":{"oneof":["isRestart"]}},"fields":{"stored":{"type":"Stored","id":1},"serviceId":{"type":"string","id":2,"protoName":"service_id"},"specVersion":{"type":"uint64","id":3,"protoName":"spec_version"},"task":{"type":"TaskSpec","id":4},"serviceName":{"type":"string","id":5,"protoName":"service_name"},"serviceLabels":{"type":"StringMap","id":6,"protoName":"service_labels"},"ports":{"type":"PortConfigList","id":7},"number":{"type":"uint64","id":8,"options":{"proto3_optional":true}},"settings":{"type":"ServiceSpec","id":9},"outcome":{"type":"string","id":10,"options":{"proto3_optional":true}},"deployment":{"type":"uint64","id":11,"options":{"proto3_optional":true}},"author":{"type":"string","id":12,"options":{"proto3_optional":true}},"verdict":{"type":"Verdict","id":13},"isRestart":{"type":"bool","id":20,"protoName":"is_restart","options":{"proto3_optional":true}}}},"Verdict":{"oneofs":{"_isCutShort":{"oneof":["isCutShort"]}},"fields":{"result":{"type":"string","id":1},"slots":{"type":"uint64","id":2},"cause":{"type":"Cause","id":3},"isCutShort":{"type":"bool","id":4,"protoName":"is_cut_short","options":{"proto3_optional":true}}},"nested":{"Cause":{"fields":{"kind":{"type":"string","id":1},"message":{"type":"string","id":2},"task":{"type":"FailedTask","id":3}}}}},"FailedTask":{"oneofs":{"_node":{"oneof":["node"]},"_exitCode":{"oneof":["exitCode"]}},"fields":{"id":{"type":"string","id":1},"name":{"type":"string","id":2},"node":{"type":"string","id":3,"options":{"proto3_optional":true}},"exitCode":{"type":"int64","id":4,"protoName":"exit_code","options":{"proto3_optional":true}}}},"Task":{"oneofs":{"_nodeId":{"oneof":["nodeId"]},"_startAfterMs":{"oneof":["startAfterMs"]},"_leavingVersion":{"oneof":["leavingVersion"]},"_released":{"oneof":["released"]},"_attempt":{"oneof":["attempt"]},"_joinedTaskId":{"oneof":["joinedTaskId"]}},"fields":{"stored":{"type":"Stored","id":1},"id":{"type":"string","id":2},"serviceId":{"type":"string","id":3,"protoName":"service_id"},"specVersion":{"type":"uint64","id":4,"protoName":"spec_version"},"slot":{"type":"uint64","id":5},"nodeId":{"type":"string","id":6,"protoName":"node_id","options":{"proto3_optional":true}},"desired":{"type":"uint32","id":7},"status":{"type":"TaskStatus","id":8},"networks":{"rule":"repeated","type":"NetworkAttachment","id":9},"startAfterMs":{"type":"uint64","id":10,"protoName":"start_after_ms","options":{"proto3_optional":true}},"leavingVersion":{"type":"uint64","id":11,"protoName":"leaving_version","options":{"proto3_optional":true}},"released":{"type":"bool","id":12,"options":{"proto3_optional":true}},"attempt":{"type":"uint32","id":13,"options":{"proto3_optional":true}},"joinedTaskId":{"type":"string","id":14,"protoName":"joined_task_id","options":{"proto3_optional":true}}}},"TaskStatus":{"oneofs":{"_error":{"oneof":["error"]},"_meshAddr":{"oneof":["meshAddr"]},"_startedAtMs":{"oneof":["startedAtMs"]},"_fault":{"oneof":["fault"]},"_passesTraffic":{"oneof":["passesTraffic"]},"_hasListened":{"oneof":["hasListened"]},"_hasWrittenFiles":{"oneof":["hasWrittenFiles"]}},"fields":{"state":{"type":"uint32","id":1},"atMs":{"type":"uint64","id":2,"protoName":"at_ms"},"message":{"type":"string","id":3},"error":{"type":"string","id":4,"options":{"proto3_optional":true}},"container":{"type":"Container","id":5},"meshAddr":{"type":"string","id":6,"protoName":"mesh_addr","options":{"proto3_optional":true}},"ports":{"type":"PortConfigList","id":7},"startedAtMs":{"type":"uint64","id":8,"protoName":"started_at_ms","options":{"proto3_optional":true}},"imagePorts":{"type":"PortNumberList","id":9,"protoName":"image_ports"},"fault":{"type":"string","id":10,"options":{"proto3_optional":true}},"passesTraffic":{"type":"bool","id":11,"protoName":"passes_traffic","options":{"proto3_optional":true}},"openPorts":{"type":"StringList","id":12,"protoName":"open_ports"},"oomKill":{"type":"OomKill","id":13,"protoName":"oom_kill"},"hasListened":{"type":"bool","id":14,"protoName":"has_listened","options":{"proto3_optional":true}},"hasWrittenFiles":{"type":"bool","id":15,"protoName":"has_written_files","options":{"proto3_optional":true}},"writes":{"type":"MountWriteList","id":20}},"nested":{"Container":{"oneofs":{"_pid":{"oneof":["pid"]},"_exitCode":{"oneof":["exitCode"]}},"fields":{"id":{"type":"string","id":1},"pid":{"type":"uint32","id":2,"options":{"proto3_optional":true}},"exitCode":{"type":"int32","id":3,"protoName":"exit_code","options":{"proto3_optional":true}}}},"OomKill":{"oneofs":{"_limitBytes":{"oneof":["limitBytes"]}},"fields":{"atMs":{"type":"uint64","id":1,"protoName":"at_ms"},"count":{"type":"uint32","id":2},"limitBytes":{"type":"uint64","id":3,"protoName":"limit_bytes","options":{"proto3_optional":true}}}}}},"MountWriteList":{"fields":{"items":{"rule":"repeated","type":"MountWrite","id":1}}},"MountWrite":{"oneofs":{"_hasNewDirectory":{"oneof":["hasNewDirectory"]}},"fields":{"target":{"type":"string","id":1},"wasEmpty":{"type":"bool","id":2,"protoName":"was_empty"},"hasNewDirectory":{"type":"bool","id":3,"protoName":"has_new_directory","options":{"proto3_optional":true}}}},"PortNumberList":{"fields":{"items":{"rule":"repeated","type":"uint32","id":1}}},"NetworkAttachment":{"fields":{"networkId":{"type":"string","id":1,"protoName":"network_id"},"addresses":{"rule":"repeated","type":"string","id":2},"aliases":{"type":"StringList","id":3}}},"Network":{"oneofs":{"_vni":{"oneof":["vni"]},"_pendingDelete":{"oneof":["pendingDelete"]}},"fields":{"stored":{"type":"Stored","id":1},"id":{"type":"string","id":2},"spec":{"type":"NetworkSpec","id":3},"vni":{"type":"uint32","id":4,"options":{"proto3_optional":true}},"ipam":{"type":"IpamConfigList","id":5},"pendingDelete":{"type":"bool","id":6,"protoName":"pending_delete","options":{"proto3_optional":true}},"encryption":{"type":"NetworkEncryption","id":7}}},"NetworkEncryption":{"fields":{"mode":{"type":"string","id":1},"keys":{"rule":"repeated","type":"NetworkKey","id":2},"rotatedAtMs":{"type":"uint64","id":3,"protoName":"rotated_at_ms"}}},"NetworkKey":{"fields":{"id":{"type":"uint32","id":1},"secret":{"type":"string","id":2}}},"StoredFile":{"fields":{"stored":{"type":"Stored","id":1},"id":{"type":"string","id":2},"spec":{"type":"FileSpec","id":3}}},"ContainerAttachment":{"oneofs":{"_requestedAddress":{"oneof":["requestedAddress"]},"_address":{"oneof":["address"]},"_serviceId":{"oneof":["serviceId"]}},"fields":{"stored":{"type":"Stored","id":1},"id":{"type":"string","id":2},"networkId":{"type":"string","id":3,"protoName":"network_id"},"nodeId":{"type":"string","id":4,"protoName":"node_id"},"names":{"rule":"repeated","type":"string","id":5},"requestedAddress":{"type":"string","id":6,"protoName":"requested_address","options":{"proto3_optional":true}},"address":{"type":"string","id":7,"options":{"proto3_optional":true}},"serviceId":{"type":"string","id":8,"protoName":"service_id","options":{"proto3_optional":true}}}},"StringList":{"fields":{"items":{"rule":"repeated","type":"string","id":1}}},"StringMap":{"fields":{"entries":{"keyType":"string","type":"string","id":1}}},"ServiceSpec":{"oneofs":{"_networksForTasks":{"oneof":["networksForTasks"]}},"fields":{"name":{"type":"string","id":1},"labels":{"type":"StringMap","id":2},"task":{"type":"TaskSpec","id":3},"mode":{"type":"ServiceMode","id":4},"update":{"type":"UpdateConfig","id":5},"rollback":{"type":"UpdateConfig","id":6},"endpoint":{"type":"EndpointSpec","id":7},"networks":{"type":"NetworkAttachmentConfigList","id":8},"networksForTasks":{"type":"bool","id":9,"protoName":"networks_for_tasks","options":{"proto3_optional":true}}}},"ServiceMode":{"oneofs":{"kind":{"oneof":["replicated","global","replicatedJob","globalJob"]}},"fields":{"replicated":{"type":"Replicated","id":1},"global":{"type":"Global","id":2},"replicatedJob":{"type":"ReplicatedJob","id":3,"protoName":"replicated_job"},"globalJob":{"type":"GlobalJob","id":4,"protoName":"global_job"}},"nested":{"Replicated":{"fields":{"replicas":{"type":"uint64","id":1}}},"Global":{"fields":{}},"ReplicatedJob":{"fields":{"maxConcurrent":{"type":"uint64","id":1,"protoName":"max_concurrent"},"totalCompletions":{"type":"uint64","id":2,"protoName":"total_completions"}}},"GlobalJob":{"fields":{}}}},"UpdateConfig":{"oneofs":{"_parallelism":{"oneof":["parallelism"]},"_delayNs":{"oneof":["delayNs"]},"_failureAction":{"oneof":["failureAction"]},"_monitorNs":{"oneof":["monitorNs"]},"_maxFailureRatio":{"oneof":["maxFailureRatio"]},"_order":{"oneof":["order"]}},"fields":{"parallelism":{"type":"uint64","id":1,"options":{"proto3_optional":true}},"delayNs":{"type":"int64","id":2,"protoName":"delay_ns","options":{"proto3_optional":true}},"failureAction":{"type":"string","id":3,"protoName":"failure_action","options":{"proto3_optional":true}},"monitorNs":{"type":"int64","id":4,"protoName":"monitor_ns","options":{"proto3_optional":true}},"maxFailureRatio":{"type":"double","id":5,"protoName":"max_failure_ratio","options":{"proto3_optional":true}},"order":{"type":"string","id":6,"options":{"proto3_optional":true}}}},"TaskSpec":{"oneofs":{"_forceUpdate":{"oneof":["forceUpdate"]},"_runtime":{"oneof":["runtime"]}},"fields":{"container":{"type":"ContainerSpec","id":1},"resources":{"type":"ResourceRequirements","id":2},"restart":{"type":"RestartPolicy","id":3},"placement":{"type":"Placement","id":4},"networks":{"type":"NetworkAttachmentConfigList","id":5},"logDriver":{"type":"Driver","id":6,"protoName":"log_driver"},"forceUpdate":{"type":"uint64","id":7,"protoName":"force_update","options":{"proto3_optional":true}},"runtime":{"type":"string","id":8,"options":{"proto3_optional":true}},"pinned":{"type":"PinnedImage","id":9}}},"PinnedImage":{"fields":{"image":{"type":"string","id":1},"platforms":{"type":"PlatformList","id":2}}},"Driver":{"fields":{"name":{"type":"string","id":1},"options":{"type":"StringMap","id":2}}},"NetworkAttachmentConfigList":{"fields":{"items":{"rule":"repeated","type":"NetworkAttachmentConfig","id":1}}},"NetworkAttachmentConfig":{"fields":{"target":{"type":"string","id":1},"aliases":{"type":"StringList","id":2},"driverOpts":{"type":"StringMap","id":3,"protoName":"driver_opts"}}},"RestartPolicy":{"oneofs":{"_condition":{"oneof":["condition"]},"_delayNs":{"oneof":["delayNs"]},"_maxAttempts":{"oneof":["maxAttempts"]},"_windowNs":{"oneof":["windowNs"]}},"fields":{"condition":{"type":"string","id":1,"options":{"proto3_optional":true}},"delayNs":{"type":"int64","id":2,"protoName":"delay_ns","options":{"proto3_optional":true}},"maxAttempts":{"type":"uint64","id":3,"protoName":"max_attempts","options":{"proto3_optional":true}},"windowNs":{"type":"int64","id":4,"protoName":"window_ns","options":{"proto3_optional":true}}}},"Placement":{"oneofs":{"_maxReplicas":{"oneof":["maxReplicas"]}},"fields":{"constraints":{"type":"StringList","id":1},"preferences":{"type":"StringList","id":2},"maxReplicas":{"type":"uint64","id":3,"protoName":"max_replicas","options":{"proto3_optional":true}},"platforms":{"type":"PlatformList","id":4}}},"PlatformList":{"fields":{"items":{"rule":"repeated","type":"Platform","id":1}}},"Platform":{"oneofs":{"_architecture":{"oneof":["architecture"]},"_os":{"oneof":["os"]}},"fields":{"architecture":{"type":"string","id":1,"options":{"proto3_optional":true}},"os":{"type":"string","id":2,"options":{"proto3_optional":true}}}},"ResourceRequirements":{"oneofs":{"_swapBytes":{"oneof":["swapBytes"]},"_memorySwappiness":{"oneof":["memorySwappiness"]}},"fields":{"limits":{"type":"ResourceLimits","id":1},"reservations":{"type":"Resources","id":2},"swapBytes":{"type":"int64","id":3,"protoName":"swap_bytes","options":{"proto3_optional":true}},"memorySwappiness":{"type":"int64","id":4,"protoName":"memory_swappiness","options":{"proto3_optional":true}}}},"Resources":{"oneofs":{"_nanoCpus":{"oneof":["nanoCpus"]},"_memoryBytes":{"oneof":["memoryBytes"]}},"fields":{"nanoCpus":{"type":"int64","id":1,"protoName":"nano_cpus","options":{"proto3_optional":true}},"memoryBytes":{"type":"int64","id":2,"protoName":"memory_bytes","options":{"proto3_optional":true}},"generic":{"type":"GenericResourceList","id":3}}},"ResourceLimits":{"oneofs":{"_nanoCpus":{"oneof":["nanoCpus"]},"_memoryBytes":{"oneof":["memoryBytes"]},"_pids":{"oneof":["pids"]}},"fields":{"nanoCpus":{"type":"int64","id":1,"protoName":"nano_cpus","options":{"proto3_optional":true}},"memoryBytes":{"type":"int64","id":2,"protoName":"memory_bytes","options":{"proto3_optional":true}},"pids":{"type":"int64","id":3,"options":{"proto3_optional":true}}}},"GenericResourceList":{"fields":{"items":{"rule":"repeated","type":"GenericResource","id":1}}},"GenericResource":{"oneofs":{"value":{"oneof":["named","count"]}},"fields":{"kind":{"type":"string","id":1},"named":{"type":"string","id":2},"count":{"type":"int64","id":3}}},"ContainerSpec":{"oneofs":{"_hostname":{"oneof":["hostname"]},"_dir":{"oneof":["dir"]},"_user":{"oneof":["user"]},"_init":{"oneof":["init"]},"_stopSignal":{"oneof":["stopSignal"]},"_tty":{"oneof":["tty"]},"_openStdin":{"oneof":["openStdin"]},"_readOnly":{"oneof":["readOnly"]},"_stopGracePeriodNs":{"oneof":["stopGracePeriodNs"]},"_isolation":{"oneof":["isolation"]},"_oomScoreAdj":{"oneof":["oomScoreAdj"]},"_privileged":{"oneof":["privileged"]},"_shmSize":{"oneof":["shmSize"]},"_pidMode":{"oneof":["pidMode"]},"_ipcMode":{"oneof":["ipcMode"]},"_cgroupnsMode":{"oneof":["cgroupnsMode"]},"_umask":{"oneof":["umask"]}},"fields":{"image":{"type":"string","id":1},"labels":{"type":"StringMap","id":2},"command":{"type":"StringList","id":3},"args":{"type":"StringList","id":4},"hostname":{"type":"string","id":5,"options":{"proto3_optional":true}},"env":{"type":"StringList","id":6},"dir":{"type":"string","id":7,"options":{"proto3_optional":true}},"user":{"type":"string","id":8,"options":{"proto3_optional":true}},"groups":{"type":"StringList","id":9},"privileges":{"type":"Privileges","id":10},"init":{"type":"bool","id":11,"options":{"proto3_optional":true}},"stopSignal":{"type":"string","id":12,"protoName":"stop_signal","options":{"proto3_optional":true}},"tty":{"type":"bool","id":13,"options":{"proto3_optional":true}},"openStdin":{"type":"bool","id":14,"protoName":"open_stdin","options":{"proto3_optional":true}},"readOnly":{"type":"bool","id":15,"protoName":"read_only","options":{"proto3_optional":true}},"mounts":{"type":"MountList","id":16},"stopGracePeriodNs":{"type":"int64","id":17,"protoName":"stop_grace_period_ns","options":{"proto3_optional":true}},"healthcheck":{"type":"Healthcheck","id":18},"hosts":{"type":"StringList","id":19},"dns":{"type":"DnsConfig","id":20},"isolation":{"type":"string","id":21,"options":{"proto3_optional":true}},"sysctls":{"type":"StringMap","id":22},"capabilityAdd":{"type":"StringList","id":23,"protoName":"capability_add"},"capabilityDrop":{"type":"StringList","id":24,"protoName":"capability_drop"},"ulimits":{"type":"UlimitList","id":25},"oomScoreAdj":{"type":"int64","id":26,"protoName":"oom_score_adj","options":{"proto3_optional":true}},"registryAuth":{"type":"RegistryAuth","id":27,"protoName":"registry_auth"},"secrets":{"type":"FileReferenceList","id":28},"configs":{"type":"FileReferenceList","id":29},"privileged":{"type":"bool","id":30,"options":{"proto3_optional":true}},"devices":{"type":"DeviceMappingList","id":31},"deviceCgroupRules":{"type":"StringList","id":32,"protoName":"device_cgroup_rules"},"shmSize":{"type":"int64","id":33,"protoName":"shm_size","options":{"proto3_optional":true}},"pidMode":{"type":"string","id":34,"protoName":"pid_mode","options":{"proto3_optional":true}},"ipcMode":{"type":"string","id":35,"protoName":"ipc_mode","options":{"proto3_optional":true}},"securityOpt":{"type":"StringList","id":36,"protoName":"security_opt"},"cgroupnsMode":{"type":"string","id":37,"protoName":"cgroupns_mode","options":{"proto3_optional":true}},"umask":{"type":"uint32","id":38,"options":{"proto3_optional":true}}}},"DeviceMappingList":{"fields":{"items":{"rule":"repeated","type":"DeviceMapping","id":1}}},"DeviceMapping":{"oneofs":{"_pathInContainer":{"oneof":["pathInContainer"]},"_cgroupPermissions":{"oneof":["cgroupPermissions"]}},"fields":{"pathOnHost":{"type":"string","id":1,"protoName":"path_on_host"},"pathInContainer":{"type":"string","id":2,"protoName":"path_in_container","options":{"proto3_optional":true}},"cgroupPermissions":{"type":"string","id":3,"protoName":"cgroup_permissions","options":{"proto3_optional":true}}}},"FileReferenceList":{"fields":{"items":{"rule":"repeated","type":"FileReference","id":1}}},"FileReference":{"oneofs":{"_runtime":{"oneof":["runtime"]}},"fields":{"id":{"type":"string","id":1},"name":{"type":"string","id":2},"target":{"type":"Target","id":3},"runtime":{"type":"bool","id":4,"options":{"proto3_optional":true}},"environment":{"type":"Environment","id":5},"origin":{"type":"Origin","id":6}},"nested":{"Target":{"fields":{"name":{"type":"string","id":1},"uid":{"type":"string","id":2},"gid":{"type":"string","id":3},"mode":{"type":"uint32","id":4}}},"Environment":{"fields":{"name":{"type":"string","id":1}}},"Origin":{"oneofs":{"_writable":{"oneof":["writable"]}},"fields":{"uid":{"type":"uint32","id":1},"gid":{"type":"uint32","id":2},"mode":{"type":"uint32","id":3},"writable":{"type":"bool","id":4,"options":{"proto3_optional":true}}}}}},"FileSpec":{"fields":{"name":{"type":"string","id":1},"labels":{"type":"StringMap","id":2},"data":{"type":"bytes","id":3},"templating":{"type":"Driver","id":4}}},"RegistryAuth":{"oneofs":{"_username":{"oneof":["username"]},"_password":{"oneof":["password"]},"_identitytoken":{"oneof":["identitytoken"]},"_registrytoken":{"oneof":["registrytoken"]},"_serveraddress":{"oneof":["serveraddress"]}},"fields":{"username":{"type":"string","id":1,"options":{"proto3_optional":true}},"password":{"type":"string","id":2,"options":{"proto3_optional":true}},"identitytoken":{"type":"string","id":3,"options":{"proto3_optional":true}},"registrytoken":{"type":"string","id":4,"options":{"proto3_optional":true}},"serveraddress":{"type":"string","id":5,"options":{"proto3_optional":true}}}},"Privileges":{"oneofs":{"_noNewPrivileges":{"oneof":["noNewPrivileges"]}},"fields":{"noNewPrivileges":{"type":"bool","id":1,"protoName":"no_new_privileges","options":{"proto3_optional":true}},"seccomp":{"type":"Seccomp","id":2},"apparmor":{"type":"Apparmor","id":3},"selinuxContext":{"type":"SelinuxContext","id":4,"protoName":"selinux_context"}},"nested":{"Seccomp":{"oneofs":{"_profile":{"oneof":["profile"]}},"fields":{"mode":{"type":"string","id":1},"profile":{"type":"string","id":2,"options":{"proto3_optional":true}}}},"Apparmor":{"fields":{"mode":{"type":"string","id":1}}},"SelinuxContext":{"fields":{"disable":{"type":"bool","id":1},"user":{"type":"string","id":2},"role":{"type":"string","id":3},"type":{"type":"string","id":4},"level":{"type":"string","id":5}}}}},"Healthcheck":{"oneofs":{"_intervalNs":{"oneof":["intervalNs"]},"_timeoutNs":{"oneof":["timeoutNs"]},"_startPeriodNs":{"oneof":["startPeriodNs"]},"_startIntervalNs":{"oneof":["startIntervalNs"]},"_retries":{"oneof":["retries"]}},"fields":{"test":{"type":"StringList","id":1},"intervalNs":{"type":"int64","id":2,"protoName":"interval_ns","options":{"proto3_optional":true}},"timeoutNs":{"type":"int64","id":3,"protoName":"timeout_ns","options":{"proto3_optional":true}},"startPeriodNs":{"type":"int64","id":4,"protoName":"start_period_ns","options":{"proto3_optional":true}},"startIntervalNs":{"type":"int64","id":5,"protoName":"start_interval_ns","options":{"proto3_optional":true}},"retries":{"type":"uint64","id":6,"options":{"proto3_optional":true}}}},"DnsConfig":{"fields":{"nameservers":{"type":"StringList","id":1},"search":{"type":"StringList","id":2},"options":{"type":"StringList","id":3}}},"UlimitList":{"fields":{"items":{"rule":"repeated","type":"Ulimit","id":1}}},"Ulimit":{"fields":{"name":{"type":"string","id":1},"hard":{"type":"int64","id":2},"soft":{"type":"int64","id":3}}},"MountList":{"fields":{"items":{"rule":"repeated","type":"Mount","id":1}}},"Mount":{"oneofs":{"_source":{"oneof":["source"]},"_readOnly":{"oneof":["readOnly"]},"_consistency":{"oneof":["consistency"]},"_clusterOptions":{"oneof":["clusterOptions"]}},"fields":{"type":{"type":"string","id":1},"source":{"type":"string","id":2,"options":{"proto3_optional":true}},"target":{"type":"string","id":3},"readOnly":{"type":"bool","id":4,"protoName":"read_only","options":{"proto3_optional":true}},"consistency":{"type":"string","id":5,"options":{"proto3_optional":true}},"bind":{"type":"Bind","id":6},"volume":{"type":"Volume","id":7},"tmpfs":{"type":"Tmpfs","id":8},"image":{"type":"Image","id":9},"clusterOptions":{"type":"bool","id":10,"protoName":"cluster_options","options":{"proto3_optional":true}}},"nested":{"Bind":{"oneofs":{"_propagation":{"oneof":["propagation"]},"_nonRecursive":{"oneof":["nonRecursive"]},"_createMountpoint":{"oneof":["createMountpoint"]},"_readOnlyNonRecursive":{"oneof":["readOnlyNonRecursive"]},"_readOnlyForceRecursive":{"oneof":["readOnlyForceRecursive"]}},"fields":{"propagation":{"type":"string","id":1,"options":{"proto3_optional":true}},"nonRecursive":{"type":"bool","id":2,"protoName":"non_recursive","options":{"proto3_optional":true}},"createMountpoint":{"type":"bool","id":3,"protoName":"create_mountpoint","options":{"proto3_optional":true}},"readOnlyNonRecursive":{"type":"bool","id":4,"protoName":"read_only_non_recursive","options":{"proto3_optional":true}},"readOnlyForceRecursive":{"type":"bool","id":5,"protoName":"read_only_force_recursive","options":{"proto3_optional":true}}}},"VolumeDriver":{"oneofs":{"_name":{"oneof":["name"]}},"fields":{"name":{"type":"string","id":1,"options":{"proto3_optional":true}},"options":{"type":"StringMap","id":2}}},"Volume":{"oneofs":{"_noCopy":{"oneof":["noCopy"]},"_subpath":{"oneof":["subpath"]}},"fields":{"noCopy":{"type":"bool","id":1,"protoName":"no_copy","options":{"proto3_optional":true}},"labels":{"type":"StringMap","id":2},"subpath":{"type":"string","id":3,"options":{"proto3_optional":true}},"driver":{"type":"VolumeDriver","id":4}}},"TmpfsOptions":{"fields":{"items":{"rule":"repeated","type":"StringList","id":1}}},"Tmpfs":{"oneofs":{"_sizeBytes":{"oneof":["sizeBytes"]},"_mode":{"oneof":["mode"]}},"fields":{"sizeBytes":{"type":"int64","id":1,"protoName":"size_bytes","options":{"proto3_optional":true}},"mode":{"type":"uint32","id":2,"options":{"proto3_optional":true}},"options":{"type":"TmpfsOptions","id":3}}},"Image":{"oneofs":{"_subpath":{"oneof":["subpath"]}},"fields":{"subpath":{"type":"string","id":1,"options":{"proto3_optional":true}}}}}},"EndpointSpec":{"oneofs":{"_mode":{"oneof":["mode"]}},"fields":{"mode":{"type":"string","id":1,"options":{"proto3_optional":true}},"ports":{"type":"PortConfigList","id":2}}},"PortConfigList":{"fields":{"items":{"rule":"repeated","type":"PortConfig","id":1}}},"PortConfig":{"oneofs":{"_name":{"oneof":["name"]},"_publishedPort":{"oneof":["publishedPort"]}},"fields":{"name":{"type":"string","id":1,"options":{"proto3_optional":true}},"protocol":{"type":"string","id":2},"targetPort":{"type":"uint32","id":3,"protoName":"target_port"},"publishedPort":{"type":"uint32","id":4,"protoName":"published_port","options":{"proto3_optional":true}},"publishMode":{"type":"string","id":5,"protoName":"publish_mode"}}},"NodeSpec":{"oneofs":{"_name":{"oneof":["name"]}},"fields":{"name":{"type":"string","id":1,"options":{"proto3_optional":true}},"labels":{"type":"StringMap","id":2},"role":{"type":"string","id":3},"availability":{"type":"string","id":4}}},"NetworkSpec":{"oneofs":{"_driver":{"oneof":["driver"]},"_ipv6":{"oneof":["ipv6"]},"_internal":{"oneof":["internal"]},"_attachable":{"oneof":["attachable"]},"_ingress":{"oneof":["ingress"]},"_configFrom":{"oneof":["configFrom"]}},"fields":{"name":{"type":"string","id":1},"labels":{"type":"StringMap","id":2},"driver":{"type":"string","id":3,"options":{"proto3_optional":true}},"options":{"type":"StringMap","id":4},"ipv6":{"type":"bool","id":5,"options":{"proto3_optional":true}},"internal":{"type":"bool","id":6,"options":{"proto3_optional":true}},"attachable":{"type":"bool","id":7,"options":{"proto3_optional":true}},"ingress":{"type":"bool","id":8,"options":{"proto3_optional":true}},"ipam":{"type":"IpamOptions","id":9},"configFrom":{"type":"string","id":10,"protoName":"config_from","options":{"proto3_optional":true}}}},"IpamOptions":{"oneofs":{"_driver":{"oneof":["driver"]}},"fields":{"driver":{"type":"string","id":1,"options":{"proto3_optional":true}},"options":{"type":"StringMap","id":2},"configs":{"type":"IpamConfigList","id":3}}},"IpamConfigList":{"fields":{"items":{"rule":"repeated","type":"IpamConfig","id":1}}},"IpamConfig":{"oneofs":{"_subnet":{"oneof":["subnet"]},"_range":{"oneof":["range"]},"_gateway":{"oneof":["gateway"]}},"fields":{"subnet":{"type":"string","id":1,"options":{"proto3_optional":true}},"range":{"type":"string","id":2,"options":{"proto3_optional":true}},"gateway":{"type":"string","id":3,"options":{"proto3_optional":true}},"auxiliary":{"type":"StringMap","id":4}}},"ClusterSpec":{"oneofs":{"_forceRotate":{"oneof":["forceRotate"]}},"fields":{"name":{"type":"string","id":1},"labels":{"type":"StringMap","id":2},"taskHistoryPerSlot":{"type":"uint64","id":3,"protoName":"task_history_per_slot"},"snapshotEveryEntries":{"type":"uint64","id":4,"protoName":"snapshot_every_entries"},"logEntriesForSlowFollowers":{"type":"uint64","id":5,"protoName":"log_entries_for_slow_followers"},"keepOldSnapshots":{"type":"uint64","id":6,"protoName":"keep_old_snapshots"},"electionTicks":{"type":"uint32","id":7,"protoName":"election_ticks"},"heartbeatTicks":{"type":"uint32","id":8,"protoName":"heartbeat_ticks"},"heartbeatPeriodNs":{"type":"int64","id":9,"protoName":"heartbeat_period_ns"},"nodeCertExpiryNs":{"type":"int64","id":10,"protoName":"node_cert_expiry_ns"},"autoLockManagers":{"type":"bool","id":11,"protoName":"auto_lock_managers"},"defaultLogDriver":{"type":"Driver","id":12,"protoName":"default_log_driver"},"forceRotate":{"type":"uint64","id":13,"protoName":"force_rotate","options":{"proto3_optional":true}},"externalCas":{"type":"ExternalCaList","id":14,"protoName":"external_cas"}}},"ExternalCa":{"oneofs":{"_caCert":{"oneof":["caCert"]}},"fields":{"protocol":{"type":"string","id":1},"url":{"type":"string","id":2},"options":{"type":"StringMap","id":3},"caCert":{"type":"string","id":4,"protoName":"ca_cert","options":{"proto3_optional":true}}}},"ExternalCaList":{"fields":{"items":{"rule":"repeated","type":"ExternalCa","id":1}}},"Alert":{"oneofs":{"_endedAtMs":{"oneof":["endedAtMs"]}},"fields":{"stored":{"type":"Stored","id":1},"id":{"type":"string","id":2},"problemKey":{"type":"string","id":3,"protoName":"problem_key"},"number":{"type":"uint64","id":4},"kind":{"type":"string","id":5},"level":{"type":"string","id":6},"subject":{"type":"Subject","id":7},"summary":{"type":"string","id":8},"cause":{"type":"string","id":9},"next":{"type":"string","id":10},"effects":{"rule":"repeated","type":"Effect","id":11},"beganAtMs":{"type":"uint64","id":12,"protoName":"began_at_ms"},"endedAtMs":{"type":"uint64","id":13,"protoName":"ended_at_ms","options":{"proto3_optional":true}},"deliveries":{"rule":"repeated","type":"Delivery","id":14}},"nested":{"Subject":{"oneofs":{"_project":{"oneof":["project"]},"_stack":{"oneof":["stack"]}},"fields":{"type":{"type":"string","id":1},"name":{"type":"string","id":2},"project":{"type":"string","id":3,"options":{"proto3_optional":true}},"stack":{"type":"string","id":4,"options":{"proto3_optional":true}}}},"Effect":{"oneofs":{"_project":{"oneof":["project"]}},"fields":{"problemKey":{"type":"string","id":1,"protoName":"problem_key"},"summary":{"type":"string","id":2},"project":{"type":"string","id":3,"options":{"proto3_optional":true}}}},"Delivery":{"oneofs":{"_delivered":{"oneof":["delivered"]}},"fields":{"receiver":{"type":"string","id":1},"delivered":{"type":"string","id":2,"options":{"proto3_optional":true}}}}}},"AlertReceiver":{"oneofs":{"_intervalMs":{"oneof":["intervalMs"]}},"fields":{"stored":{"type":"Stored","id":1},"id":{"type":"string","id":2},"format":{"type":"string","id":3},"secret":{"type":"Secret","id":4},"projects":{"rule":"repeated","type":"string","id":5},"level":{"type":"string","id":6},"intervalMs":{"type":"uint64","id":7,"protoName":"interval_ms","options":{"proto3_optional":true}},"failure":{"type":"Failure","id":8},"deployments":{"type":"Deployments","id":9}},"nested":{"Secret":{"oneofs":{"_signingKey":{"oneof":["signingKey"]}},"fields":{"url":{"type":"string","id":1},"signingKey":{"type":"string","id":2,"protoName":"signing_key","options":{"proto3_optional":true}}}},"Failure":{"fields":{"sinceMs":{"type":"uint64","id":1,"protoName":"since_ms"},"error":{"type":"string","id":2}}},"Deployments":{"fields":{"version":{"type":"uint64","id":1},"id":{"type":"string","id":2}}}}},"AlertSilence":{"oneofs":{"_name":{"oneof":["name"]},"_project":{"oneof":["project"]},"_kind":{"oneof":["kind"]}},"fields":{"stored":{"type":"Stored","id":1},"id":{"type":"string","id":2},"name":{"type":"string","id":3,"options":{"proto3_optional":true}},"project":{"type":"string","id":4,"options":{"proto3_optional":true}},"kind":{"type":"string","id":5,"options":{"proto3_optional":true}},"untilMs":{"type":"uint64","id":6,"protoName":"until_ms"},"author":{"type":"string","id":7},"comment":{"type":"string","id":8}}},"Attachments":{"methods":{"Attach":{"requestType":"AttachRequest","responseType":"AttachReply"},"Detach":{"requestType":"DetachRequest","responseType":"DetachReply"},"Find":{"requestType":"FindNetworkRequest","responseType":"FindNetworkReply"}}},"AttachRequest":{"fields":{"network":{"type":"string","id":1},"containerId":{"type":"string","id":2,"protoName":"container_id"},"names":{"rule":"repeated","type":"string","id":3},"address":{"type":"string","id":4},"followedVolume":{"type":"string","id":5,"protoName":"followed_volume"}}},"AttachReply":{"fields":{"networkId":{"type":"string","id":1,"protoName":"network_id"},"networkName":{"type":"string","id":2,"protoName":"network_name"},"address":{"type":"string","id":3}}},"DetachRequest":{"fields":{"ids":{"rule":"repeated","type":"string","id":1}}},"DetachReply":{"fields":{}},"FindNetworkRequest":{"fields":{"network":{"type":"string","id":1}}},"FindNetworkReply":{"fields":{"network":{"type":"NetworkInfo","id":1}}},"Dispatcher":{"methods":{"Session":{"requestType":"AgentMessage","requestStream":true,"responseType":"ManagerMessage","responseStream":true},"Standby":{"requestType":"StandbyRequest","responseType":"StandbyReply"}}},"StandbyRequest":{"fields":{}},"StandbyReply":{"fields":{"cannotServe":{"type":"string","id":1,"protoName":"cannot_serve"}}},"AgentMessage":{"oneofs":{"kind":{"oneof":["hello","heartbeat","reports","networkReady","goodbye","wake"]}},"fields":{"hello":{"type":"Hello","id":1},"heartbeat":{"type":"Heartbeat","id":2},"reports":{"type":"Reports","id":3},"networkReady":{"type":"NetworkReady","id":4,"protoName":"network_ready"},"goodbye":{"type":"Goodbye","id":5},"wake":{"type":"Wake","id":6}},"nested":{"Hello":{"fields":{"description":{"type":"NodeDescription","id":1},"known":{"type":"Known","id":2},"movesItself":{"type":"bool","id":10,"protoName":"moves_itself"}}},"Known":{"fields":{"epoch":{"type":"uint32","id":1},"version":{"type":"uint64","id":2},"networks":{"rule":"repeated","type":"string","id":3},"revisions":{"rule":"repeated","type":"RevisionKey","id":4},"files":{"rule":"repeated","type":"string","id":5},"isIngressNode":{"type":"bool","id":6,"protoName":"is_ingress_node"}}},"Heartbeat":{"oneofs":{"_requests":{"oneof":["requests"]}},"fields":{"load":{"type":"MeasuredLoad","id":1},"requests":{"type":"bytes","id":2,"options":{"proto3_optional":true}}}},"Wake":{"fields":{"serviceIds":{"rule":"repeated","type":"string","id":1,"protoName":"service_ids"}}},"TaskReport":{"fields":{"taskId":{"type":"string","id":1,"protoName":"task_id"},"status":{"type":"TaskStatus","id":2}}},"Reports":{"fields":{"serial":{"type":"uint64","id":1},"reports":{"rule":"repeated","type":"TaskReport","id":2}}},"NetworkReady":{"fields":{"version":{"type":"uint64","id":1}}},"Goodbye":{"fields":{"reason":{"type":"string","id":1}}}}},"MeasuredLoad":{"fields":{"nanoCpus":{"type":"uint64","id":1,"protoName":"nano_cpus"},"memoryBytes":{"type":"uint64","id":2,"protoName":"memory_bytes"},"tasks":{"type":"bytes","id":3},"machine":{"type":"MachineLoad","id":4}}},"MachineLoad":{"fields":{"nanoCpus":{"type":"uint64","id":1,"protoName":"nano_cpus"},"cpus":{"type":"uint64","id":2},"memoryBytes":{"type":"uint64","id":3,"protoName":"memory_bytes"},"memoryTotalBytes":{"type":"uint64","id":4,"protoName":"memory_total_bytes"},"diskBytes":{"type":"uint64","id":5,"protoName":"disk_bytes"},"diskTotalBytes":{"type":"uint64","id":6,"protoName":"disk_total_bytes"},"traffic":{"type":"Traffic","id":7}}},"Traffic":{"fields":{"receivedBytes":{"type":"uint64","id":1,"protoName":"received_bytes"},"sentBytes":{"type":"uint64","id":2,"protoName":"sent_bytes"}}},"TaskLoads":{"fields":{"tasks":{"rule":"repeated","type":"TaskLoad","id":1}}},"TaskLoad":{"oneofs":{"_connectionsPerSecond":{"oneof":["connectionsPerSecond"]}},"fields":{"taskId":{"type":"string","id":1,"protoName":"task_id"},"nanoCpus":{"type":"uint64","id":2,"protoName":"nano_cpus"},"memoryBytes":{"type":"uint64","id":3,"protoName":"memory_bytes"},"connectionsPerSecond":{"type":"double","id":4,"protoName":"connections_per_second","options":{"proto3_optional":true}},"connections":{"type":"ConnectionCounts","id":5},"traffic":{"type":"Traffic","id":6}}},"ConnectionCounts":{"fields":{"accepted":{"type":"uint64","id":1},"refused":{"type":"uint64","id":2},"reset":{"type":"uint64","id":3}}},"MeasuredRequests":{"fields":{"serial":{"type":"uint64","id":1},"periodMs":{"type":"uint32","id":2,"protoName":"period_ms"},"services":{"rule":"repeated","type":"ServiceRequests","id":3}}},"ServiceRequests":{"fields":{"serviceId":{"type":"string","id":1,"protoName":"service_id"},"open":{"type":"uint32","id":2},"tasks":{"rule":"repeated","type":"TaskRequests","id":3}}},"TaskRequests":{"fields":{"taskId":{"type":"string","id":1,"protoName":"task_id"},"requests":{"type":"uint32","id":2},"serverErrors":{"type":"uint32","id":3,"protoName":"server_errors"},"latencies":{"rule":"repeated","type":"uint32","id":4}}},"ManagerMessage":{"oneofs":{"kind":{"oneof":["welcome","assignments","reportsStored","cluster","serving"]}},"fields":{"welcome":{"type":"Welcome","id":1},"assignments":{"type":"Assignments","id":2},"reportsStored":{"type":"ReportsStored","id":3,"protoName":"reports_stored"},"cluster":{"type":"ClusterInfo","id":4},"serving":{"type":"Serving","id":10},"more":{"type":"bool","id":5}},"nested":{"Welcome":{"fields":{"sessionId":{"type":"string","id":1,"protoName":"session_id"},"heartbeatPeriodMs":{"type":"uint32","id":2,"protoName":"heartbeat_period_ms"},"epoch":{"type":"uint32","id":3},"resumed":{"type":"bool","id":4}}},"Serving":{"fields":{"cannotServe":{"type":"string","id":1,"protoName":"cannot_serve"}}},"ReportsStored":{"fields":{"serial":{"type":"uint64","id":1}}},"ClusterInfo":{"oneofs":{"_issuer":{"oneof":["issuer"]}},"fields":{"managers":{"rule":"repeated","type":"ManagerAddr","id":1},"role":{"type":"string","id":2},"rootCertificates":{"type":"string","id":3,"protoName":"root_certificates"},"issuer":{"type":"string","id":4,"options":{"proto3_optional":true}},"renewalSpreadMs":{"type":"uint32","id":5,"protoName":"renewal_spread_ms"},"refusesWorkerImages":{"type":"bool","id":8,"protoName":"refuses_worker_images"},"export":{"type":"ExportSettings","id":9},"wasIssuedOtherRole":{"type":"bool","id":10,"protoName":"was_issued_other_role"}},"reserved":[[6,6],[7,7]]}}},"ManagerAddr":{"fields":{"nodeId":{"type":"string","id":1,"protoName":"node_id"},"addr":{"type":"string","id":2}}},"Assignments":{"fields":{"complete":{"type":"bool","id":1},"appliesTo":{"type":"uint64","id":2,"protoName":"applies_to"},"version":{"type":"uint64","id":3},"self":{"type":"NodeSelf","id":4},"putTasks":{"rule":"repeated","type":"AssignedTask","id":5,"protoName":"put_tasks"},"removeTasks":{"rule":"repeated","type":"string","id":6,"protoName":"remove_tasks"},"putRevisions":{"rule":"repeated","type":"Revision","id":7,"protoName":"put_revisions"},"removeRevisions":{"rule":"repeated","type":"RevisionKey","id":8,"protoName":"remove_revisions"},"putPeers":{"rule":"repeated","type":"bytes","id":9,"protoName":"put_peers"},"removePeers":{"rule":"repeated","type":"string","id":10,"protoName":"remove_peers"},"putNetworks":{"rule":"repeated","type":"NetworkInfo","id":11,"protoName":"put_networks"},"removeNetworks":{"rule":"repeated","type":"string","id":12,"protoName":"remove_networks"},"putServices":{"rule":"repeated","type":"bytes","id":13,"protoName":"put_services"},"removeServices":{"rule":"repeated","type":"string","id":14,"protoName":"remove_services"},"putEndpoints":{"rule":"repeated","type":"bytes","id":15,"protoName":"put_endpoints"},"removeEndpoints":{"rule":"repeated","type":"string","id":16,"protoName":"remove_endpoints"},"putFiles":{"rule":"repeated","type":"AssignedFile","id":17,"protoName":"put_files"},"removeFiles":{"rule":"repeated","type":"string","id":18,"protoName":"remove_files"},"putVolumes":{"rule":"repeated","type":"AssignedVolume","id":19,"protoName":"put_volumes"},"removeVolumes":{"rule":"repeated","type":"string","id":20,"protoName":"remove_volumes"},"putIngressFiles":{"rule":"repeated","type":"IngressFile","id":21,"protoName":"put_ingress_files"},"removeIngressFiles":{"rule":"repeated","type":"string","id":22,"protoName":"remove_ingress_files"}}},"IngressFile":{"fields":{"key":{"type":"string","id":1},"text":{"type":"string","id":2}}},"AssignedFile":{"fields":{"id":{"type":"string","id":1},"data":{"type":"bytes","id":2},"template":{"type":"bool","id":3}}},"RevisionKey":{"fields":{"serviceId":{"type":"string","id":1,"protoName":"service_id"},"specVersion":{"type":"uint64","id":2,"protoName":"spec_version"}}},"NodeSelf":{"oneofs":{"_endsBoot":{"oneof":["endsBoot"]}},"fields":{"nodeId":{"type":"string","id":1,"protoName":"node_id"},"meshPool":{"type":"string","id":2,"protoName":"mesh_pool"},"meshIndex":{"type":"uint32","id":3,"protoName":"mesh_index"},"dataPathPort":{"type":"uint32","id":4,"protoName":"data_path_port"},"labels":{"type":"StringMap","id":5},"ingress":{"type":"IngressSettings","id":6},"wireguard":{"type":"WireguardSettings","id":7},"endsBoot":{"type":"string","id":8,"protoName":"ends_boot","options":{"proto3_optional":true}},"reach":{"type":"ClusterReach","id":9}}},"ClusterReach":{"fields":{"metadataAddresses":{"type":"StringList","id":1,"protoName":"metadata_addresses"},"buildPorts":{"type":"StringMap","id":2,"protoName":"build_ports"}}},"Reach":{"oneofs":{"_zone":{"oneof":["zone"]},"_hasMetadata":{"oneof":["hasMetadata"]},"_isClosed":{"oneof":["isClosed"]},"_service":{"oneof":["service"]}},"fields":{"zone":{"type":"string","id":1,"options":{"proto3_optional":true}},"apartOn":{"type":"StringList","id":2,"protoName":"apart_on"},"hasMetadata":{"type":"bool","id":3,"protoName":"has_metadata","options":{"proto3_optional":true}},"nodePorts":{"type":"StringList","id":4,"protoName":"node_ports"},"isClosed":{"type":"bool","id":5,"protoName":"is_closed","options":{"proto3_optional":true}},"service":{"type":"string","id":6,"options":{"proto3_optional":true}},"rules":{"type":"NetworkRules","id":7}}},"NetworkRules":{"oneofs":{"_allowFrom":{"oneof":["allowFrom"]},"_allowTo":{"oneof":["allowTo"]},"_onlyRecords":{"oneof":["onlyRecords"]}},"fields":{"allowFrom":{"type":"string","id":1,"protoName":"allow_from","options":{"proto3_optional":true}},"allowTo":{"type":"string","id":2,"protoName":"allow_to","options":{"proto3_optional":true}},"onlyRecords":{"type":"bool","id":3,"protoName":"only_records","options":{"proto3_optional":true}}}},"WireguardSettings":{"oneofs":{"_keyRotations":{"oneof":["keyRotations"]}},"fields":{"port":{"type":"uint32","id":1},"stage":{"type":"string","id":2},"keyRotations":{"type":"uint32","id":3,"protoName":"key_rotations","options":{"proto3_optional":true}}}},"IngressSettings":{"oneofs":{"_acmeThumbprint":{"oneof":["acmeThumbprint"]},"_acmeHosts":{"oneof":["acmeHosts"]},"_proxyProtocolFrom":{"oneof":["proxyProtocolFrom"]},"_isLeaving":{"oneof":["isLeaving"]},"_hasSmallBuffers":{"oneof":["hasSmallBuffers"]},"_memoryBytesMax":{"oneof":["memoryBytesMax"]}},"fields":{"httpPort":{"type":"uint32","id":1,"protoName":"http_port"},"httpsPort":{"type":"uint32","id":2,"protoName":"https_port"},"trustedProxies":{"rule":"repeated","type":"string","id":3,"protoName":"trusted_proxies"},"accessLog":{"type":"bool","id":4,"protoName":"access_log"},"acmeThumbprint":{"type":"string","id":5,"protoName":"acme_thumbprint","options":{"proto3_optional":true}},"acmeHosts":{"type":"StringList","id":6,"protoName":"acme_hosts","options":{"proto3_optional":true}},"proxyProtocolFrom":{"type":"StringList","id":7,"protoName":"proxy_protocol_from","options":{"proto3_optional":true}},"isLeaving":{"type":"bool","id":8,"protoName":"is_leaving","options":{"proto3_optional":true}},"hasSmallBuffers":{"type":"bool","id":9,"protoName":"has_small_buffers","options":{"proto3_optional":true}},"memoryBytesMax":{"type":"uint64","id":10,"protoName":"memory_bytes_max","options":{"proto3_optional":true}}}},"AssignedTask":{"oneofs":{"_leavingVersion":{"oneof":["leavingVersion"]},"_drainMs":{"oneof":["drainMs"]},"_project":{"oneof":["project"]},"_projectId":{"oneof":["projectId"]},"_joinedTaskId":{"oneof":["joinedTaskId"]},"_preStop":{"oneof":["preStop"]},"_replacesHealthy":{"oneof":["replacesHealthy"]},"_nodeHostname":{"oneof":["nodeHostname"]},"_hostname":{"oneof":["hostname"]},"_qosClass":{"oneof":["qosClass"]}},"fields":{"id":{"type":"string","id":1},"serviceId":{"type":"string","id":2,"protoName":"service_id"},"specVersion":{"type":"uint64","id":3,"protoName":"spec_version"},"slot":{"type":"uint64","id":4},"desired":{"type":"uint32","id":5},"state":{"type":"uint32","id":6},"networks":{"rule":"repeated","type":"NetworkAttachment","id":7},"released":{"type":"bool","id":8},"leavingVersion":{"type":"uint64","id":9,"protoName":"leaving_version","options":{"proto3_optional":true}},"drainMs":{"type":"uint32","id":10,"protoName":"drain_ms","options":{"proto3_optional":true}},"routePorts":{"type":"RoutePortList","id":11,"protoName":"route_ports"},"project":{"type":"string","id":12,"options":{"proto3_optional":true}},"projectId":{"type":"string","id":24,"protoName":"project_id","options":{"proto3_optional":true}},"joinedTaskId":{"type":"string","id":13,"protoName":"joined_task_id","options":{"proto3_optional":true}},"preStop":{"type":"string","id":14,"protoName":"pre_stop","options":{"proto3_optional":true}},"replacesHealthy":{"type":"bool","id":15,"protoName":"replaces_healthy","options":{"proto3_optional":true}},"nodeHostname":{"type":"string","id":46,"protoName":"node_hostname","options":{"proto3_optional":true}},"hostname":{"type":"string","id":16,"options":{"proto3_optional":true}},"qosClass":{"type":"string","id":18,"protoName":"qos_class","options":{"proto3_optional":true}},"newerFiles":{"type":"StringMap","id":19,"protoName":"newer_files"},"restoredFiles":{"type":"StringList","id":45,"protoName":"restored_files"},"predecessor":{"type":"Predecessor","id":41},"reach":{"type":"Reach","id":30},"lifecycle":{"type":"Lifecycle","id":17}},"nested":{"Predecessor":{"oneofs":{"_isRestart":{"oneof":["isRestart"]},"_writtenFilesOn":{"oneof":["writtenFilesOn"]}},"fields":{"taskId":{"type":"string","id":1,"protoName":"task_id"},"isRestart":{"type":"bool","id":2,"protoName":"is_restart","options":{"proto3_optional":true}},"volumePaths":{"type":"StringList","id":3,"protoName":"volume_paths"},"writtenFilesOn":{"type":"string","id":4,"protoName":"written_files_on","options":{"proto3_optional":true}}}},"RoutePortList":{"fields":{"items":{"rule":"repeated","type":"RouteTarget.Port","id":1}}},"Lifecycle":{"oneofs":{"_unhealthyMsMax":{"oneof":["unhealthyMsMax"]},"_isFirstStart":{"oneof":["isFirstStart"]},"_runsOnce":{"oneof":["runsOnce"]},"_mayListen":{"oneof":["mayListen"]},"_isNotRestarted":{"oneof":["isNotRestarted"]},"_isNewVersion":{"oneof":["isNewVersion"]}},"fields":{"unhealthyMsMax":{"type":"uint32","id":1,"protoName":"unhealthy_ms_max","options":{"proto3_optional":true}},"isFirstStart":{"type":"bool","id":2,"protoName":"is_first_start","options":{"proto3_optional":true}},"requiredPorts":{"type":"StringList","id":3,"protoName":"required_ports"},"runsOnce":{"type":"bool","id":4,"protoName":"runs_once","options":{"proto3_optional":true}},"loopbackPorts":{"type":"PortConfigList","id":5,"protoName":"loopback_ports"},"mayListen":{"type":"bool","id":6,"protoName":"may_listen","options":{"proto3_optional":true}},"isNotRestarted":{"type":"bool","id":7,"protoName":"is_not_restarted","options":{"proto3_optional":true}},"isNewVersion":{"type":"bool","id":8,"protoName":"is_new_version","options":{"proto3_optional":true}}}}}},"NetworkPeer":{"oneofs":{"_espSession":{"oneof":["espSession"]},"_wireguardKey":{"oneof":["wireguardKey"]},"_isRelay":{"oneof":["isRelay"]}},"fields":{"nodeId":{"type":"string","id":1,"protoName":"node_id"},"meshIndex":{"type":"uint32","id":2,"protoName":"mesh_index"},"dataPathAddr":{"type":"string","id":3,"protoName":"data_path_addr"},"addresses":{"rule":"repeated","type":"string","id":4},"peerAddr":{"type":"string","id":5,"protoName":"peer_addr"},"up":{"type":"bool","id":6},"espSession":{"type":"string","id":7,"protoName":"esp_session","options":{"proto3_optional":true}},"wireguardKey":{"type":"string","id":8,"protoName":"wireguard_key","options":{"proto3_optional":true}},"isRelay":{"type":"bool","id":9,"protoName":"is_relay","options":{"proto3_optional":true}},"routePorts":{"type":"StringList","id":10,"protoName":"route_ports"}}},"NetworkInfo":{"oneofs":{"_subnet6":{"oneof":["subnet6"]}},"fields":{"id":{"type":"string","id":1},"name":{"type":"string","id":2},"driver":{"type":"string","id":3},"vni":{"type":"uint32","id":4},"subnet":{"type":"string","id":5},"gateway":{"type":"string","id":6},"internal":{"type":"bool","id":7},"attachable":{"type":"bool","id":8},"options":{"type":"StringMap","id":9},"labels":{"type":"StringMap","id":10},"encryption":{"type":"NetworkEncryption","id":11},"subnet6":{"type":"string","id":12,"options":{"proto3_optional":true}},"perNode":{"type":"NetworkSpec","id":13,"protoName":"per_node"}}},"ServiceInfo":{"oneofs":{"_clientAffinity":{"oneof":["clientAffinity"]},"_preferLocal":{"oneof":["preferLocal"]},"_proxyProtocol":{"oneof":["proxyProtocol"]},"_createdAtMs":{"oneof":["createdAtMs"]},"_hasComposeNames":{"oneof":["hasComposeNames"]},"_loopbackPorts":{"oneof":["loopbackPorts"]},"_stack":{"oneof":["stack"]},"_oneOffOf":{"oneof":["oneOffOf"]},"_isRemoved":{"oneof":["isRemoved"]},"_countsAs":{"oneof":["countsAs"]}},"fields":{"id":{"type":"string","id":1},"name":{"type":"string","id":2},"endpoint":{"type":"Endpoint","id":3},"clientAffinity":{"type":"bool","id":4,"protoName":"client_affinity","options":{"proto3_optional":true}},"preferLocal":{"type":"bool","id":5,"protoName":"prefer_local","options":{"proto3_optional":true}},"proxyProtocol":{"type":"string","id":6,"protoName":"proxy_protocol","options":{"proto3_optional":true}},"routeLabels":{"type":"StringMap","id":7,"protoName":"route_labels"},"createdAtMs":{"type":"uint64","id":8,"protoName":"created_at_ms","options":{"proto3_optional":true}},"hasComposeNames":{"type":"bool","id":9,"protoName":"has_compose_names","options":{"proto3_optional":true}},"loopbackPorts":{"type":"string","id":10,"protoName":"loopback_ports","options":{"proto3_optional":true}},"stack":{"type":"string","id":11,"options":{"proto3_optional":true}},"oneOffOf":{"type":"string","id":12,"protoName":"one_off_of","options":{"proto3_optional":true}},"names":{"type":"NamesList","id":13},"isRemoved":{"type":"bool","id":14,"protoName":"is_removed","options":{"proto3_optional":true}},"countsAs":{"type":"string","id":15,"protoName":"counts_as","options":{"proto3_optional":true}},"rules":{"type":"NetworkRules","id":16}},"nested":{"Names":{"fields":{"networkId":{"type":"string","id":1,"protoName":"network_id"},"aliases":{"rule":"repeated","type":"string","id":2},"arePrivate":{"type":"bool","id":3,"protoName":"are_private"},"reserved":{"rule":"repeated","type":"string","id":4}}},"NamesList":{"fields":{"items":{"rule":"repeated","type":"Names","id":1}}}}},"EndpointInfo":{"oneofs":{"_meshAddr":{"oneof":["meshAddr"]},"_slot":{"oneof":["slot"]},"_standby":{"oneof":["standby"]},"_startPhase":{"oneof":["startPhase"]},"_isShut":{"oneof":["isShut"]},"_zone":{"oneof":["zone"]},"_countsAs":{"oneof":["countsAs"]}},"fields":{"taskId":{"type":"string","id":1,"protoName":"task_id"},"serviceId":{"type":"string","id":2,"protoName":"service_id"},"nodeId":{"type":"string","id":3,"protoName":"node_id"},"active":{"type":"bool","id":4},"networks":{"rule":"repeated","type":"NetworkAttachment","id":5},"meshAddr":{"type":"string","id":6,"protoName":"mesh_addr","options":{"proto3_optional":true}},"names":{"rule":"repeated","type":"string","id":7},"slot":{"type":"uint64","id":8,"options":{"proto3_optional":true}},"standby":{"type":"bool","id":9,"options":{"proto3_optional":true}},"routeTarget":{"type":"RouteTarget","id":10,"protoName":"route_target"},"startPhase":{"type":"string","id":11,"protoName":"start_phase","options":{"proto3_optional":true}},"isShut":{"type":"bool","id":12,"protoName":"is_shut","options":{"proto3_optional":true}},"zone":{"type":"string","id":13,"options":{"proto3_optional":true}},"countsAs":{"type":"string","id":14,"protoName":"counts_as","options":{"proto3_optional":true}}}},"RouteTarget":{"oneofs":{"_hostAddr":{"oneof":["hostAddr"]}},"fields":{"hostAddr":{"type":"string","id":1,"protoName":"host_addr","options":{"proto3_optional":true}},"ports":{"rule":"repeated","type":"Port","id":2},"isCanary":{"type":"bool","id":3,"protoName":"is_canary"}},"nested":{"Port":{"fields":{"route":{"type":"string","id":1},"port":{"type":"uint32","id":2}}}}},"LeaderReports":{"methods":{"Report":{"requestType":"NodeReports","responseType":"NodeReportsReply"}}},"NodeReports":{"fields":{"managerId":{"type":"string","id":1,"protoName":"manager_id"},"nodes":{"rule":"repeated","type":"NodeReport","id":2},"settledVersion":{"type":"uint64","id":3,"protoName":"settled_version"},"loads":{"rule":"repeated","type":"NodeLoad","id":4},"process":{"type":"uint32","id":5},"requests":{"rule":"repeated","type":"NodeRequests","id":6},"wakeServiceIds":{"rule":"repeated","type":"string","id":7,"protoName":"wake_service_ids"}}},"NodeRequests":{"fields":{"nodeId":{"type":"string","id":1,"protoName":"node_id"},"requests":{"type":"bytes","id":2}}},"NodeLoad":{"fields":{"nodeId":{"type":"string","id":1,"protoName":"node_id"},"load":{"type":"MeasuredLoad","id":2}}},"NodeReport":{"oneofs":{"_gone":{"oneof":["gone"]},"_networkReadyVersion":{"oneof":["networkReadyVersion"]}},"fields":{"nodeId":{"type":"string","id":1,"protoName":"node_id"},"alive":{"type":"bool","id":2},"gone":{"type":"string","id":3,"options":{"proto3_optional":true}},"description":{"type":"NodeDescription","id":4},"addr":{"type":"string","id":5},"networkReadyVersion":{"type":"uint64","id":6,"protoName":"network_ready_version","options":{"proto3_optional":true}},"reports":{"rule":"repeated","type":"AgentMessage.TaskReport","id":7},"silentMs":{"type":"uint32","id":8,"protoName":"silent_ms"}}},"NodeReportsReply":{"fields":{"version":{"type":"uint64","id":1},"resend":{"type":"bool","id":2},"storeTimeMs":{"type":"uint64","id":10,"protoName":"store_time_ms"}}},"Volumes":{"methods":{"Report":{"requestType":"VolumeReport","responseType":"VolumeReportReply"},"Repository":{"requestType":"RepositoryRequest","responseType":"RepositoryAccess"},"ShareConnections":{"requestType":"StorageRuns","responseType":"StorageRuns"},"MayDepart":{"requestType":"DepartureRequest","responseType":"DepartureReply"}}},"DepartureRequest":{"fields":{}},"DepartureReply":{"fields":{"isNoted":{"type":"bool","id":1,"protoName":"is_noted"},"isMoving":{"type":"bool","id":2,"protoName":"is_moving"}}},"StorageRuns":{"fields":{"runs":{"rule":"repeated","type":"StorageRun","id":1}}},"StorageRun":{"fields":{"id":{"type":"uint64","id":1},"repository":{"type":"string","id":2},"isBrief":{"type":"bool","id":3,"protoName":"is_brief"},"connections":{"type":"uint32","id":4}}},"NodeBackups":{"methods":{"TryRepository":{"requestType":"RepositoryAccess","responseType":"TryRepositoryReply"},"ArchiveLog":{"requestType":"RepositoryRequest","responseType":"ArchiveLogReply"}}},"ArchiveLogReply":{"fields":{}},"TryRepositoryReply":{"fields":{}},"VolumeLeases":{"methods":{"Renew":{"requestType":"LeasedVolumes","responseType":"LeasedVolumes"}}},"LeasedVolumes":{"fields":{"names":{"rule":"repeated","type":"string","id":1},"serving":{"rule":"repeated","type":"string","id":2},"taskIds":{"rule":"repeated","type":"string","id":4,"protoName":"task_ids"},"addresses":{"rule":"repeated","type":"ContainerAddress","id":3}}},"ContainerAddress":{"fields":{"networkId":{"type":"string","id":1,"protoName":"network_id"},"address":{"type":"string","id":2},"nodeId":{"type":"string","id":3,"protoName":"node_id"}}},"VolumeReport":{"fields":{"volumes":{"rule":"repeated","type":"ReportedVolume","id":1}}},"VolumeReportReply":{"fields":{}},"RepositoryRequest":{"fields":{"volume":{"type":"string","id":1}}},"RepositoryAccess":{"oneofs":{"_hostname":{"oneof":["hostname"]}},"fields":{"repository":{"type":"string","id":1},"password":{"type":"string","id":2},"env":{"type":"StringMap","id":3},"clusterId":{"type":"string","id":4,"protoName":"cluster_id"},"hasBackups":{"type":"bool","id":5,"protoName":"has_backups"},"epoch":{"type":"uint32","id":6},"mayCreate":{"type":"bool","id":7,"protoName":"may_create"},"rottenPacks":{"rule":"repeated","type":"string","id":8,"protoName":"rotten_packs"},"line":{"type":"Line","id":9},"volumesElsewhere":{"type":"StringList","id":10,"protoName":"volumes_elsewhere"},"uncommentedEnv":{"type":"StringMap","id":15,"protoName":"uncommented_env"},"hostname":{"type":"string","id":16,"options":{"proto3_optional":true}}}},"Volume":{"oneofs":{"_wasRemoved":{"oneof":["wasRemoved"]},"_createdBy":{"oneof":["createdBy"]},"_servedAtMs":{"oneof":["servedAtMs"]}},"fields":{"stored":{"type":"Stored","id":1},"id":{"type":"string","id":2},"users":{"rule":"repeated","type":"VolumeUser","id":3},"labels":{"type":"StringMap","id":4},"data":{"type":"VolumeData","id":5},"copies":{"rule":"repeated","type":"VolumeCopy","id":6},"operation":{"type":"VolumeOperation","id":7},"outcomes":{"rule":"repeated","type":"VolumeOutcome","id":8},"lastBackup":{"type":"VolumeBackup","id":9,"protoName":"last_backup"},"backupSchedule":{"type":"BackupSchedule","id":15,"protoName":"backup_schedule"},"wasRemoved":{"type":"bool","id":16,"protoName":"was_removed","options":{"proto3_optional":true}},"lastPause":{"type":"LastPause","id":25,"protoName":"last_pause"},"standby":{"type":"StandbyCopy","id":17},"createdBy":{"type":"string","id":18,"protoName":"created_by","options":{"proto3_optional":true}},"losses":{"type":"WriteLossList","id":22},"sharedLabels":{"type":"StringMap","id":19,"protoName":"shared_labels"},"files":{"type":"VolumeFilesList","id":30},"firstStart":{"type":"FirstStart","id":31,"protoName":"first_start"},"servedAtMs":{"type":"uint64","id":40,"protoName":"served_at_ms","options":{"proto3_optional":true}},"servedTaskIds":{"type":"StringList","id":41,"protoName":"served_task_ids"},"mark":{"type":"WriteMark","id":32},"log":{"type":"DatabaseLog","id":50}}},"VolumeFilesList":{"fields":{"items":{"rule":"repeated","type":"VolumeFiles","id":1}}},"VolumeFiles":{"oneofs":{"_isPending":{"oneof":["isPending"]},"_isRestored":{"oneof":["isRestored"]}},"fields":{"subpath":{"type":"string","id":1},"image":{"type":"string","id":2},"isPending":{"type":"bool","id":3,"protoName":"is_pending","options":{"proto3_optional":true}},"isRestored":{"type":"bool","id":4,"protoName":"is_restored","options":{"proto3_optional":true}}}},"WriteLossList":{"fields":{"items":{"rule":"repeated","type":"WriteLoss","id":1}}},"WriteLoss":{"oneofs":{"_untilMs":{"oneof":["untilMs"]},"_earlierCount":{"oneof":["earlierCount"]},"_isAcknowledged":{"oneof":["isAcknowledged"]}},"fields":{"id":{"type":"uint64","id":1},"kind":{"type":"string","id":2},"nodeId":{"type":"string","id":3,"protoName":"node_id"},"nodeName":{"type":"string","id":4,"protoName":"node_name"},"stamp":{"type":"VolumeStamp","id":5},"group":{"rule":"repeated","type":"string","id":6},"atMs":{"type":"uint64","id":7,"protoName":"at_ms"},"fromMs":{"type":"uint64","id":8,"protoName":"from_ms"},"untilMs":{"type":"uint64","id":9,"protoName":"until_ms","options":{"proto3_optional":true}},"earlierCount":{"type":"uint32","id":10,"protoName":"earlier_count","options":{"proto3_optional":true}},"isAcknowledged":{"type":"bool","id":11,"protoName":"is_acknowledged","options":{"proto3_optional":true}},"mark":{"type":"WriteMark","id":12}}},"StandbyCopy":{"oneofs":{"_pauseMs":{"oneof":["pauseMs"]},"_isFenced":{"oneof":["isFenced"]},"_chainId":{"oneof":["chainId"]}},"fields":{"id":{"type":"uint64","id":1},"nodeId":{"type":"string","id":2,"protoName":"node_id"},"atMs":{"type":"uint64","id":3,"protoName":"at_ms"},"pauseMs":{"type":"uint64","id":4,"protoName":"pause_ms","options":{"proto3_optional":true}},"isFenced":{"type":"bool","id":5,"protoName":"is_fenced","options":{"proto3_optional":true}},"writers":{"type":"StringList","id":6},"mark":{"type":"WriteMark","id":7},"chainId":{"type":"string","id":20,"protoName":"chain_id","options":{"proto3_optional":true}}},"reserved":[[8,8]]},"LastPause":{"fields":{"operationId":{"type":"uint64","id":1,"protoName":"operation_id"},"lengthMs":{"type":"uint64","id":2,"protoName":"length_ms"},"overruns":{"type":"uint32","id":3}}},"BackupSchedule":{"fields":{"rule":{"type":"string","id":1},"sinceMs":{"type":"uint64","id":2,"protoName":"since_ms"}}},"VolumeUser":{"oneofs":{"_slot":{"oneof":["slot"]},"_overlaps":{"oneof":["overlaps"]}},"fields":{"serviceId":{"type":"string","id":1,"protoName":"service_id"},"isBound":{"type":"bool","id":2,"protoName":"is_bound"},"slot":{"type":"uint64","id":3,"options":{"proto3_optional":true}},"overlaps":{"type":"bool","id":4,"options":{"proto3_optional":true}}}},"VolumeData":{"oneofs":{"_nodeId":{"oneof":["nodeId"]},"_isAdopted":{"oneof":["isAdopted"]},"_movedFrom":{"oneof":["movedFrom"]},"_isUnused":{"oneof":["isUnused"]},"_standbyId":{"oneof":["standbyId"]},"_isUnconfirmed":{"oneof":["isUnconfirmed"]},"_isHeldBack":{"oneof":["isHeldBack"]},"_isKept":{"oneof":["isKept"]}},"fields":{"stamp":{"type":"VolumeStamp","id":1},"state":{"type":"string","id":2},"nodeId":{"type":"string","id":3,"protoName":"node_id","options":{"proto3_optional":true}},"isAdopted":{"type":"bool","id":4,"protoName":"is_adopted","options":{"proto3_optional":true}},"movedFrom":{"type":"string","id":5,"protoName":"moved_from","options":{"proto3_optional":true}},"isUnused":{"type":"bool","id":6,"protoName":"is_unused","options":{"proto3_optional":true}},"standbyId":{"type":"uint64","id":7,"protoName":"standby_id","options":{"proto3_optional":true}},"replacement":{"type":"Replacement","id":8},"pendingLoad":{"type":"PendingLoad","id":9,"protoName":"pending_load"},"isUnconfirmed":{"type":"bool","id":10,"protoName":"is_unconfirmed","options":{"proto3_optional":true}},"isHeldBack":{"type":"bool","id":11,"protoName":"is_held_back","options":{"proto3_optional":true}},"isKept":{"type":"bool","id":20,"protoName":"is_kept","options":{"proto3_optional":true}},"copyCheck":{"type":"CopyCheck","id":21,"protoName":"copy_check"},"newerCopy":{"type":"NewerCopy","id":22,"protoName":"newer_copy"}}},"CopyCheck":{"fields":{"sinceMs":{"type":"uint64","id":1,"protoName":"since_ms"},"witnesses":{"rule":"repeated","type":"Witness","id":2}}},"Witness":{"oneofs":{"_nodeId":{"oneof":["nodeId"]},"_count":{"oneof":["count"]}},"fields":{"nodeId":{"type":"string","id":1,"protoName":"node_id","options":{"proto3_optional":true}},"count":{"type":"uint64","id":2,"options":{"proto3_optional":true}}}},"NewerCopy":{"oneofs":{"_nodeId":{"oneof":["nodeId"]}},"fields":{"nodeId":{"type":"string","id":1,"protoName":"node_id","options":{"proto3_optional":true}},"generation":{"type":"uint64","id":2}}},"Replacement":{"oneofs":{"_isAutomatic":{"oneof":["isAutomatic"]},"_hostname":{"oneof":["hostname"]},"_holdsServices":{"oneof":["holdsServices"]}},"fields":{"kind":{"type":"string","id":1},"operationId":{"type":"uint64","id":2,"protoName":"operation_id"},"atMs":{"type":"uint64","id":3,"protoName":"at_ms"},"asOfMs":{"type":"uint64","id":4,"protoName":"as_of_ms"},"former":{"type":"FormerFolder","id":5},"isAutomatic":{"type":"bool","id":6,"protoName":"is_automatic","options":{"proto3_optional":true}},"earlier":{"type":"RewindList","id":7},"hostname":{"type":"string","id":8,"options":{"proto3_optional":true}},"holdsServices":{"type":"bool","id":9,"protoName":"holds_services","options":{"proto3_optional":true}}},"nested":{"RewindList":{"fields":{"items":{"rule":"repeated","type":"Rewind","id":1}}}}},"Rewind":{"oneofs":{"_isAutomatic":{"oneof":["isAutomatic"]}},"fields":{"kind":{"type":"string","id":1},"atMs":{"type":"uint64","id":2,"protoName":"at_ms"},"asOfMs":{"type":"uint64","id":3,"protoName":"as_of_ms"},"isAutomatic":{"type":"bool","id":4,"protoName":"is_automatic","options":{"proto3_optional":true}}}},"FormerFolder":{"fields":{"nodeId":{"type":"string","id":1,"protoName":"node_id"},"generation":{"type":"uint64","id":2},"mark":{"type":"WriteMark","id":3}}},"PendingLoad":{"oneofs":{"_triedWith":{"oneof":["triedWith"]}},"fields":{"from":{"type":"BackupChoice","id":1},"interruptions":{"type":"uint32","id":2},"triedWith":{"type":"string","id":3,"protoName":"tried_with","options":{"proto3_optional":true}}}},"LoadTasks":{"oneofs":{"_taskId":{"oneof":["taskId"]}},"fields":{"taskId":{"type":"string","id":1,"protoName":"task_id","options":{"proto3_optional":true}},"admitted":{"rule":"repeated","type":"string","id":2}}},"VolumeCopy":{"oneofs":{"_hasStandby":{"oneof":["hasStandby"]}},"fields":{"nodeId":{"type":"string","id":1,"protoName":"node_id"},"folder":{"type":"VolumeFolder","id":2},"asides":{"rule":"repeated","type":"AsideFolder","id":3},"hasStandby":{"type":"bool","id":4,"protoName":"has_standby","options":{"proto3_optional":true}}}},"VolumeFolder":{"oneofs":{"_sizeBytes":{"oneof":["sizeBytes"]},"_hasDriver":{"oneof":["hasDriver"]},"_isOutdated":{"oneof":["isOutdated"]},"_measuredAtMs":{"oneof":["measuredAtMs"]}},"fields":{"stamp":{"type":"VolumeStamp","id":1},"sizeBytes":{"type":"uint64","id":2,"protoName":"size_bytes","options":{"proto3_optional":true}},"labels":{"type":"StringMap","id":3},"hasDriver":{"type":"bool","id":4,"protoName":"has_driver","options":{"proto3_optional":true}},"mark":{"type":"WriteMark","id":5},"isOutdated":{"type":"bool","id":6,"protoName":"is_outdated","options":{"proto3_optional":true}},"measuredAtMs":{"type":"uint64","id":7,"protoName":"measured_at_ms","options":{"proto3_optional":true}}}},"AsideFolder":{"oneofs":{"_untilMs":{"oneof":["untilMs"]},"_lossId":{"oneof":["lossId"]}},"fields":{"path":{"type":"string","id":1},"generation":{"type":"uint64","id":2},"sinceMs":{"type":"uint64","id":3,"protoName":"since_ms"},"untilMs":{"type":"uint64","id":4,"protoName":"until_ms","options":{"proto3_optional":true}},"lossId":{"type":"uint64","id":5,"protoName":"loss_id","options":{"proto3_optional":true}},"mark":{"type":"WriteMark","id":6}}},"VolumeOperation":{"oneofs":{"_bytesPerSecondMax":{"oneof":["bytesPerSecondMax"]},"_sparesData":{"oneof":["sparesData"]},"_isAutomatic":{"oneof":["isAutomatic"]},"_progressAtMs":{"oneof":["progressAtMs"]},"_isForced":{"oneof":["isForced"]},"_isForDeployment":{"oneof":["isForDeployment"]}},"fields":{"id":{"type":"uint64","id":1},"kind":{"type":"string","id":2},"step":{"type":"string","id":3},"nodeId":{"type":"string","id":4,"protoName":"node_id"},"stamp":{"type":"VolumeStamp","id":5},"reason":{"type":"string","id":6},"startedAtMs":{"type":"uint64","id":7,"protoName":"started_at_ms"},"stepAtMs":{"type":"uint64","id":8,"protoName":"step_at_ms"},"bytesPerSecondMax":{"type":"uint64","id":9,"protoName":"bytes_per_second_max","options":{"proto3_optional":true}},"restoreFrom":{"type":"BackupChoice","id":10,"protoName":"restore_from"},"status":{"type":"OperationStatus","id":11},"sparesData":{"type":"bool","id":12,"protoName":"spares_data","options":{"proto3_optional":true}},"isAutomatic":{"type":"bool","id":13,"protoName":"is_automatic","options":{"proto3_optional":true}},"progressAtMs":{"type":"uint64","id":14,"protoName":"progress_at_ms","options":{"proto3_optional":true}},"pausesWith":{"type":"StringList","id":15,"protoName":"pauses_with"},"standby":{"type":"StandbyCopy","id":16},"isForced":{"type":"bool","id":17,"protoName":"is_forced","options":{"proto3_optional":true}},"group":{"type":"StringList","id":18},"load":{"type":"LoadTasks","id":19},"isForDeployment":{"type":"bool","id":21,"protoName":"is_for_deployment","options":{"proto3_optional":true}},"replay":{"type":"LogReplay","id":30},"base":{"type":"LogBase","id":31},"logTarget":{"type":"LogTarget","id":32,"protoName":"log_target"}}},"BackupChoice":{"oneofs":{"_backupId":{"oneof":["backupId"]},"_asidePath":{"oneof":["asidePath"]},"_lossId":{"oneof":["lossId"]}},"fields":{"volume":{"type":"string","id":1},"backupId":{"type":"string","id":2,"protoName":"backup_id","options":{"proto3_optional":true}},"asidePath":{"type":"string","id":3,"protoName":"aside_path","options":{"proto3_optional":true}},"lossId":{"type":"uint64","id":4,"protoName":"loss_id","options":{"proto3_optional":true}}}},"OperationStatus":{"oneofs":{"_error":{"oneof":["error"]},"_pauseMs":{"oneof":["pauseMs"]},"_asOfMs":{"oneof":["asOfMs"]},"_isInterrupted":{"oneof":["isInterrupted"]},"_hostname":{"oneof":["hostname"]},"_isLogDamaged":{"oneof":["isLogDamaged"]}},"fields":{"operationId":{"type":"uint64","id":1,"protoName":"operation_id"},"step":{"type":"string","id":2},"isDone":{"type":"bool","id":3,"protoName":"is_done"},"copiedBytes":{"type":"uint64","id":4,"protoName":"copied_bytes"},"totalBytes":{"type":"uint64","id":5,"protoName":"total_bytes"},"error":{"type":"string","id":6,"options":{"proto3_optional":true}},"backup":{"type":"VolumeBackup","id":7},"pauseMs":{"type":"uint64","id":8,"protoName":"pause_ms","options":{"proto3_optional":true}},"asOfMs":{"type":"uint64","id":9,"protoName":"as_of_ms","options":{"proto3_optional":true}},"isInterrupted":{"type":"bool","id":10,"protoName":"is_interrupted","options":{"proto3_optional":true}},"hostname":{"type":"string","id":11,"options":{"proto3_optional":true}},"mark":{"type":"WriteMark","id":12},"isLogDamaged":{"type":"bool","id":20,"protoName":"is_log_damaged","options":{"proto3_optional":true}}}},"VolumeOutcome":{"oneofs":{"_error":{"oneof":["error"]},"_isAutomatic":{"oneof":["isAutomatic"]}},"fields":{"id":{"type":"uint64","id":1},"kind":{"type":"string","id":2},"nodeId":{"type":"string","id":3,"protoName":"node_id"},"startedAtMs":{"type":"uint64","id":4,"protoName":"started_at_ms"},"endedAtMs":{"type":"uint64","id":5,"protoName":"ended_at_ms"},"error":{"type":"string","id":6,"options":{"proto3_optional":true}},"failures":{"type":"uint32","id":7},"isAutomatic":{"type":"bool","id":8,"protoName":"is_automatic","options":{"proto3_optional":true}},"failedNodeIds":{"type":"StringList","id":12,"protoName":"failed_node_ids"}}},"AssignedVolume":{"fields":{"id":{"type":"string","id":1},"users":{"rule":"repeated","type":"VolumeUser","id":2},"labels":{"type":"StringMap","id":3},"data":{"type":"VolumeData","id":4},"settings":{"type":"StringMap","id":5},"operation":{"type":"AssignedOperation","id":6},"standby":{"type":"StandbyCopy","id":7},"losses":{"type":"WriteLossList","id":8},"mark":{"type":"WriteMark","id":9},"log":{"type":"DatabaseLog","id":20},"logServer":{"type":"LogServer","id":21,"protoName":"log_server"}}},"AssignedOperation":{"oneofs":{"_bytesPerSecondMax":{"oneof":["bytesPerSecondMax"]},"_sparesData":{"oneof":["sparesData"]},"_isForDeployment":{"oneof":["isForDeployment"]}},"fields":{"id":{"type":"uint64","id":1},"kind":{"type":"string","id":2},"step":{"type":"string","id":3},"nodeId":{"type":"string","id":4,"protoName":"node_id"},"stamp":{"type":"VolumeStamp","id":5},"reason":{"type":"string","id":6},"startedAtMs":{"type":"uint64","id":7,"protoName":"started_at_ms"},"stepAtMs":{"type":"uint64","id":8,"protoName":"step_at_ms"},"bytesPerSecondMax":{"type":"uint64","id":9,"protoName":"bytes_per_second_max","options":{"proto3_optional":true}},"restoreFrom":{"type":"BackupChoice","id":10,"protoName":"restore_from"},"sparesData":{"type":"bool","id":12,"protoName":"spares_data","options":{"proto3_optional":true}},"pausesWith":{"type":"StringList","id":15,"protoName":"pauses_with"},"standby":{"type":"StandbyCopy","id":16},"group":{"type":"StringList","id":18},"load":{"type":"LoadTasks","id":19},"images":{"rule":"repeated","type":"TaskImage","id":20},"isForDeployment":{"type":"bool","id":21,"protoName":"is_for_deployment","options":{"proto3_optional":true}},"replay":{"type":"LogReplay","id":30},"base":{"type":"LogBase","id":31},"logTarget":{"type":"LogTarget","id":32,"protoName":"log_target"}}},"TaskImage":{"fields":{"image":{"type":"string","id":1},"registryAuth":{"type":"RegistryAuth","id":2,"protoName":"registry_auth"}}},"ReportedVolume":{"oneofs":{"_hasStandby":{"oneof":["hasStandby"]}},"fields":{"name":{"type":"string","id":1},"folder":{"type":"VolumeFolder","id":2},"asides":{"rule":"repeated","type":"AsideFolder","id":3},"status":{"type":"OperationStatus","id":4},"removed":{"type":"VolumeStamp","id":5},"hasStandby":{"type":"bool","id":6,"protoName":"has_standby","options":{"proto3_optional":true}},"standbyMark":{"type":"WriteMark","id":7,"protoName":"standby_mark"},"logSource":{"type":"LogSource","id":20,"protoName":"log_source"},"logCopies":{"type":"LogCopyList","id":21,"protoName":"log_copies"}}},"DatabaseLog":{"fields":{"kind":{"type":"string","id":1},"serviceId":{"type":"string","id":2,"protoName":"service_id"},"chain":{"type":"LogChain","id":3},"claim":{"type":"LogClaim","id":4},"source":{"type":"LogSource","id":5},"copies":{"rule":"repeated","type":"LogCopyOfNode","id":6},"lastBase":{"type":"LastLogBase","id":10,"protoName":"last_base"},"lastServer":{"type":"LastLogServer","id":11,"protoName":"last_server"}}},"LastLogServer":{"fields":{"image":{"type":"string","id":1},"mounts":{"rule":"repeated","type":"BaseMount","id":2}}},"LastLogBase":{"fields":{"chainId":{"type":"string","id":1,"protoName":"chain_id"},"beganAtMs":{"type":"uint64","id":2,"protoName":"began_at_ms"}}},"LogChain":{"oneofs":{"_isClosed":{"oneof":["isClosed"]},"_isDamaged":{"oneof":["isDamaged"]}},"fields":{"id":{"type":"string","id":1},"nodeId":{"type":"string","id":2,"protoName":"node_id"},"stamp":{"type":"VolumeStamp","id":3},"sinceMs":{"type":"uint64","id":4,"protoName":"since_ms"},"isClosed":{"type":"bool","id":5,"protoName":"is_closed","options":{"proto3_optional":true}},"isDamaged":{"type":"bool","id":6,"protoName":"is_damaged","options":{"proto3_optional":true}}}},"LogClaim":{"oneofs":{"_taskId":{"oneof":["taskId"]},"_cause":{"oneof":["cause"]},"_completeUntilMs":{"oneof":["completeUntilMs"]}},"fields":{"state":{"type":"string","id":1},"term":{"type":"uint64","id":2},"sinceMs":{"type":"uint64","id":3,"protoName":"since_ms"},"taskId":{"type":"string","id":4,"protoName":"task_id","options":{"proto3_optional":true}},"cause":{"type":"string","id":5,"options":{"proto3_optional":true}},"completeUntilMs":{"type":"uint64","id":6,"protoName":"complete_until_ms","options":{"proto3_optional":true}}}},"LogSource":{"oneofs":{"_confirmedTerm":{"oneof":["confirmedTerm"]},"_followedTaskId":{"oneof":["followedTaskId"]},"_isBroken":{"oneof":["isBroken"]},"_obstacle":{"oneof":["obstacle"]},"_outgrownCopyId":{"oneof":["outgrownCopyId"]},"_isClean":{"oneof":["isClean"]},"_question":{"oneof":["question"]},"_isBehind":{"oneof":["isBehind"]}},"fields":{"term":{"type":"uint64","id":1},"confirmedTerm":{"type":"uint64","id":2,"protoName":"confirmed_term","options":{"proto3_optional":true}},"leave":{"type":"LogLeave","id":3},"setup":{"type":"LogSetup","id":4},"followedTaskId":{"type":"string","id":5,"protoName":"followed_task_id","options":{"proto3_optional":true}},"isBroken":{"type":"bool","id":6,"protoName":"is_broken","options":{"proto3_optional":true}},"obstacle":{"type":"string","id":7,"options":{"proto3_optional":true}},"outgrownCopyId":{"type":"uint64","id":8,"protoName":"outgrown_copy_id","options":{"proto3_optional":true}},"isClean":{"type":"bool","id":9,"protoName":"is_clean","options":{"proto3_optional":true}},"question":{"type":"uint32","id":10,"options":{"proto3_optional":true}},"isBehind":{"type":"bool","id":11,"protoName":"is_behind","options":{"proto3_optional":true}}}},"LogLeave":{"fields":{"term":{"type":"uint64","id":1},"cause":{"type":"string","id":2}}},"LogSetup":{"fields":{"chainId":{"type":"string","id":1,"protoName":"chain_id"},"port":{"type":"uint32","id":2},"password":{"type":"string","id":3},"dataPath":{"type":"string","id":4,"protoName":"data_path"},"volumes":{"rule":"repeated","type":"string","id":5},"logPlace":{"type":"LogPlace","id":6,"protoName":"log_place"}}},"LogPlace":{"fields":{"volume":{"type":"string","id":1},"subpath":{"type":"string","id":2}}},"LogAnswer":{"oneofs":{"_tail":{"oneof":["tail"]}},"fields":{"question":{"type":"uint32","id":1},"tail":{"type":"string","id":2,"options":{"proto3_optional":true}}}},"LogCopy":{"oneofs":{"_isBroken":{"oneof":["isBroken"]},"_error":{"oneof":["error"]}},"fields":{"chainId":{"type":"string","id":1,"protoName":"chain_id"},"isBroken":{"type":"bool","id":2,"protoName":"is_broken","options":{"proto3_optional":true}},"error":{"type":"string","id":3,"options":{"proto3_optional":true}},"archive":{"type":"LogArchive","id":10},"answer":{"type":"LogAnswer","id":11}}},"LogArchive":{"oneofs":{"_error":{"oneof":["error"]},"_hasDropped":{"oneof":["hasDropped"]}},"fields":{"sinceMs":{"type":"uint64","id":1,"protoName":"since_ms"},"untilMs":{"type":"uint64","id":2,"protoName":"until_ms"},"uploadedUntilMs":{"type":"uint64","id":3,"protoName":"uploaded_until_ms"},"error":{"type":"string","id":4,"options":{"proto3_optional":true}},"hasDropped":{"type":"bool","id":5,"protoName":"has_dropped","options":{"proto3_optional":true}}}},"LogBase":{"fields":{"kind":{"type":"string","id":1},"chainId":{"type":"string","id":2,"protoName":"chain_id"},"image":{"type":"string","id":3},"dataPath":{"type":"string","id":4,"protoName":"data_path"},"mounts":{"rule":"repeated","type":"BaseMount","id":5}}},"BaseMount":{"oneofs":{"_subpath":{"oneof":["subpath"]}},"fields":{"volume":{"type":"string","id":1},"target":{"type":"string","id":2},"subpath":{"type":"string","id":3,"options":{"proto3_optional":true}}}},"LogTarget":{"oneofs":{"_database":{"oneof":["database"]},"_untilMs":{"oneof":["untilMs"]}},"fields":{"database":{"type":"string","id":1,"options":{"proto3_optional":true}},"untilMs":{"type":"uint64","id":2,"protoName":"until_ms","options":{"proto3_optional":true}}}},"LogCopyList":{"fields":{"items":{"rule":"repeated","type":"LogCopy","id":1}}},"LogCopyOfNode":{"oneofs":{"_isBroken":{"oneof":["isBroken"]},"_error":{"oneof":["error"]}},"fields":{"chainId":{"type":"string","id":1,"protoName":"chain_id"},"isBroken":{"type":"bool","id":2,"protoName":"is_broken","options":{"proto3_optional":true}},"error":{"type":"string","id":3,"options":{"proto3_optional":true}},"archive":{"type":"LogArchive","id":10},"answer":{"type":"LogAnswer","id":11},"nodeId":{"type":"string","id":15,"protoName":"node_id"}}},"LogServer":{"fields":{"image":{"type":"LogServerImage","id":1},"mounts":{"rule":"repeated","type":"BaseMount","id":2},"task":{"type":"LogServerTask","id":3}}},"LogServerImage":{"fields":{"image":{"type":"string","id":1},"registryAuth":{"type":"RegistryAuth","id":2,"protoName":"registry_auth"}}},"LogServerTask":{"oneofs":{"_zone":{"oneof":["zone"]},"_service":{"oneof":["service"]}},"fields":{"networkId":{"type":"string","id":1,"protoName":"network_id"},"networkName":{"type":"string","id":2,"protoName":"network_name"},"address":{"type":"string","id":3},"zone":{"type":"string","id":4,"options":{"proto3_optional":true}},"service":{"type":"string","id":5,"options":{"proto3_optional":true}}}},"LogReplay":{"oneofs":{"_isComplete":{"oneof":["isComplete"]},"_mayHurry":{"oneof":["mayHurry"]}},"fields":{"volume":{"type":"string","id":1},"chainId":{"type":"string","id":2,"protoName":"chain_id"},"isComplete":{"type":"bool","id":3,"protoName":"is_complete","options":{"proto3_optional":true}},"mayHurry":{"type":"bool","id":4,"protoName":"may_hurry","options":{"proto3_optional":true}}}},"Audit":{"methods":{"Read":{"requestType":"AuditQuery","responseType":"AuditLines","responseStream":true},"Copy":{"requestType":"AuditPositions","responseType":"AuditPiece","responseStream":true}}},"AuditPositions":{"fields":{"positions":{"rule":"repeated","type":"AuditPosition","id":1}}},"AuditPosition":{"fields":{"origin":{"type":"string","id":1},"series":{"type":"string","id":2},"file":{"type":"uint32","id":3},"offset":{"type":"uint32","id":4}}},"AuditPiece":{"fields":{"at":{"type":"AuditPosition","id":1},"data":{"type":"bytes","id":2},"nodeId":{"type":"string","id":3,"protoName":"node_id"},"hostname":{"type":"string","id":4},"copiedAtMs":{"type":"double","id":5,"protoName":"copied_at_ms"}}},"AuditQuery":{"oneofs":{"_sinceMs":{"oneof":["sinceMs"]},"_untilMs":{"oneof":["untilMs"]}},"fields":{"user":{"type":"string","id":1},"project":{"type":"string","id":2},"object":{"type":"string","id":3},"action":{"type":"string","id":4},"result":{"type":"string","id":5},"sinceMs":{"type":"uint64","id":6,"protoName":"since_ms","options":{"proto3_optional":true}},"untilMs":{"type":"uint64","id":7,"protoName":"until_ms","options":{"proto3_optional":true}},"limit":{"type":"uint32","id":8},"scope":{"type":"AuditScope","id":9}}},"AuditScope":{"fields":{"projects":{"rule":"repeated","type":"AuditedProject","id":1}}},"AuditedProject":{"fields":{"name":{"type":"string","id":1},"sinceMs":{"type":"uint64","id":2,"protoName":"since_ms"}}},"AuditLines":{"fields":{"lines":{"rule":"repeated","type":"string","id":1}}},"AuditFacts":{"oneofs":{"_user":{"oneof":["user"]},"_credential":{"oneof":["credential"]},"_object":{"oneof":["object"]},"_project":{"oneof":["project"]},"_roles":{"oneof":["roles"]}},"fields":{"user":{"type":"string","id":1,"options":{"proto3_optional":true}},"credential":{"type":"string","id":2,"options":{"proto3_optional":true}},"object":{"type":"string","id":3,"options":{"proto3_optional":true}},"project":{"type":"string","id":4,"options":{"proto3_optional":true}},"roles":{"type":"string","id":5,"options":{"proto3_optional":true}}}},"Ca":{"methods":{"GetRootCa":{"requestType":"GetRootCaRequest","responseType":"GetRootCaReply"},"IssueCertificate":{"requestType":"IssueCertificateRequest","responseType":"IssueCertificateReply"}}},"GetRootCaRequest":{"fields":{}},"GetRootCaReply":{"fields":{"certificate":{"type":"string","id":1},"rootCertificates":{"type":"string","id":2,"protoName":"root_certificates"},"crossSigned":{"type":"string","id":3,"protoName":"cross_signed"},"nowMs":{"type":"uint64","id":4,"protoName":"now_ms"}}},"IssueCertificateRequest":{"fields":{"csr":{"type":"string","id":1},"token":{"type":"string","id":2},"availability":{"type":"string","id":3},"forNode":{"type":"string","id":4,"protoName":"for_node"},"release":{"type":"string","id":5}}},"IssueCertificateReply":{"fields":{"certificate":{"type":"string","id":1},"rootCertificates":{"type":"string","id":2,"protoName":"root_certificates"},"nodeId":{"type":"string","id":3,"protoName":"node_id"},"role":{"type":"string","id":4}}},"HostCertificate":{"oneofs":{"_isRenewalRequested":{"oneof":["isRenewalRequested"]},"_unusedSinceMs":{"oneof":["unusedSinceMs"]}},"fields":{"stored":{"type":"Stored","id":1},"id":{"type":"string","id":2},"issued":{"type":"Issued","id":3},"order":{"type":"Order","id":4},"dnsRecord":{"type":"DnsRecord","id":5,"protoName":"dns_record"},"failure":{"type":"IssueFailure","id":6},"isRenewalRequested":{"type":"bool","id":7,"protoName":"is_renewal_requested","options":{"proto3_optional":true}},"unusedSinceMs":{"type":"uint64","id":8,"protoName":"unused_since_ms","options":{"proto3_optional":true}}},"nested":{"Issued":{"oneofs":{"_advisedRenewalMs":{"oneof":["advisedRenewalMs"]},"_nextAdviceMs":{"oneof":["nextAdviceMs"]}},"fields":{"source":{"type":"string","id":1},"origin":{"type":"string","id":2},"chain":{"type":"string","id":3},"key":{"type":"string","id":4},"issuerName":{"type":"string","id":5,"protoName":"issuer_name"},"notBeforeMs":{"type":"uint64","id":6,"protoName":"not_before_ms"},"notAfterMs":{"type":"uint64","id":7,"protoName":"not_after_ms"},"obtainedAtMs":{"type":"uint64","id":8,"protoName":"obtained_at_ms"},"advisedRenewalMs":{"type":"uint64","id":9,"protoName":"advised_renewal_ms","options":{"proto3_optional":true}},"nextAdviceMs":{"type":"uint64","id":10,"protoName":"next_advice_ms","options":{"proto3_optional":true}}}},"Order":{"oneofs":{"_url":{"oneof":["url"]}},"fields":{"accountUrl":{"type":"string","id":1,"protoName":"account_url"},"key":{"type":"string","id":2},"url":{"type":"string","id":3,"options":{"proto3_optional":true}}}},"DnsRecord":{"fields":{"name":{"type":"string","id":1},"value":{"type":"string","id":2}}}}},"IssueFailure":{"fields":{"kind":{"type":"string","id":1},"message":{"type":"string","id":2},"count":{"type":"uint32","id":3},"atMs":{"type":"uint64","id":4,"protoName":"at_ms"},"retryAtMs":{"type":"uint64","id":5,"protoName":"retry_at_ms"},"inputs":{"type":"string","id":6}}},"CertificateIssuer":{"oneofs":{"_root":{"oneof":["root"]},"_thumbprint":{"oneof":["thumbprint"]}},"fields":{"stored":{"type":"Stored","id":1},"id":{"type":"string","id":2},"key":{"type":"string","id":3},"root":{"type":"string","id":4,"options":{"proto3_optional":true}},"thumbprint":{"type":"string","id":5,"options":{"proto3_optional":true}},"account":{"type":"Account","id":6},"failure":{"type":"IssueFailure","id":7}},"nested":{"Account":{"oneofs":{"_email":{"oneof":["email"]},"_ordersUrl":{"oneof":["ordersUrl"]}},"fields":{"directory":{"type":"string","id":1},"url":{"type":"string","id":2},"email":{"type":"string","id":3,"options":{"proto3_optional":true}},"ordersUrl":{"type":"string","id":4,"protoName":"orders_url","options":{"proto3_optional":true}}}}}},"Content":{"methods":{"Resolve":{"requestType":"ResolveRequest","responseType":"ResolveReply"},"Have":{"requestType":"HaveRequest","responseType":"HaveReply"},"Read":{"requestType":"ReadRequest","responseType":"ReadChunk","responseStream":true},"Turn":{"requestType":"TurnRequest","responseType":"TurnReply"}}},"ResolveRequest":{"fields":{"reference":{"type":"string","id":1}}},"ResolveReply":{"fields":{"found":{"type":"bool","id":1},"digest":{"type":"string","id":2},"mediaType":{"type":"string","id":3,"protoName":"media_type"},"size":{"type":"uint64","id":4},"platforms":{"rule":"repeated","type":"Platform","id":5},"mayHaveMoved":{"type":"bool","id":6,"protoName":"may_have_moved"},"taggedAtMs":{"type":"double","id":7,"protoName":"tagged_at_ms"},"copiedFrom":{"type":"string","id":8,"protoName":"copied_from"},"hostname":{"type":"string","id":9}},"nested":{"Platform":{"fields":{"architecture":{"type":"string","id":1},"os":{"type":"string","id":2},"variant":{"type":"string","id":3}}}}},"HaveRequest":{"oneofs":{"_registry":{"oneof":["registry"]}},"fields":{"digests":{"rule":"repeated","type":"string","id":1},"registry":{"type":"string","id":2,"options":{"proto3_optional":true}}}},"HaveReply":{"fields":{"digests":{"rule":"repeated","type":"string","id":1},"readsInProgress":{"type":"uint32","id":2,"protoName":"reads_in_progress"},"ofRegistry":{"rule":"repeated","type":"string","id":3,"protoName":"of_registry"}}},"ReadRequest":{"fields":{"digest":{"type":"string","id":1},"offset":{"type":"uint64","id":2},"length":{"type":"uint64","id":3}}},"ReadChunk":{"fields":{"data":{"type":"bytes","id":1}}},"TurnRequest":{"fields":{"digest":{"type":"string","id":1},"failed":{"type":"bool","id":2}}},"TurnReply":{"fields":{"granted":{"type":"bool","id":1},"fetching":{"rule":"repeated","type":"string","id":2}}},"Control":{"methods":{"Call":{"requestType":"HttpCall","responseType":"HttpReply"}}},"MemberControl":{"methods":{"Call":{"requestType":"HttpCall","responseType":"HttpReply"}}},"HttpCall":{"fields":{"method":{"type":"string","id":1},"target":{"type":"string","id":2},"headers":{"keyType":"string","type":"string","id":3},"body":{"type":"bytes","id":4},"caller":{"type":"Caller","id":6}},"reserved":[[5,5]]},"HttpReply":{"fields":{"status":{"type":"uint32","id":1},"headers":{"keyType":"string","type":"string","id":2},"body":{"type":"bytes","id":3},"facts":{"type":"AuditFacts","id":4}}},"Deployment":{"oneofs":{"_author":{"oneof":["author"]}},"fields":{"stored":{"type":"Stored","id":1},"id":{"type":"string","id":2},"stack":{"type":"string","id":3},"number":{"type":"uint64","id":4},"spec":{"type":"DeploymentSpec","id":5},"status":{"type":"DeploymentStatus","id":6},"author":{"type":"string","id":7,"options":{"proto3_optional":true}}}},"DeploymentSpec":{"oneofs":{"_restores":{"oneof":["restores"]},"_message":{"oneof":["message"]},"_gitCommit":{"oneof":["gitCommit"]},"_isConfined":{"oneof":["isConfined"]},"_ignoresRequests":{"oneof":["ignoresRequests"]},"_backsUp":{"oneof":["backsUp"]},"_startedAtMs":{"oneof":["startedAtMs"]},"_imagesFrom":{"oneof":["imagesFrom"]}},"fields":{"services":{"rule":"repeated","type":"ServiceSpec","id":1},"networks":{"rule":"repeated","type":"string","id":2},"secrets":{"rule":"repeated","type":"string","id":3},"configs":{"rule":"repeated","type":"string","id":4},"keepsOthers":{"type":"bool","id":5,"protoName":"keeps_others"},"replaces":{"type":"bool","id":6},"observeMs":{"type":"uint64","id":7,"protoName":"observe_ms"},"restores":{"type":"uint64","id":8,"options":{"proto3_optional":true}},"message":{"type":"string","id":9,"options":{"proto3_optional":true}},"gitCommit":{"type":"string","id":10,"protoName":"git_commit","options":{"proto3_optional":true}},"networkSpecs":{"type":"NetworkSpecList","id":11,"protoName":"network_specs"},"isConfined":{"type":"bool","id":12,"protoName":"is_confined","options":{"proto3_optional":true}},"inactive":{"type":"StringList","id":13},"mayEnd":{"type":"StringList","id":14,"protoName":"may_end"},"ignoresRequests":{"type":"bool","id":15,"protoName":"ignores_requests","options":{"proto3_optional":true}},"backsUp":{"type":"bool","id":20,"protoName":"backs_up","options":{"proto3_optional":true}},"startedAtMs":{"type":"uint64","id":21,"protoName":"started_at_ms","options":{"proto3_optional":true}},"keptLabels":{"type":"KeptLabelList","id":22,"protoName":"kept_labels"},"imagesFrom":{"type":"string","id":30,"protoName":"images_from","options":{"proto3_optional":true}}},"nested":{"NetworkSpecList":{"fields":{"items":{"rule":"repeated","type":"NetworkSpec","id":1}}},"KeptLabel":{"oneofs":{"_inFiles":{"oneof":["inFiles"]}},"fields":{"service":{"type":"string","id":1},"label":{"type":"string","id":2},"inFiles":{"type":"string","id":3,"protoName":"in_files","options":{"proto3_optional":true}}}},"KeptLabelList":{"fields":{"items":{"rule":"repeated","type":"KeptLabel","id":1}}}}},"DeploymentStatus":{"oneofs":{"_result":{"oneof":["result"]},"_endedAtMs":{"oneof":["endedAtMs"]},"_abortRequested":{"oneof":["abortRequested"]},"_goingBackError":{"oneof":["goingBackError"]},"_backedUpAtMs":{"oneof":["backedUpAtMs"]},"_writesFiles":{"oneof":["writesFiles"]}},"fields":{"stage":{"type":"string","id":1},"stageSinceMs":{"type":"uint64","id":2,"protoName":"stage_since_ms"},"result":{"type":"string","id":3,"options":{"proto3_optional":true}},"endedAtMs":{"type":"uint64","id":4,"protoName":"ended_at_ms","options":{"proto3_optional":true}},"changed":{"rule":"repeated","type":"ChangedService","id":5},"abortRequested":{"type":"bool","id":6,"protoName":"abort_requested","options":{"proto3_optional":true}},"failure":{"type":"DeploymentFailure","id":7},"existing":{"type":"StringList","id":8},"goingBackError":{"type":"string","id":9,"protoName":"going_back_error","options":{"proto3_optional":true}},"backedUpAtMs":{"type":"uint64","id":20,"protoName":"backed_up_at_ms","options":{"proto3_optional":true}},"movedPorts":{"type":"StringList","id":21,"protoName":"moved_ports"},"writesFiles":{"type":"bool","id":22,"protoName":"writes_files","options":{"proto3_optional":true}},"files":{"type":"DirectoryVersionList","id":30},"filesBefore":{"type":"DirectoryVersionList","id":31,"protoName":"files_before"},"keptStarts":{"type":"StringList","id":40,"protoName":"kept_starts"},"unjudged":{"type":"StringList","id":41}}},"DirectoryVersionList":{"fields":{"items":{"rule":"repeated","type":"DirectoryVersion","id":1}}},"DirectoryVersion":{"fields":{"volume":{"type":"string","id":1},"subpath":{"type":"string","id":2},"image":{"type":"string","id":3}}},"ChangedService":{"oneofs":{"_isPending":{"oneof":["isPending"]},"_isLeft":{"oneof":["isLeft"]},"_hasRun":{"oneof":["hasRun"]},"_isKept":{"oneof":["isKept"]},"_isDeferred":{"oneof":["isDeferred"]},"_isCutShort":{"oneof":["isCutShort"]},"_wasStep":{"oneof":["wasStep"]}},"fields":{"name":{"type":"string","id":1},"serviceId":{"type":"string","id":2,"protoName":"service_id"},"action":{"type":"string","id":3},"before":{"type":"ServiceSpec","id":4},"atMs":{"type":"uint64","id":5,"protoName":"at_ms"},"isPending":{"type":"bool","id":6,"protoName":"is_pending","options":{"proto3_optional":true}},"isLeft":{"type":"bool","id":7,"protoName":"is_left","options":{"proto3_optional":true}},"requestsBefore":{"type":"Requests","id":8,"protoName":"requests_before"},"hasRun":{"type":"bool","id":9,"protoName":"has_run","options":{"proto3_optional":true}},"isKept":{"type":"bool","id":10,"protoName":"is_kept","options":{"proto3_optional":true}},"isDeferred":{"type":"bool","id":11,"protoName":"is_deferred","options":{"proto3_optional":true}},"isCutShort":{"type":"bool","id":12,"protoName":"is_cut_short","options":{"proto3_optional":true}},"wasStep":{"type":"bool","id":15,"protoName":"was_step","options":{"proto3_optional":true}}},"reserved":[[13,13],[14,14]],"nested":{"Requests":{"fields":{"requests":{"type":"uint64","id":1},"serverErrors":{"type":"uint64","id":2,"protoName":"server_errors"}}}}},"DeploymentFailure":{"oneofs":{"_service":{"oneof":["service"]}},"fields":{"stage":{"type":"string","id":1},"message":{"type":"string","id":2},"service":{"type":"string","id":3,"options":{"proto3_optional":true}},"task":{"type":"FailedTask","id":4},"logLines":{"type":"StringList","id":5,"protoName":"log_lines"}}},"Stack":{"oneofs":{"_isSuspended":{"oneof":["isSuspended"]}},"fields":{"stored":{"type":"Stored","id":1},"id":{"type":"string","id":2},"expiry":{"type":"StackExpiry","id":3},"preview":{"type":"StackPreview","id":4},"removal":{"type":"StackRemoval","id":5},"isSuspended":{"type":"bool","id":7,"protoName":"is_suspended","options":{"proto3_optional":true}}}},"StackExpiry":{"oneofs":{"_isVacant":{"oneof":["isVacant"]}},"fields":{"lifetimeMs":{"type":"uint64","id":1,"protoName":"lifetime_ms"},"atMs":{"type":"uint64","id":2,"protoName":"at_ms"},"isVacant":{"type":"bool","id":3,"protoName":"is_vacant","options":{"proto3_optional":true}}}},"StackPreview":{"fields":{"name":{"type":"string","id":1},"of":{"type":"string","id":2}}},"StackRemoval":{"fields":{"volumes":{"rule":"repeated","type":"string","id":1}}},"ListedNode":{"fields":{"id":{"type":"string","id":1},"addresses":{"rule":"repeated","type":"string","id":2}}},"AddressList":{"oneofs":{"_isSuspended":{"oneof":["isSuspended"]}},"fields":{"stored":{"type":"Stored","id":1},"id":{"type":"string","id":2},"nodes":{"rule":"repeated","type":"ListedNode","id":3},"isSuspended":{"type":"bool","id":4,"protoName":"is_suspended","options":{"proto3_optional":true}}}},"CachedAddress":{"fields":{"address":{"type":"string","id":1},"sinceMs":{"type":"uint64","id":2,"protoName":"since_ms"},"ttlSeconds":{"type":"uint32","id":3,"protoName":"ttl_seconds"}}},"DnsName":{"oneofs":{"_inputs":{"oneof":["inputs"]},"_isCreated":{"oneof":["isCreated"]},"_unusedSinceMs":{"oneof":["unusedSinceMs"]},"_jobId":{"oneof":["jobId"]},"_loss":{"oneof":["loss"]}},"fields":{"stored":{"type":"Stored","id":1},"id":{"type":"string","id":2},"state":{"type":"string","id":3},"zone":{"type":"Zone","id":4},"addresses":{"rule":"repeated","type":"string","id":5},"ttlSeconds":{"type":"uint32","id":6,"protoName":"ttl_seconds"},"cached":{"rule":"repeated","type":"CachedAddress","id":7},"foreign":{"rule":"repeated","type":"string","id":8},"inputs":{"type":"string","id":9,"options":{"proto3_optional":true}},"isCreated":{"type":"bool","id":10,"protoName":"is_created","options":{"proto3_optional":true}},"unusedSinceMs":{"type":"uint64","id":11,"protoName":"unused_since_ms","options":{"proto3_optional":true}},"failure":{"type":"Failure","id":12},"jobId":{"type":"string","id":13,"protoName":"job_id","options":{"proto3_optional":true}},"unconfirmed":{"rule":"repeated","type":"string","id":14},"loss":{"type":"string","id":15,"options":{"proto3_optional":true}}},"nested":{"Zone":{"fields":{"name":{"type":"string","id":1},"id":{"type":"string","id":2}}},"Failure":{"fields":{"sinceMs":{"type":"uint64","id":1,"protoName":"since_ms"},"error":{"type":"string","id":2}}}}},"History":{"methods":{"ListFrames":{"requestType":"HistoryCursor","responseType":"HistoryFrames"},"ReadFrame":{"requestType":"HistoryFrame","responseType":"HistoryEntries","responseStream":true},"ReadEvents":{"requestType":"HistoryCursor","responseType":"HistoryEvents"}}},"HistoryCursor":{"fields":{"serial":{"type":"uint64","id":1}}},"HistoryFrames":{"fields":{"frames":{"rule":"repeated","type":"HistoryFrame","id":1},"serial":{"type":"uint64","id":2}}},"HistoryFrame":{"fields":{"minutes":{"type":"uint32","id":1},"at":{"type":"uint32","id":2},"seconds":{"type":"uint32","id":3}}},"HistoryEntries":{"fields":{"entries":{"rule":"repeated","type":"HistoryEntry","id":1}}},"HistoryEntry":{"fields":{"kind":{"type":"string","id":1},"id":{"type":"string","id":2},"name":{"type":"string","id":3},"project":{"type":"string","id":4},"values":{"rule":"repeated","type":"sint64","id":5}}},"HistoryEvents":{"fields":{"events":{"rule":"repeated","type":"string","id":1},"serial":{"type":"uint64","id":2}}},"NodeImages":{"methods":{"Fetch":{"requestType":"FetchImageRequest","responseType":"FetchImageReply"},"Keep":{"requestType":"KeepImagesRequest","responseType":"KeepImagesReply"},"WriteFiles":{"requestType":"WriteFilesRequest","responseType":"FetchImageReply"}}},"WriteFilesRequest":{"fields":{"container":{"type":"ContainerSpec","id":1},"isRestored":{"type":"bool","id":2,"protoName":"is_restored"}}},"FetchImageRequest":{"fields":{"image":{"type":"string","id":1},"auth":{"type":"RegistryAuth","id":2}}},"FetchImageReply":{"fields":{"error":{"type":"string","id":1},"maySucceedLater":{"type":"bool","id":2,"protoName":"may_succeed_later"}}},"KeepImagesRequest":{"fields":{"copy":{"type":"string","id":1},"auth":{"type":"RegistryAuth","id":2}}},"KeepImagesReply":{"fields":{"kept":{"rule":"repeated","type":"string","id":1},"inRegistry":{"rule":"repeated","type":"string","id":2,"protoName":"in_registry"},"needsNoCopy":{"type":"bool","id":3,"protoName":"needs_no_copy"}}},"ImageUses":{"methods":{"Find":{"requestType":"FindImageUsesRequest","responseType":"FindImageUsesReply"}}},"FindImageUsesRequest":{"fields":{"digests":{"rule":"repeated","type":"string","id":1}}},"FindImageUsesReply":{"fields":{"uses":{"rule":"repeated","type":"ImageUse","id":1}}},"ImageUse":{"fields":{"digest":{"type":"string","id":1},"references":{"rule":"repeated","type":"string","id":2},"usedBy":{"type":"string","id":3,"protoName":"used_by"}}},"NodeLogs":{"methods":{"Read":{"requestType":"LogRequest","responseType":"LogRecords","responseStream":true},"Search":{"requestType":"LogSearchRequest","responseType":"LogRecords","responseStream":true}}},"LogRequest":{"fields":{"taskId":{"type":"string","id":1,"protoName":"task_id"},"stdout":{"type":"bool","id":2},"stderr":{"type":"bool","id":3},"follow":{"type":"bool","id":4},"sinceNs":{"type":"string","id":5,"protoName":"since_ns"},"untilNs":{"type":"string","id":6,"protoName":"until_ns"},"tail":{"type":"int32","id":7},"wholeLines":{"type":"bool","id":8,"protoName":"whole_lines"}}},"LogRecords":{"fields":{"records":{"rule":"repeated","type":"LogRecord","id":1}}},"LogRecord":{"oneofs":{"_isBacklog":{"oneof":["isBacklog"]},"_isWarning":{"oneof":["isWarning"]}},"fields":{"stderr":{"type":"bool","id":1},"at":{"type":"string","id":2},"data":{"type":"bytes","id":3},"isBacklog":{"type":"bool","id":4,"protoName":"is_backlog","options":{"proto3_optional":true}},"isWarning":{"type":"bool","id":5,"protoName":"is_warning","options":{"proto3_optional":true}}}},"LogSearchRequest":{"fields":{"names":{"rule":"repeated","type":"string","id":1},"rights":{"type":"Rights","id":2},"text":{"type":"string","id":3},"pattern":{"type":"string","id":4},"ignoresCase":{"type":"bool","id":5,"protoName":"ignores_case"},"fields":{"rule":"repeated","type":"string","id":6},"follow":{"type":"bool","id":7},"sinceNs":{"type":"string","id":8,"protoName":"since_ns"},"untilNs":{"type":"string","id":9,"protoName":"until_ns"},"tail":{"type":"int32","id":10},"before":{"type":"uint32","id":11},"after":{"type":"uint32","id":12}},"nested":{"Rights":{"fields":{"nodeId":{"type":"string","id":1,"protoName":"node_id"},"allowedServices":{"rule":"repeated","type":"string","id":2,"protoName":"allowed_services"},"deniedServices":{"rule":"repeated","type":"string","id":3,"protoName":"denied_services"},"projects":{"rule":"repeated","type":"string","id":4},"projectIds":{"rule":"repeated","type":"string","id":5,"protoName":"project_ids"}}}}},"AccessLogs":{"methods":{"Read":{"requestType":"AccessLogRequest","responseType":"LogRecords","responseStream":true},"Summarize":{"requestType":"AccessSummaryRequest","responseType":"AccessSummary"}}},"AccessLogRequest":{"fields":{"serviceId":{"type":"string","id":1,"protoName":"service_id"},"host":{"type":"string","id":2},"follow":{"type":"bool","id":3},"sinceNs":{"type":"string","id":4,"protoName":"since_ns"},"untilNs":{"type":"string","id":5,"protoName":"until_ns"},"tail":{"type":"int32","id":6}}},"AccessSummaryRequest":{"fields":{"allServices":{"type":"bool","id":1,"protoName":"all_services"},"serviceIds":{"rule":"repeated","type":"string","id":2,"protoName":"service_ids"},"host":{"type":"string","id":3},"sinceMs":{"type":"double","id":4,"protoName":"since_ms"},"untilMs":{"type":"double","id":5,"protoName":"until_ms"},"byPath":{"type":"bool","id":6,"protoName":"by_path"}}},"AccessSummary":{"fields":{"rows":{"rule":"repeated","type":"AccessSummaryRow","id":1},"beginsAtMs":{"type":"double","id":2,"protoName":"begins_at_ms"}}},"AccessSummaryRow":{"fields":{"service":{"type":"string","id":1},"route":{"type":"string","id":2},"path":{"type":"string","id":3},"clientErrors":{"type":"uint32","id":4,"protoName":"client_errors"},"serverErrors":{"type":"uint32","id":5,"protoName":"server_errors"},"latenciesMs":{"rule":"repeated","type":"uint32","id":6,"protoName":"latencies_ms"},"counts":{"rule":"repeated","type":"uint32","id":7}}},"SsoProvider":{"oneofs":{"_ca":{"oneof":["ca"]},"_clientSecret":{"oneof":["clientSecret"]}},"fields":{"stored":{"type":"Stored","id":1},"id":{"type":"string","id":2},"source":{"type":"string","id":3},"issuer":{"type":"string","id":4},"ca":{"type":"string","id":5,"options":{"proto3_optional":true}},"clientId":{"type":"string","id":6,"protoName":"client_id"},"clientSecret":{"type":"string","id":7,"protoName":"client_secret","options":{"proto3_optional":true}},"redirectUri":{"type":"string","id":8,"protoName":"redirect_uri"},"scopes":{"rule":"repeated","type":"string","id":9},"nameClaim":{"type":"string","id":10,"protoName":"name_claim"},"groupsClaim":{"type":"string","id":11,"protoName":"groups_claim"},"loginMs":{"type":"uint64","id":12,"protoName":"login_ms"},"groups":{"rule":"repeated","type":"GroupRights","id":13}}},"GroupRights":{"fields":{"group":{"type":"string","id":1},"rights":{"type":"Rights","id":2}}},"TrustRule":{"oneofs":{"_ca":{"oneof":["ca"]}},"fields":{"stored":{"type":"Stored","id":1},"id":{"type":"string","id":2},"source":{"type":"string","id":3},"issuer":{"type":"string","id":4},"ca":{"type":"string","id":5,"options":{"proto3_optional":true}},"audience":{"type":"string","id":6},"repository":{"type":"ClaimValue","id":7},"conditions":{"rule":"repeated","type":"ClaimValue","id":8},"nameClaim":{"type":"string","id":9,"protoName":"name_claim"},"actorClaim":{"type":"string","id":10,"protoName":"actor_claim"},"rights":{"type":"Rights","id":11}}},"ClaimValue":{"fields":{"claim":{"type":"string","id":1},"value":{"type":"string","id":2}}},"SpentToken":{"fields":{"stored":{"type":"Stored","id":1},"id":{"type":"string","id":2},"rule":{"type":"string","id":3},"expiresAtMs":{"type":"uint64","id":4,"protoName":"expires_at_ms"}}},"Project":{"oneofs":{"_hasFixedStacks":{"oneof":["hasFixedStacks"]},"_previewDomain":{"oneof":["previewDomain"]},"_lifetimeMsMax":{"oneof":["lifetimeMsMax"]}},"fields":{"stored":{"type":"Stored","id":1},"id":{"type":"string","id":2},"hosts":{"rule":"repeated","type":"string","id":3},"ports":{"rule":"repeated","type":"string","id":4},"exceptions":{"rule":"repeated","type":"string","id":5},"quota":{"type":"Quota","id":6},"hasFixedStacks":{"type":"bool","id":7,"protoName":"has_fixed_stacks","options":{"proto3_optional":true}},"previewDomain":{"type":"string","id":8,"protoName":"preview_domain","options":{"proto3_optional":true}},"lifetimeMsMax":{"type":"uint64","id":9,"protoName":"lifetime_ms_max","options":{"proto3_optional":true}}}},"Quota":{"oneofs":{"_nanoCpus":{"oneof":["nanoCpus"]},"_memoryBytes":{"oneof":["memoryBytes"]},"_replicas":{"oneof":["replicas"]}},"fields":{"nanoCpus":{"type":"uint64","id":1,"protoName":"nano_cpus","options":{"proto3_optional":true}},"memoryBytes":{"type":"uint64","id":2,"protoName":"memory_bytes","options":{"proto3_optional":true}},"replicas":{"type":"uint64","id":3,"options":{"proto3_optional":true}}}},"Owner":{"oneofs":{"_maker":{"oneof":["maker"]}},"fields":{"stored":{"type":"Stored","id":1},"id":{"type":"string","id":2},"project":{"type":"string","id":3},"maker":{"type":"Maker","id":4,"options":{"proto3_optional":true}}}},"RaftEntry":{"fields":{"type":{"type":"uint32","id":1},"term":{"type":"uint64","id":2},"index":{"type":"uint64","id":3},"data":{"type":"bytes","id":4}}},"RaftConfState":{"fields":{"voters":{"rule":"repeated","type":"uint64","id":1},"learners":{"rule":"repeated","type":"uint64","id":2},"votersOutgoing":{"rule":"repeated","type":"uint64","id":3,"protoName":"voters_outgoing"},"learnersNext":{"rule":"repeated","type":"uint64","id":4,"protoName":"learners_next"},"autoLeave":{"type":"bool","id":5,"protoName":"auto_leave"}}},"RaftSnapshotMeta":{"fields":{"index":{"type":"uint64","id":1},"term":{"type":"uint64","id":2},"confState":{"type":"RaftConfState","id":3,"protoName":"conf_state"},"members":{"rule":"repeated","type":"RaftMember","id":4},"nextRaftId":{"type":"uint64","id":5,"protoName":"next_raft_id"}}},"RaftMessage":{"fields":{"type":{"type":"uint32","id":1},"to":{"type":"uint64","id":2},"from":{"type":"uint64","id":3},"term":{"type":"uint64","id":4},"logTerm":{"type":"uint64","id":5,"protoName":"log_term"},"index":{"type":"uint64","id":6},"entries":{"rule":"repeated","type":"RaftEntry","id":7},"commit":{"type":"uint64","id":8},"vote":{"type":"uint64","id":9},"snapshot":{"type":"RaftSnapshotMeta","id":10},"reject":{"type":"bool","id":11},"rejectHint":{"type":"uint64","id":12,"protoName":"reject_hint"},"context":{"type":"bytes","id":13}}},"RaftMember":{"fields":{"raftId":{"type":"uint64","id":1,"protoName":"raft_id"},"nodeId":{"type":"string","id":2,"protoName":"node_id"},"raftAddr":{"type":"string","id":3,"protoName":"raft_addr"},"controlAddr":{"type":"string","id":4,"protoName":"control_addr"}}},"RaftBatch":{"fields":{"messages":{"rule":"repeated","type":"RaftMessage","id":1},"sender":{"type":"RaftMember","id":2},"release":{"type":"string","id":3}}},"RaftSnapshotChunk":{"fields":{"message":{"type":"RaftMessage","id":1},"data":{"type":"bytes","id":2},"offset":{"type":"uint64","id":3},"last":{"type":"bool","id":4}}},"RaftSnapshotAck":{"fields":{"nextOffset":{"type":"uint64","id":1,"protoName":"next_offset"}}},"RaftRefusal":{"fields":{"code":{"type":"string","id":1},"message":{"type":"string","id":2}}},"RaftFrame":{"oneofs":{"what":{"oneof":["batch","chunk","ack","refusal"]}},"fields":{"batch":{"type":"RaftBatch","id":1},"chunk":{"type":"RaftSnapshotChunk","id":2},"ack":{"type":"RaftSnapshotAck","id":3},"refusal":{"type":"RaftRefusal","id":4}}},"RaftJoinRequest":{"fields":{"nodeId":{"type":"string","id":1,"protoName":"node_id"},"raftAddr":{"type":"string","id":2,"protoName":"raft_addr"},"controlAddr":{"type":"string","id":3,"protoName":"control_addr"}}},"RaftJoinReply":{"fields":{"raftId":{"type":"uint64","id":1,"protoName":"raft_id"},"members":{"rule":"repeated","type":"RaftMember","id":2}}},"RaftLeaveRequest":{"fields":{"nodeId":{"type":"string","id":1,"protoName":"node_id"}}},"RaftLeaveReply":{"fields":{}},"Membership":{"methods":{"Join":{"requestType":"RaftJoinRequest","responseType":"RaftJoinReply"},"Leave":{"requestType":"RaftLeaveRequest","responseType":"RaftLeaveReply"}}},"RaftStandingRequest":{"fields":{}},"RaftStandingReply":{"oneofs":{"_leaderlessSinceMs":{"oneof":["leaderlessSinceMs"]}},"fields":{"nodeId":{"type":"string","id":1,"protoName":"node_id"},"term":{"type":"uint64","id":2},"leader":{"type":"string","id":3},"commitIndex":{"type":"uint64","id":4,"protoName":"commit_index"},"appliedIndex":{"type":"uint64","id":5,"protoName":"applied_index"},"snapshotIndex":{"type":"uint64","id":6,"protoName":"snapshot_index"},"diskBytes":{"type":"uint64","id":7,"protoName":"disk_bytes"},"fsync":{"type":"RaftLatency","id":8},"tickLate":{"type":"RaftLatency","id":9,"protoName":"tick_late"},"leaderlessSinceMs":{"type":"uint64","id":10,"protoName":"leaderless_since_ms","options":{"proto3_optional":true}},"epoch":{"type":"uint32","id":11},"diskFull":{"type":"bool","id":12,"protoName":"disk_full"}}},"RaftLatency":{"fields":{"count":{"type":"uint32","id":1},"p50Ms":{"type":"double","id":2,"protoName":"p50_ms"},"p99Ms":{"type":"double","id":3,"protoName":"p99_ms"}}},"RaftReport":{"methods":{"Standing":{"requestType":"RaftStandingRequest","responseType":"RaftStandingReply"}}},"ApiRelay":{"methods":{"Connect":{"requestType":"RelayRequest","requestStream":true,"responseType":"RelayReply","responseStream":true}}},"RelayRequest":{"fields":{"start":{"type":"RelayStart","id":1},"data":{"type":"bytes","id":2}}},"RelayStart":{"oneofs":{"_forBuilds":{"oneof":["forBuilds"]},"_builderId":{"oneof":["builderId"]},"_buildId":{"oneof":["buildId"]}},"fields":{"taskId":{"type":"string","id":1,"protoName":"task_id"},"caller":{"type":"Caller","id":2},"task":{"type":"RelayedTask","id":3},"forBuilds":{"type":"bool","id":4,"protoName":"for_builds","options":{"proto3_optional":true}},"builderId":{"type":"string","id":5,"protoName":"builder_id","options":{"proto3_optional":true}},"buildId":{"type":"string","id":6,"protoName":"build_id","options":{"proto3_optional":true}}}},"RelayedTask":{"fields":{"id":{"type":"string","id":1},"serviceId":{"type":"string","id":2,"protoName":"service_id"},"project":{"type":"string","id":3},"mayEnter":{"type":"bool","id":4,"protoName":"may_enter"}}},"RelayReply":{"fields":{"data":{"type":"bytes","id":1}}},"BuildResults":{"methods":{"Store":{"requestType":"StoreBuildRequest","responseType":"BuildResultReply"},"Record":{"requestType":"RecordBuildRequest","responseType":"BuildResultReply"}}},"StoreBuildRequest":{"fields":{"buildId":{"type":"string","id":1,"protoName":"build_id"},"names":{"rule":"repeated","type":"string","id":2},"digest":{"type":"string","id":3}}},"RecordBuildRequest":{"fields":{"buildId":{"type":"string","id":1,"protoName":"build_id"},"names":{"type":"string","id":2},"status":{"type":"uint32","id":3}}},"BuildResultReply":{"fields":{}},"TaskAccess":{"methods":{"Watch":{"requestType":"WatchCallerRequest","responseType":"Caller","responseStream":true},"FindProjects":{"requestType":"FindProjectsRequest","responseType":"FindProjectsReply"},"CheckEntry":{"requestType":"CheckEntryRequest","responseType":"CheckEntryReply"}}},"WatchCallerRequest":{"fields":{"taskId":{"type":"string","id":1,"protoName":"task_id"}}},"FindProjectsRequest":{"fields":{"taskId":{"type":"string","id":1,"protoName":"task_id"},"kind":{"type":"string","id":2},"names":{"rule":"repeated","type":"string","id":3}}},"FindProjectsReply":{"fields":{"projects":{"rule":"repeated","type":"string","id":1}}},"CheckEntryRequest":{"fields":{"taskId":{"type":"string","id":1,"protoName":"task_id"},"enteredTaskId":{"type":"string","id":2,"protoName":"entered_task_id"}}},"CheckEntryReply":{"fields":{}},"LogEntry":{"fields":{"format":{"type":"uint32","id":1},"transactions":{"rule":"repeated","type":"Transaction","id":2},"part":{"type":"TransactionPart","id":3}}},"TransactionPart":{"fields":{"proposer":{"type":"uint64","id":1},"serial":{"type":"uint64","id":2},"number":{"type":"uint32","id":3},"count":{"type":"uint32","id":4},"data":{"type":"bytes","id":5}}},"Transaction":{"oneofs":{"_needs":{"oneof":["needs"]},"_author":{"oneof":["author"]}},"fields":{"proposer":{"type":"uint64","id":1},"serial":{"type":"uint64","id":2},"atMs":{"type":"uint64","id":3,"protoName":"at_ms"},"expects":{"rule":"repeated","type":"Expectation","id":4},"changes":{"rule":"repeated","type":"Change","id":5},"needs":{"type":"string","id":6,"options":{"proto3_optional":true}},"author":{"type":"string","id":7,"options":{"proto3_optional":true}},"verdicts":{"rule":"repeated","type":"SetVerdict","id":8}}},"SetVerdict":{"fields":{"serviceId":{"type":"string","id":1,"protoName":"service_id"},"specVersion":{"type":"uint64","id":2,"protoName":"spec_version"},"verdict":{"type":"Verdict","id":3}}},"Expectation":{"fields":{"table":{"type":"string","id":1},"id":{"type":"string","id":2},"version":{"type":"uint64","id":3}}},"Change":{"oneofs":{"kind":{"oneof":["putCluster","putNode","putService","putNetwork","createTask","allocateTask","assignTask","setDesired","setTaskStatus","releaseTask","allocateService","setUpdateStatus","rollBackService","allocateNetwork","allocateNode","setNodeStatus","setManagerStatus","setNodeRole","delete","setNodeSpec","putSecret","putConfig","putAttachment","allocateAttachment","keepRevisions","setRebalancing","setJobSchedule","scaleService","annotateSpec","setAsleep","setStopped","setSeenAs","shiftTimes","putVolume","putDeployment","setDeploymentStatus","putCertificate","putIssuer","putProject","putOwner","putAccessPort","putUser","putCredential","putSsoProvider","putTrustRule","putSpentToken","putAlert","putAlertReceiver","putAlertSilence","putStack","putHostname","putRestoreTest","putMemoryEstimate","putAddressList","putDnsName"]}},"fields":{"putCluster":{"type":"Cluster","id":1,"protoName":"put_cluster"},"putNode":{"type":"Node","id":2,"protoName":"put_node"},"putService":{"type":"Service","id":3,"protoName":"put_service"},"putNetwork":{"type":"Network","id":4,"protoName":"put_network"},"createTask":{"type":"CreateTask","id":5,"protoName":"create_task"},"allocateTask":{"type":"AllocateTask","id":6,"protoName":"allocate_task"},"assignTask":{"type":"AssignTask","id":7,"protoName":"assign_task"},"setDesired":{"type":"SetDesired","id":8,"protoName":"set_desired"},"setTaskStatus":{"type":"SetTaskStatus","id":9,"protoName":"set_task_status"},"releaseTask":{"type":"ReleaseTask","id":10,"protoName":"release_task"},"allocateService":{"type":"AllocateService","id":11,"protoName":"allocate_service"},"setUpdateStatus":{"type":"SetUpdateStatus","id":12,"protoName":"set_update_status"},"rollBackService":{"type":"RollBackService","id":13,"protoName":"roll_back_service"},"allocateNetwork":{"type":"AllocateNetwork","id":14,"protoName":"allocate_network"},"allocateNode":{"type":"AllocateNode","id":15,"protoName":"allocate_node"},"setNodeStatus":{"type":"SetNodeStatus","id":16,"protoName":"set_node_status"},"setManagerStatus":{"type":"SetManagerStatus","id":17,"protoName":"set_manager_status"},"setNodeRole":{"type":"SetNodeRole","id":18,"protoName":"set_node_role"},"delete":{"type":"Delete","id":19},"setNodeSpec":{"type":"SetNodeSpec","id":20,"protoName":"set_node_spec"},"putSecret":{"type":"StoredFile","id":21,"protoName":"put_secret"},"putConfig":{"type":"StoredFile","id":22,"protoName":"put_config"},"putAttachment":{"type":"ContainerAttachment","id":23,"protoName":"put_attachment"},"allocateAttachment":{"type":"AllocateAttachment","id":24,"protoName":"allocate_attachment"},"keepRevisions":{"type":"KeepRevisions","id":25,"protoName":"keep_revisions"},"setRebalancing":{"type":"SetRebalancing","id":26,"protoName":"set_rebalancing"},"setJobSchedule":{"type":"SetJobSchedule","id":30,"protoName":"set_job_schedule"},"scaleService":{"type":"ScaleService","id":31,"protoName":"scale_service"},"annotateSpec":{"type":"AnnotateSpec","id":32,"protoName":"annotate_spec"},"setAsleep":{"type":"SetAsleep","id":33,"protoName":"set_asleep"},"setStopped":{"type":"SetStopped","id":76,"protoName":"set_stopped"},"setSeenAs":{"type":"SetSeenAs","id":77,"protoName":"set_seen_as"},"shiftTimes":{"type":"ShiftTimes","id":40,"protoName":"shift_times"},"putVolume":{"type":"Volume","id":41,"protoName":"put_volume"},"putDeployment":{"type":"Deployment","id":42,"protoName":"put_deployment"},"setDeploymentStatus":{"type":"SetDeploymentStatus","id":43,"protoName":"set_deployment_status"},"putCertificate":{"type":"HostCertificate","id":44,"protoName":"put_certificate"},"putIssuer":{"type":"CertificateIssuer","id":45,"protoName":"put_issuer"},"putProject":{"type":"Project","id":46,"protoName":"put_project"},"putOwner":{"type":"Owner","id":47,"protoName":"put_owner"},"putAccessPort":{"type":"AccessPort","id":48,"protoName":"put_access_port"},"putUser":{"type":"User","id":49,"protoName":"put_user"},"putCredential":{"type":"Credential","id":50,"protoName":"put_credential"},"putSsoProvider":{"type":"SsoProvider","id":53,"protoName":"put_sso_provider"},"putTrustRule":{"type":"TrustRule","id":54,"protoName":"put_trust_rule"},"putSpentToken":{"type":"SpentToken","id":55,"protoName":"put_spent_token"},"putAlert":{"type":"Alert","id":60,"protoName":"put_alert"},"putAlertReceiver":{"type":"AlertReceiver","id":61,"protoName":"put_alert_receiver"},"putAlertSilence":{"type":"AlertSilence","id":62,"protoName":"put_alert_silence"},"putStack":{"type":"Stack","id":70,"protoName":"put_stack"},"putHostname":{"type":"KeptHostname","id":71,"protoName":"put_hostname"},"putRestoreTest":{"type":"RestoreTest","id":72,"protoName":"put_restore_test"},"putMemoryEstimate":{"type":"MemoryEstimate","id":73,"protoName":"put_memory_estimate"},"putAddressList":{"type":"AddressList","id":74,"protoName":"put_address_list"},"putDnsName":{"type":"DnsName","id":75,"protoName":"put_dns_name"}},"nested":{"CreateTask":{"oneofs":{"_nodeId":{"oneof":["nodeId"]},"_startAfterMs":{"oneof":["startAfterMs"]},"_attempt":{"oneof":["attempt"]},"_specVersion":{"oneof":["specVersion"]}},"fields":{"serviceId":{"type":"string","id":1,"protoName":"service_id"},"slot":{"type":"uint64","id":2},"nodeId":{"type":"string","id":3,"protoName":"node_id","options":{"proto3_optional":true}},"desired":{"type":"uint32","id":4},"startAfterMs":{"type":"uint64","id":5,"protoName":"start_after_ms","options":{"proto3_optional":true}},"attempt":{"type":"uint32","id":6,"options":{"proto3_optional":true}},"specVersion":{"type":"uint64","id":7,"protoName":"spec_version","options":{"proto3_optional":true}}}},"AllocateTask":{"fields":{"taskId":{"type":"string","id":1,"protoName":"task_id"},"networks":{"rule":"repeated","type":"NetworkAttachment","id":2}}},"AssignTask":{"oneofs":{"_joinedTaskId":{"oneof":["joinedTaskId"]}},"fields":{"taskId":{"type":"string","id":1,"protoName":"task_id"},"nodeId":{"type":"string","id":2,"protoName":"node_id"},"joinedTaskId":{"type":"string","id":3,"protoName":"joined_task_id","options":{"proto3_optional":true}}}},"SetDesired":{"fields":{"taskId":{"type":"string","id":1,"protoName":"task_id"},"desired":{"type":"uint32","id":2}}},"SetTaskStatus":{"fields":{"taskId":{"type":"string","id":1,"protoName":"task_id"},"status":{"type":"TaskStatus","id":2}}},"ReleaseTask":{"fields":{"taskId":{"type":"string","id":1,"protoName":"task_id"}}},"AllocateService":{"fields":{"serviceId":{"type":"string","id":1,"protoName":"service_id"},"endpoint":{"type":"Endpoint","id":2}}},"SetUpdateStatus":{"fields":{"serviceId":{"type":"string","id":1,"protoName":"service_id"},"update":{"type":"UpdateStatus","id":2}}},"RollBackService":{"oneofs":{"_specVersion":{"oneof":["specVersion"]}},"fields":{"serviceId":{"type":"string","id":1,"protoName":"service_id"},"update":{"type":"UpdateStatus","id":2},"specVersion":{"type":"uint64","id":3,"protoName":"spec_version","options":{"proto3_optional":true}}}},"ScaleService":{"fields":{"serviceId":{"type":"string","id":1,"protoName":"service_id"},"replicas":{"type":"uint64","id":2},"reason":{"type":"string","id":3}}},"SetRebalancing":{"fields":{"serviceId":{"type":"string","id":1,"protoName":"service_id"},"on":{"type":"bool","id":2}}},"SetSeenAs":{"oneofs":{"_role":{"oneof":["role"]}},"fields":{"serviceId":{"type":"string","id":1,"protoName":"service_id"},"role":{"type":"string","id":2,"options":{"proto3_optional":true}}}},"SetStopped":{"fields":{"serviceId":{"type":"string","id":1,"protoName":"service_id"},"on":{"type":"bool","id":2}}},"SetAsleep":{"fields":{"serviceId":{"type":"string","id":1,"protoName":"service_id"},"on":{"type":"bool","id":2}}},"AllocateNetwork":{"oneofs":{"_vni":{"oneof":["vni"]}},"fields":{"networkId":{"type":"string","id":1,"protoName":"network_id"},"vni":{"type":"uint32","id":2,"options":{"proto3_optional":true}},"ipam":{"type":"IpamConfigList","id":3}}},"AllocateNode":{"fields":{"nodeId":{"type":"string","id":1,"protoName":"node_id"},"meshIndex":{"type":"uint32","id":2,"protoName":"mesh_index"}}},"SetNodeStatus":{"fields":{"nodeId":{"type":"string","id":1,"protoName":"node_id"},"status":{"type":"NodeStatus","id":2},"description":{"type":"NodeDescription","id":3}}},"SetManagerStatus":{"fields":{"nodeId":{"type":"string","id":1,"protoName":"node_id"},"manager":{"type":"ManagerStatus","id":2}}},"SetNodeRole":{"oneofs":{"_certificateKey":{"oneof":["certificateKey"]}},"fields":{"nodeId":{"type":"string","id":1,"protoName":"node_id"},"role":{"type":"string","id":2},"certificateExpiresAtMs":{"type":"uint64","id":3,"protoName":"certificate_expires_at_ms"},"certificateKey":{"type":"string","id":4,"protoName":"certificate_key","options":{"proto3_optional":true}}}},"Delete":{"fields":{"table":{"type":"string","id":1},"id":{"type":"string","id":2}}},"SetNodeSpec":{"fields":{"nodeId":{"type":"string","id":1,"protoName":"node_id"},"spec":{"type":"NodeSpec","id":2}}},"AllocateAttachment":{"fields":{"attachmentId":{"type":"string","id":1,"protoName":"attachment_id"},"address":{"type":"string","id":2}}},"KeepRevisions":{"fields":{}},"ShiftTimes":{"oneofs":{"_withReboots":{"oneof":["withReboots"]}},"fields":{"byMs":{"type":"int64","id":1,"protoName":"by_ms"},"afterMs":{"type":"uint64","id":2,"protoName":"after_ms"},"withReboots":{"type":"bool","id":3,"protoName":"with_reboots","options":{"proto3_optional":true}}}},"SetJobSchedule":{"fields":{"serviceId":{"type":"string","id":1,"protoName":"service_id"},"schedule":{"type":"JobSchedule","id":2}}},"AnnotateSpec":{"oneofs":{"_deployment":{"oneof":["deployment"]},"_withoutRun":{"oneof":["withoutRun"]},"_author":{"oneof":["author"]},"_isRestart":{"oneof":["isRestart"]}},"fields":{"serviceId":{"type":"string","id":1,"protoName":"service_id"},"deployment":{"type":"uint64","id":2,"options":{"proto3_optional":true}},"withoutRun":{"type":"bool","id":3,"protoName":"without_run","options":{"proto3_optional":true}},"update":{"type":"UpdateStatus","id":4},"author":{"type":"string","id":5,"options":{"proto3_optional":true}},"isRestart":{"type":"bool","id":6,"protoName":"is_restart","options":{"proto3_optional":true}}}},"SetDeploymentStatus":{"fields":{"deploymentId":{"type":"string","id":1,"protoName":"deployment_id"},"status":{"type":"DeploymentStatus","id":2}}}}},"SnapshotRecord":{"oneofs":{"kind":{"oneof":["header","cluster","node","service","network","revision","task","trailer","taskPage","keptPart","secret","config","attachment","volume","deployment","certificate","issuer","project","owner","accessPort","user","credential","ssoProvider","trustRule","spentToken","alert","alertReceiver","alertSilence","stack","hostname","restoreTest","memoryEstimate","addressList","dnsName"]}},"fields":{"header":{"type":"Header","id":1},"cluster":{"type":"Cluster","id":2},"node":{"type":"Node","id":3},"service":{"type":"Service","id":4},"network":{"type":"Network","id":5},"revision":{"type":"Revision","id":6},"task":{"type":"Task","id":7},"trailer":{"type":"Trailer","id":8},"taskPage":{"type":"TaskPage","id":9,"protoName":"task_page"},"keptPart":{"type":"KeptPart","id":10,"protoName":"kept_part"},"secret":{"type":"StoredFile","id":11},"config":{"type":"StoredFile","id":12},"attachment":{"type":"ContainerAttachment","id":13},"volume":{"type":"Volume","id":14},"deployment":{"type":"Deployment","id":15},"certificate":{"type":"HostCertificate","id":16},"issuer":{"type":"CertificateIssuer","id":17},"project":{"type":"Project","id":18},"owner":{"type":"Owner","id":19},"accessPort":{"type":"AccessPort","id":20,"protoName":"access_port"},"user":{"type":"User","id":21},"credential":{"type":"Credential","id":22},"ssoProvider":{"type":"SsoProvider","id":25,"protoName":"sso_provider"},"trustRule":{"type":"TrustRule","id":26,"protoName":"trust_rule"},"spentToken":{"type":"SpentToken","id":27,"protoName":"spent_token"},"alert":{"type":"Alert","id":32},"alertReceiver":{"type":"AlertReceiver","id":33,"protoName":"alert_receiver"},"alertSilence":{"type":"AlertSilence","id":34,"protoName":"alert_silence"},"stack":{"type":"Stack","id":40},"hostname":{"type":"KeptHostname","id":41},"restoreTest":{"type":"RestoreTest","id":42,"protoName":"restore_test"},"memoryEstimate":{"type":"MemoryEstimate","id":43,"protoName":"memory_estimate"},"addressList":{"type":"AddressList","id":44,"protoName":"address_list"},"dnsName":{"type":"DnsName","id":45,"protoName":"dns_name"}},"nested":{"Header":{"oneofs":{"_needs":{"oneof":["needs"]}},"fields":{"format":{"type":"uint32","id":1},"version":{"type":"uint64","id":2},"needs":{"type":"string","id":3,"options":{"proto3_optional":true}}}},"Trailer":{"fields":{"rows":{"type":"uint64","id":1}}},"KeptPart":{"fields":{"term":{"type":"uint64","id":1},"part":{"type":"TransactionPart","id":2}}}}},"MemoryEstimate":{"fields":{"stored":{"type":"Stored","id":1},"id":{"type":"string","id":2},"bytes":{"type":"uint64","id":3}}},"KeptHostname":{"fields":{"stored":{"type":"Stored","id":1},"id":{"type":"string","id":2},"name":{"type":"string","id":3}}},"RestoreTest":{"fields":{"stored":{"type":"Stored","id":1},"id":{"type":"string","id":2},"schedule":{"type":"Schedule","id":3},"run":{"type":"RestoreTestRun","id":4},"last":{"type":"RestoreTestResult","id":5},"lastSuccess":{"type":"RestoreTestResult","id":6,"protoName":"last_success"},"lastCopy":{"type":"RestoreTestResult","id":7,"protoName":"last_copy"}},"nested":{"Schedule":{"fields":{"rules":{"rule":"repeated","type":"string","id":1},"sinceMs":{"type":"uint64","id":2,"protoName":"since_ms"}}}}},"RestoreTestRun":{"oneofs":{"_isConfined":{"oneof":["isConfined"]},"_momentAtMs":{"oneof":["momentAtMs"]},"_isKept":{"oneof":["isKept"]},"_untilMs":{"oneof":["untilMs"]}},"fields":{"id":{"type":"string","id":1},"copy":{"type":"string","id":2},"stage":{"type":"string","id":3},"sinceMs":{"type":"uint64","id":4,"protoName":"since_ms"},"timeoutMs":{"type":"uint64","id":5,"protoName":"timeout_ms"},"checks":{"rule":"repeated","type":"Check","id":6},"isConfined":{"type":"bool","id":7,"protoName":"is_confined","options":{"proto3_optional":true}},"momentAtMs":{"type":"uint64","id":8,"protoName":"moment_at_ms","options":{"proto3_optional":true}},"volumes":{"rule":"repeated","type":"string","id":9},"mounted":{"rule":"repeated","type":"string","id":10},"warnings":{"rule":"repeated","type":"string","id":11},"isKept":{"type":"bool","id":12,"protoName":"is_kept","options":{"proto3_optional":true}},"untilMs":{"type":"uint64","id":13,"protoName":"until_ms","options":{"proto3_optional":true}}},"nested":{"Check":{"fields":{"command":{"type":"string","id":1},"service":{"type":"string","id":2}}}}},"RestoreTestResult":{"oneofs":{"_momentAtMs":{"oneof":["momentAtMs"]},"_error":{"oneof":["error"]}},"fields":{"id":{"type":"string","id":1},"endedAtMs":{"type":"uint64","id":2,"protoName":"ended_at_ms"},"tookMs":{"type":"uint64","id":3,"protoName":"took_ms"},"hasCheck":{"type":"bool","id":4,"protoName":"has_check"},"momentAtMs":{"type":"uint64","id":5,"protoName":"moment_at_ms","options":{"proto3_optional":true}},"volumes":{"rule":"repeated","type":"string","id":6},"warnings":{"rule":"repeated","type":"string","id":7},"error":{"type":"string","id":8,"options":{"proto3_optional":true}},"logLines":{"rule":"repeated","type":"string","id":9,"protoName":"log_lines"}}},"TaskPage":{"fields":{"names":{"rule":"repeated","type":"string","id":1},"words":{"rule":"repeated","type":"string","id":2},"ids":{"type":"bytes","id":3},"services":{"type":"bytes","id":4},"nodes":{"type":"bytes","id":5},"specVersions":{"type":"bytes","id":6,"protoName":"spec_versions"},"slots":{"type":"bytes","id":7},"states":{"type":"bytes","id":8},"desired":{"type":"bytes","id":9},"bodyLengths":{"type":"bytes","id":10,"protoName":"body_lengths"},"bodies":{"type":"bytes","id":11}}},"VolumeTransfer":{"methods":{"Pass":{"requestType":"PassRequest","requestStream":true,"responseType":"PassReply","responseStream":true}}},"PassRequest":{"fields":{"start":{"type":"PassStart","id":1},"data":{"type":"bytes","id":2}}},"PassStart":{"fields":{"volume":{"type":"string","id":1},"operationId":{"type":"uint64","id":2,"protoName":"operation_id"},"isLast":{"type":"bool","id":3,"protoName":"is_last"}}},"PassReply":{"fields":{"data":{"type":"bytes","id":1},"end":{"type":"PassEnd","id":2}}},"PassEnd":{"fields":{"code":{"type":"uint32","id":1},"stderr":{"type":"string","id":2}}}}}}}}};
