import { invalid } from '../base/errors.ts';
import type * as wire from '../gen/shoal.ts';
import type { NetworkId, ServiceId, TaskId } from '../types/ids.ts';
import { hasRules } from '../types/network-rules.ts';
import type {
  Endpoint,
  JobResult,
  JobRun,
  JobSchedule,
  Revision,
  SeenRole,
  Service,
  ServiceScaling,
  ServiceSettings,
  UpdateStatus,
  VirtualIp,
} from '../types/objects.ts';
import type {
  EndpointMode,
  EndpointSpec,
  FailureAction,
  ServiceMode,
  ServiceSpec,
  UpdateConfig,
  UpdateOrder,
} from '../types/specs.ts';
import type { UpdateState } from '../types/states.ts';
import { CAUSE_KINDS, type FailedTask, type Verdict } from '../types/verdict.ts';
import { portItems, ports, rowConverter } from './common.ts';
import {
  type Converter,
  flag,
  fraction,
  id,
  int64,
  list,
  messageConverter,
  optional,
  since,
  text,
  textMap,
  uint64,
  word,
} from './shape.ts';
import { networkConfigs, taskSpec } from './task-spec.ts';

const endpointMode = word<EndpointMode>('endpoint mode', { vip: true, dnsrr: true });

const replicated = messageConverter<{ replicas: number }, wire.ServiceModeReplicated>('replicated mode', {
  replicas: uint64,
});
const replicatedJob = messageConverter<
  { maxConcurrent: number; totalCompletions: number },
  wire.ServiceModeReplicatedJob
>('replicated job', { maxConcurrent: uint64, totalCompletions: uint64 });

const mode: Converter<ServiceMode, wire.ServiceMode> = {
  toWire(value) {
    switch (value.kind) {
      case 'replicated':
        return { replicated: replicated.toWire(value) };
      case 'global':
        return { global: {} };
      case 'replicated-job':
        return { replicatedJob: replicatedJob.toWire(value) };
      case 'global-job':
        return { globalJob: {} };
    }
  },
  fromWire(message) {
    if (message.replicated)
      return Object.freeze({ kind: 'replicated', ...replicated.fromWire(message.replicated) });
    if (message.global) return Object.freeze({ kind: 'global' });
    if (message.replicatedJob)
      return Object.freeze({ kind: 'replicated-job', ...replicatedJob.fromWire(message.replicatedJob) });
    if (message.globalJob) return Object.freeze({ kind: 'global-job' });
    throw invalid('service mode: the message names no known mode');
  },
};

const updateConfig = messageConverter<UpdateConfig, wire.UpdateConfig>('update config', {
  parallelism: optional(uint64),
  delayNs: optional(int64),
  failureAction: optional(
    word<FailureAction>('failure action', { pause: true, continue: true, rollback: true }),
  ),
  monitorNs: optional(int64),
  maxFailureRatio: optional(fraction),
  order: optional(word<UpdateOrder>('update order', { 'stop-first': true, 'start-first': true })),
});

const endpointSpec = messageConverter<EndpointSpec, wire.EndpointSpec>('endpoint spec', {
  mode: optional(endpointMode),
  ports: optional(portItems),
});

const settingsFields = {
  mode,
  update: optional(updateConfig),
  rollback: optional(updateConfig),
  endpoint: optional(endpointSpec),
  networks: optional(networkConfigs),
  networksForTasks: optional(flag),
};

/** An older node would read the labels, and let every connection pass. */
const serviceLabels = since({ release: '0.7.0', what: 'the network rules of a service' }, textMap, hasRules);

export const serviceSpec = messageConverter<ServiceSpec, wire.ServiceSpec>('service spec', {
  name: text,
  labels: optional(serviceLabels),
  task: taskSpec,
  ...settingsFields,
});

const serviceSettings = messageConverter<ServiceSettings, Omit<wire.ServiceSpec, 'name' | 'labels' | 'task'>>(
  'settings of a service',
  settingsFields,
) as Converter<ServiceSettings, wire.ServiceSpec>;

export const endpoint = messageConverter<Endpoint, wire.Endpoint>('endpoint', {
  mode: endpointMode,
  ports,
  vips: list(
    messageConverter<VirtualIp, wire.VirtualIp>('virtual IP', { networkId: id<NetworkId>(), addr: text }),
  ),
});

export const updateStatus = messageConverter<UpdateStatus, wire.UpdateStatus>('update status', {
  state: word<UpdateState>('update state', {
    updating: true,
    paused: true,
    completed: true,
    rollback_started: true,
    rollback_paused: true,
    rollback_completed: true,
  }),
  startedAtMs: uint64,
  completedAtMs: optional(uint64),
  message: text,
  targetVersion: uint64,
  promoted: optional(flag),
  stableVersion: optional(uint64),
  startsFirst: optional(flag),
  placedBefore: optional(uint64),
});

const jobRun = messageConverter<JobRun, wire.JobRun>('run of a job', {
  specVersion: uint64,
  dueMs: uint64,
  startedAtMs: uint64,
  endedAtMs: optional(uint64),
  result: optional(word<JobResult>('result of a job', { completed: true, failed: true, replaced: true })),
  error: optional(text),
});

export const jobSchedule = messageConverter<JobSchedule, wire.JobSchedule>('schedule of a job', {
  rule: text,
  sinceMs: uint64,
  forceUpdate: uint64,
  runs: list(jobRun),
});

const serviceScaling = messageConverter<ServiceScaling, wire.ServiceScaling>('service scaling', {
  atMs: uint64,
  from: uint64,
  to: uint64,
  reason: text,
});

export const seenRole = since(
  { release: '0.7.0', what: 'the roles of services' },
  word<SeenRole>('role of a service', { server: true, step: true }),
);

export const service = rowConverter<Service, wire.Service>('service', {
  id: id<ServiceId>(),
  spec: serviceSpec,
  specVersion: uint64,
  previousSpec: optional(serviceSpec),
  previousSpecVersion: optional(uint64),
  endpoint: optional(endpoint),
  update: optional(updateStatus),
  tasksMade: uint64,
  pendingDelete: optional(flag),
  rebalancing: optional(flag),
  scaling: optional(serviceScaling),
  schedule: optional(jobSchedule),
  withoutRun: optional(flag),
  asleep: optional(flag),
  stopped: optional(flag),
  startedAtMs: optional(uint64),
  isConfined: optional(flag),
  seenAs: optional(seenRole),
});

export const failedTask = messageConverter<FailedTask, wire.FailedTask>('failed task', {
  id: id<TaskId>(),
  name: text,
  node: optional(text),
  exitCode: optional(int64),
});

export const verdict = messageConverter<Verdict, wire.Verdict>('verdict', {
  result: word('result', { succeeded: true, failed: true, 'rolled-back': true, replaced: true }),
  slots: uint64,
  isCutShort: optional(flag),
  cause: optional(
    messageConverter('cause', {
      kind: since(
        { release: '0.7.0', what: 'a failure for unfinished work' },
        word('cause', CAUSE_KINDS),
        (kind) => kind === 'unfinished-start' || kind === 'out-of-memory',
      ),
      message: text,
      task: optional(failedTask),
    }),
  ),
});

export const revision = rowConverter<Revision, wire.Revision>('revision', {
  serviceId: id<ServiceId>(),
  specVersion: uint64,
  task: taskSpec,
  serviceName: text,
  serviceLabels: optional(serviceLabels),
  ports: optional(portItems),
  number: optional(uint64),
  settings: optional(serviceSettings),
  outcome: optional(text),
  verdict: optional(verdict),
  deployment: optional(uint64),
  author: optional(text),
  isRestart: optional(flag),
});
