// Generated from proto/*.proto by proto/generate.ts (`npm run gen`). Do not edit.
/** A decoded message: absent messages and optional fields are null or undefined, 64-bit numbers are numbers. */
export interface Empty {

}
export interface Timestamp {
  seconds: number;
  nanos: number;
}
export interface Platform {
  architecture: string;
  os: string;
  variant: string;
}
export interface Typed {
  type: string;
  attrs: Record<string, string>;
}
export interface Bytes {
  data: Uint8Array;
}
export interface RpcStatus {
  code: number;
  message: string;
  details: Detail[];
}
export interface Detail {
  typeUrl: string;
  value: Uint8Array;
}
export interface Version {
  package: string;
  version: string;
  revision: string;
}
export interface Worker {
  id: string;
  labels: Record<string, string>;
  platforms: Platform[];
  version?: Version | null | undefined;
}
export interface Workers {
  record: Worker[];
}
export interface DaemonInfo {
  version?: Version | null | undefined;
}
export interface SolveRequest {
  ref: string;
  definition?: Definition | null | undefined;
  exporter: string;
  exporterAttrs: Record<string, string>;
  session: string;
  frontend: string;
  frontendAttrs: Record<string, string>;
  cache?: Caches | null | undefined;
  entitlements: string[];
  frontendInputs: Record<string, Definition>;
  internal: boolean;
  sourcePolicy?: SourcePolicy | null | undefined;
  exporters: Typed[];
  enableSessionExporter: boolean;
  sourcePolicySession: string;
  compatibilityVersion: number;
}
export interface SourcePolicy {
  rules: Empty[];
}
export interface PolicyQuestion {
  source?: PolicySource | null | undefined;
}
export interface PolicySource {
  source?: SourceOp | null | undefined;
}
export interface PolicyAnswer {
  decision?: PolicyDecision | null | undefined;
}
export interface PolicyDecision {
  action: number;
}
export interface Caches {
  exportRef: string;
  importRefs: string[];
  exportAttrs: Record<string, string>;
  exports: Typed[];
  imports: Typed[];
}
export interface SolveResponse {
  exporterResponse: Record<string, string>;
}
export interface BuildRef {
  ref: string;
}
export interface Status {
  vertexes: Vertex[];
  statuses: VertexStatus[];
  logs: VertexLog[];
  warnings: VertexWarning[];
}
export interface Vertex {
  digest: string;
  inputs: string[];
  name: string;
  cached: boolean;
  started?: Timestamp | null | undefined;
  completed?: Timestamp | null | undefined;
  error: string;
}
export interface VertexStatus {
  id: string;
  vertex: string;
  name: string;
  current: number;
  total: number;
  timestamp?: Timestamp | null | undefined;
  started?: Timestamp | null | undefined;
  completed?: Timestamp | null | undefined;
}
export interface VertexLog {
  vertex: string;
  timestamp?: Timestamp | null | undefined;
  stream: number;
  msg: Uint8Array;
}
export interface VertexWarning {
  vertex: string;
  level: number;
  short: Uint8Array;
  detail: Uint8Array[];
  url: string;
  info?: SourceInfo | null | undefined;
  ranges: SourceRange[];
}
export interface SourceInfo {
  filename: string;
  data: Uint8Array;
  definition?: Definition | null | undefined;
  language: string;
}
export interface SourceRange {
  start?: Position | null | undefined;
  end?: Position | null | undefined;
}
export interface Position {
  line: number;
  character: number;
}
export interface UsageRequest {
  filter: string[];
}
export interface UsageResponse {
  record: Usage[];
}
export interface Usage {
  id: string;
  mutable: boolean;
  inUse: boolean;
  size: number;
  createdAt?: Timestamp | null | undefined;
  lastUsedAt?: Timestamp | null | undefined;
  usageCount: number;
  description: string;
  recordType: string;
  shared: boolean;
  parents: string[];
}
export interface PruneRequest {
  filter: string[];
  all: boolean;
  keepDuration: number;
  reservedSpace: number;
  maxUsedSpace: number;
  minFreeSpace: number;
}
export interface HistoryRequest {
  activeOnly: boolean;
  ref: string;
  earlyExit: boolean;
  filter: string[];
  limit: number;
}
export interface HistoryEvent {
  type: number;
  record?: HistoryRecord | null | undefined;
}
export interface HistoryRecord {
  ref: string;
  frontend: string;
  frontendAttrs: Record<string, string>;
  exporters: Typed[];
  error?: RpcStatus | null | undefined;
  createdAt?: Timestamp | null | undefined;
  completedAt?: Timestamp | null | undefined;
  exporterResponse: Record<string, string>;
  generation: number;
  pinned: boolean;
  cachedSteps: number;
  totalSteps: number;
  completedSteps: number;
  warnings: number;
}
export interface HistoryUpdate {
  ref: string;
  pinned: boolean;
  delete: boolean;
  finalize: boolean;
}
export interface Capability {
  id: string;
  enabled: boolean;
}
export interface Pong {
  frontendCaps: Capability[];
  llbCaps: Capability[];
  workers: Worker[];
}
export interface BridgeSolveRequest {
  definition?: Definition | null | undefined;
  frontend: string;
  frontendOpt: Record<string, string>;
  cacheImports: Typed[];
  frontendInputs: Record<string, Definition>;
  evaluate: boolean;
  sourcePolicies: SourcePolicy[];
}
export interface BridgeSolveResponse {
  result?: Result | null | undefined;
}
export interface Result {
  ref?: Ref | null | undefined;
  metadata: Record<string, Uint8Array>;
}
export interface Ref {
  id: string;
  def?: Definition | null | undefined;
}
export interface ReturnRequest {
  result?: Result | null | undefined;
  error?: RpcStatus | null | undefined;
}
export interface ReadFileRequest {
  ref: string;
  path: string;
  range?: FileRange | null | undefined;
}
export interface FileRange {
  offset: number;
  length: number;
}
export interface StatFileRequest {
  ref: string;
  path: string;
}
export interface StatFileResponse {
  stat?: Stat | null | undefined;
}
export interface Definition {
  def: Uint8Array[];
  metadata: Record<string, Empty>;
}
export interface Op {
  inputs: OpInput[];
  source?: SourceOp | null | undefined;
  file?: FileOp | null | undefined;
  platform?: Platform | null | undefined;
  constraints?: Empty | null | undefined;
}
export interface OpInput {
  digest: string;
  index: number;
}
export interface SourceOp {
  identifier: string;
  attrs: Record<string, string>;
}
export interface FileOp {
  actions: FileAction[];
}
export interface FileAction {
  copy?: CopyAction | null | undefined;
}
export interface CopyAction {
  src: string;
  dest: string;
  unpack: boolean;
}
export interface Packet {
  type: number;
  stat?: Stat | null | undefined;
  id: number;
  data: Uint8Array;
}
export interface Stat {
  path: Uint8Array;
  mode: number;
  uid: number;
  gid: number;
  size: number;
  modTime: number;
  linkname: Uint8Array;
  devmajor: number;
  devminor: number;
  xattrs: Record<string, Uint8Array>;
}
export interface CredentialsRequest {
  host: string;
}
export interface Credentials {
  username: string;
  secret: string;
}
export interface SecretRequest {
  id: string;
}
export interface AgentRequest {
  id: string;
}
export interface HealthStatus {
  status: number;
}
export interface BlobRequest {
  digest: string;
  offset: number;
  size: number;
}
export interface BlobInfoResponse {
  info?: BlobInfo | null | undefined;
}
export interface BlobInfo {
  digest: string;
  size: number;
}
export interface BlobPart {
  offset: number;
  data: Uint8Array;
}
export interface BlobWrite {
  action: number;
  ref: string;
  total: number;
  expected: string;
  offset: number;
  data: Uint8Array;
}
export interface BlobWritten {
  action: number;
  offset: number;
  total: number;
  digest: string;
}
export interface Messages {
  Empty: Empty;
  Timestamp: Timestamp;
  Platform: Platform;
  Typed: Typed;
  Bytes: Bytes;
  RpcStatus: RpcStatus;
  Detail: Detail;
  Version: Version;
  Worker: Worker;
  Workers: Workers;
  DaemonInfo: DaemonInfo;
  SolveRequest: SolveRequest;
  SourcePolicy: SourcePolicy;
  PolicyQuestion: PolicyQuestion;
  PolicySource: PolicySource;
  PolicyAnswer: PolicyAnswer;
  PolicyDecision: PolicyDecision;
  Caches: Caches;
  SolveResponse: SolveResponse;
  BuildRef: BuildRef;
  Status: Status;
  Vertex: Vertex;
  VertexStatus: VertexStatus;
  VertexLog: VertexLog;
  VertexWarning: VertexWarning;
  SourceInfo: SourceInfo;
  SourceRange: SourceRange;
  Position: Position;
  UsageRequest: UsageRequest;
  UsageResponse: UsageResponse;
  Usage: Usage;
  PruneRequest: PruneRequest;
  HistoryRequest: HistoryRequest;
  HistoryEvent: HistoryEvent;
  HistoryRecord: HistoryRecord;
  HistoryUpdate: HistoryUpdate;
  Capability: Capability;
  Pong: Pong;
  BridgeSolveRequest: BridgeSolveRequest;
  BridgeSolveResponse: BridgeSolveResponse;
  Result: Result;
  Ref: Ref;
  ReturnRequest: ReturnRequest;
  ReadFileRequest: ReadFileRequest;
  FileRange: FileRange;
  StatFileRequest: StatFileRequest;
  StatFileResponse: StatFileResponse;
  Definition: Definition;
  Op: Op;
  OpInput: OpInput;
  SourceOp: SourceOp;
  FileOp: FileOp;
  FileAction: FileAction;
  CopyAction: CopyAction;
  Packet: Packet;
  Stat: Stat;
  CredentialsRequest: CredentialsRequest;
  Credentials: Credentials;
  SecretRequest: SecretRequest;
  AgentRequest: AgentRequest;
  HealthStatus: HealthStatus;
  BlobRequest: BlobRequest;
  BlobInfoResponse: BlobInfoResponse;
  BlobInfo: BlobInfo;
  BlobPart: BlobPart;
  BlobWrite: BlobWrite;
  BlobWritten: BlobWritten;
}
export const descriptor: object = {"nested":{"buildkit":{"nested":{"Empty":{"fields":{}},"Timestamp":{"fields":{"seconds":{"type":"int64","id":1},"nanos":{"type":"int32","id":2}}},"Platform":{"fields":{"architecture":{"type":"string","id":1},"os":{"type":"string","id":2},"variant":{"type":"string","id":3}}},"Typed":{"fields":{"type":{"type":"string","id":1},"attrs":{"keyType":"string","type":"string","id":2}}},"Bytes":{"fields":{"data":{"type":"bytes","id":1}}},"RpcStatus":{"fields":{"code":{"type":"int32","id":1},"message":{"type":"string","id":2},"details":{"rule":"repeated","type":"Detail","id":3}}},"Detail":{"fields":{"typeUrl":{"type":"string","id":1,"protoName":"type_url"},"value":{"type":"bytes","id":2}}},"Version":{"fields":{"package":{"type":"string","id":1},"version":{"type":"string","id":2},"revision":{"type":"string","id":3}}},"Worker":{"fields":{"id":{"type":"string","id":1},"labels":{"keyType":"string","type":"string","id":2},"platforms":{"rule":"repeated","type":"Platform","id":3},"version":{"type":"Version","id":5}}},"Workers":{"fields":{"record":{"rule":"repeated","type":"Worker","id":1}}},"DaemonInfo":{"fields":{"version":{"type":"Version","id":1}}},"SolveRequest":{"fields":{"ref":{"type":"string","id":1},"definition":{"type":"Definition","id":2},"exporter":{"type":"string","id":3},"exporterAttrs":{"keyType":"string","type":"string","id":4,"protoName":"exporter_attrs"},"session":{"type":"string","id":5},"frontend":{"type":"string","id":6},"frontendAttrs":{"keyType":"string","type":"string","id":7,"protoName":"frontend_attrs"},"cache":{"type":"Caches","id":8},"entitlements":{"rule":"repeated","type":"string","id":9},"frontendInputs":{"keyType":"string","type":"Definition","id":10,"protoName":"frontend_inputs"},"internal":{"type":"bool","id":11},"sourcePolicy":{"type":"SourcePolicy","id":12,"protoName":"source_policy"},"exporters":{"rule":"repeated","type":"Typed","id":13},"enableSessionExporter":{"type":"bool","id":14,"protoName":"enable_session_exporter"},"sourcePolicySession":{"type":"string","id":15,"protoName":"source_policy_session"},"compatibilityVersion":{"type":"int64","id":16,"protoName":"compatibility_version"}}},"SourcePolicy":{"fields":{"rules":{"rule":"repeated","type":"Empty","id":2}}},"PolicyQuestion":{"fields":{"source":{"type":"PolicySource","id":2}}},"PolicySource":{"fields":{"source":{"type":"SourceOp","id":1}}},"PolicyAnswer":{"fields":{"decision":{"type":"PolicyDecision","id":1}}},"PolicyDecision":{"fields":{"action":{"type":"int32","id":1}}},"Caches":{"fields":{"exportRef":{"type":"string","id":1,"protoName":"export_ref"},"importRefs":{"rule":"repeated","type":"string","id":2,"protoName":"import_refs"},"exportAttrs":{"keyType":"string","type":"string","id":3,"protoName":"export_attrs"},"exports":{"rule":"repeated","type":"Typed","id":4},"imports":{"rule":"repeated","type":"Typed","id":5}}},"SolveResponse":{"fields":{"exporterResponse":{"keyType":"string","type":"string","id":1,"protoName":"exporter_response"}}},"BuildRef":{"fields":{"ref":{"type":"string","id":1}}},"Status":{"fields":{"vertexes":{"rule":"repeated","type":"Vertex","id":1},"statuses":{"rule":"repeated","type":"VertexStatus","id":2},"logs":{"rule":"repeated","type":"VertexLog","id":3},"warnings":{"rule":"repeated","type":"VertexWarning","id":4}}},"Vertex":{"fields":{"digest":{"type":"string","id":1},"inputs":{"rule":"repeated","type":"string","id":2},"name":{"type":"string","id":3},"cached":{"type":"bool","id":4},"started":{"type":"Timestamp","id":5},"completed":{"type":"Timestamp","id":6},"error":{"type":"string","id":7}}},"VertexStatus":{"fields":{"id":{"type":"string","id":1},"vertex":{"type":"string","id":2},"name":{"type":"string","id":3},"current":{"type":"int64","id":4},"total":{"type":"int64","id":5},"timestamp":{"type":"Timestamp","id":6},"started":{"type":"Timestamp","id":7},"completed":{"type":"Timestamp","id":8}}},"VertexLog":{"fields":{"vertex":{"type":"string","id":1},"timestamp":{"type":"Timestamp","id":2},"stream":{"type":"int64","id":3},"msg":{"type":"bytes","id":4}}},"VertexWarning":{"fields":{"vertex":{"type":"string","id":1},"level":{"type":"int64","id":2},"short":{"type":"bytes","id":3},"detail":{"rule":"repeated","type":"bytes","id":4},"url":{"type":"string","id":5},"info":{"type":"SourceInfo","id":6},"ranges":{"rule":"repeated","type":"SourceRange","id":7}}},"SourceInfo":{"fields":{"filename":{"type":"string","id":1},"data":{"type":"bytes","id":2},"definition":{"type":"Definition","id":3},"language":{"type":"string","id":4}}},"SourceRange":{"fields":{"start":{"type":"Position","id":1},"end":{"type":"Position","id":2}}},"Position":{"fields":{"line":{"type":"int32","id":1},"character":{"type":"int32","id":2}}},"UsageRequest":{"fields":{"filter":{"rule":"repeated","type":"string","id":1}}},"UsageResponse":{"fields":{"record":{"rule":"repeated","type":"Usage","id":1}}},"Usage":{"fields":{"id":{"type":"string","id":1},"mutable":{"type":"bool","id":2},"inUse":{"type":"bool","id":3,"protoName":"in_use"},"size":{"type":"int64","id":4},"createdAt":{"type":"Timestamp","id":6,"protoName":"created_at"},"lastUsedAt":{"type":"Timestamp","id":7,"protoName":"last_used_at"},"usageCount":{"type":"int64","id":8,"protoName":"usage_count"},"description":{"type":"string","id":9},"recordType":{"type":"string","id":10,"protoName":"record_type"},"shared":{"type":"bool","id":11},"parents":{"rule":"repeated","type":"string","id":12}}},"PruneRequest":{"fields":{"filter":{"rule":"repeated","type":"string","id":1},"all":{"type":"bool","id":2},"keepDuration":{"type":"int64","id":3,"protoName":"keep_duration"},"reservedSpace":{"type":"int64","id":4,"protoName":"reserved_space"},"maxUsedSpace":{"type":"int64","id":5,"protoName":"max_used_space"},"minFreeSpace":{"type":"int64","id":6,"protoName":"min_free_space"}}},"HistoryRequest":{"fields":{"activeOnly":{"type":"bool","id":1,"protoName":"active_only"},"ref":{"type":"string","id":2},"earlyExit":{"type":"bool","id":3,"protoName":"early_exit"},"filter":{"rule":"repeated","type":"string","id":4},"limit":{"type":"int32","id":5}}},"HistoryEvent":{"fields":{"type":{"type":"int32","id":1},"record":{"type":"HistoryRecord","id":2}}},"HistoryRecord":{"fields":{"ref":{"type":"string","id":1},"frontend":{"type":"string","id":2},"frontendAttrs":{"keyType":"string","type":"string","id":3,"protoName":"frontend_attrs"},"exporters":{"rule":"repeated","type":"Typed","id":4},"error":{"type":"RpcStatus","id":5},"createdAt":{"type":"Timestamp","id":6,"protoName":"created_at"},"completedAt":{"type":"Timestamp","id":7,"protoName":"completed_at"},"exporterResponse":{"keyType":"string","type":"string","id":9,"protoName":"exporter_response"},"generation":{"type":"int32","id":12},"pinned":{"type":"bool","id":14},"cachedSteps":{"type":"int32","id":15,"protoName":"cached_steps"},"totalSteps":{"type":"int32","id":16,"protoName":"total_steps"},"completedSteps":{"type":"int32","id":17,"protoName":"completed_steps"},"warnings":{"type":"int32","id":19}}},"HistoryUpdate":{"fields":{"ref":{"type":"string","id":1},"pinned":{"type":"bool","id":2},"delete":{"type":"bool","id":3},"finalize":{"type":"bool","id":4}}},"Capability":{"fields":{"id":{"type":"string","id":1},"enabled":{"type":"bool","id":2}}},"Pong":{"fields":{"frontendCaps":{"rule":"repeated","type":"Capability","id":1,"protoName":"frontend_caps"},"llbCaps":{"rule":"repeated","type":"Capability","id":2,"protoName":"llb_caps"},"workers":{"rule":"repeated","type":"Worker","id":3}}},"BridgeSolveRequest":{"fields":{"definition":{"type":"Definition","id":1},"frontend":{"type":"string","id":2},"frontendOpt":{"keyType":"string","type":"string","id":3,"protoName":"frontend_opt"},"cacheImports":{"rule":"repeated","type":"Typed","id":12,"protoName":"cache_imports"},"frontendInputs":{"keyType":"string","type":"Definition","id":13,"protoName":"frontend_inputs"},"evaluate":{"type":"bool","id":14},"sourcePolicies":{"rule":"repeated","type":"SourcePolicy","id":15,"protoName":"source_policies"}}},"BridgeSolveResponse":{"fields":{"result":{"type":"Result","id":3}}},"Result":{"fields":{"ref":{"type":"Ref","id":3},"metadata":{"keyType":"string","type":"bytes","id":10}}},"Ref":{"fields":{"id":{"type":"string","id":1},"def":{"type":"Definition","id":2}}},"ReturnRequest":{"fields":{"result":{"type":"Result","id":1},"error":{"type":"RpcStatus","id":2}}},"ReadFileRequest":{"fields":{"ref":{"type":"string","id":1},"path":{"type":"string","id":2},"range":{"type":"FileRange","id":3}}},"FileRange":{"fields":{"offset":{"type":"int64","id":1},"length":{"type":"int64","id":2}}},"StatFileRequest":{"fields":{"ref":{"type":"string","id":1},"path":{"type":"string","id":2}}},"StatFileResponse":{"fields":{"stat":{"type":"Stat","id":1}}},"Definition":{"fields":{"def":{"rule":"repeated","type":"bytes","id":1},"metadata":{"keyType":"string","type":"Empty","id":2}}},"Op":{"fields":{"inputs":{"rule":"repeated","type":"OpInput","id":1},"source":{"type":"SourceOp","id":3},"file":{"type":"FileOp","id":4},"platform":{"type":"Platform","id":10},"constraints":{"type":"Empty","id":11}}},"OpInput":{"fields":{"digest":{"type":"string","id":1},"index":{"type":"int64","id":2}}},"SourceOp":{"fields":{"identifier":{"type":"string","id":1},"attrs":{"keyType":"string","type":"string","id":2}}},"FileOp":{"fields":{"actions":{"rule":"repeated","type":"FileAction","id":2}}},"FileAction":{"fields":{"copy":{"type":"CopyAction","id":4}}},"CopyAction":{"fields":{"src":{"type":"string","id":1},"dest":{"type":"string","id":2},"unpack":{"type":"bool","id":7}}},"Packet":{"fields":{"type":{"type":"int32","id":1},"stat":{"type":"Stat","id":2},"id":{"type":"uint32","id":3},"data":{"type":"bytes","id":4}}},"Stat":{"fields":{"path":{"type":"bytes","id":1},"mode":{"type":"uint32","id":2},"uid":{"type":"uint32","id":3},"gid":{"type":"uint32","id":4},"size":{"type":"int64","id":5},"modTime":{"type":"int64","id":6,"protoName":"mod_time"},"linkname":{"type":"bytes","id":7},"devmajor":{"type":"int64","id":8},"devminor":{"type":"int64","id":9},"xattrs":{"keyType":"string","type":"bytes","id":10}}},"CredentialsRequest":{"fields":{"host":{"type":"string","id":1}}},"Credentials":{"fields":{"username":{"type":"string","id":1},"secret":{"type":"string","id":2}}},"SecretRequest":{"fields":{"id":{"type":"string","id":1}}},"AgentRequest":{"fields":{"id":{"type":"string","id":1}}},"HealthStatus":{"fields":{"status":{"type":"int32","id":1}}},"BlobRequest":{"fields":{"digest":{"type":"string","id":1},"offset":{"type":"int64","id":2},"size":{"type":"int64","id":3}}},"BlobInfoResponse":{"fields":{"info":{"type":"BlobInfo","id":1}}},"BlobInfo":{"fields":{"digest":{"type":"string","id":1},"size":{"type":"int64","id":2}}},"BlobPart":{"fields":{"offset":{"type":"int64","id":1},"data":{"type":"bytes","id":2}}},"BlobWrite":{"fields":{"action":{"type":"int32","id":1},"ref":{"type":"string","id":2},"total":{"type":"int64","id":3},"expected":{"type":"string","id":4},"offset":{"type":"int64","id":5},"data":{"type":"bytes","id":6}}},"BlobWritten":{"fields":{"action":{"type":"int32","id":1},"offset":{"type":"int64","id":4},"total":{"type":"int64","id":5},"digest":{"type":"string","id":6}}}}}}};
