import type * as wire from '../gen/shoal.ts';
import type * as types from '../types/deployment.ts';
import type { NetworkId, SecretOrConfigId, ServiceId } from '../types/ids.ts';
import { rowConverter } from './common.ts';
import { networkSpec } from './network.ts';
import { failedTask, serviceSpec } from './service.ts';
import {
  flag,
  id,
  list,
  messageConverter,
  optional,
  optionalList,
  optionalTextList,
  since,
  text,
  uint64,
  word,
} from './shape.ts';

const stage = word<types.DeploymentStage>('stage of a deployment', {
  waiting: true,
  fetching: true,
  'backing-up': true,
  updating: true,
  observing: true,
  removing: true,
  'going-back': true,
});

const result = word<types.DeploymentResult>('result of a deployment', {
  succeeded: true,
  'rolled-back': true,
  aborted: true,
  failed: true,
  replaced: true,
});

const keptLabel = messageConverter<types.KeptLabel, wire.DeploymentSpecKeptLabel>('kept label', {
  service: text,
  label: text,
  inFiles: optional(text),
});

const spec = messageConverter<types.DeploymentSpec, wire.DeploymentSpec>('deployment spec', {
  services: list(serviceSpec),
  networks: list(id<NetworkId>()),
  networkSpecs: optional(optionalList(networkSpec)),
  secrets: list(id<SecretOrConfigId>()),
  configs: list(id<SecretOrConfigId>()),
  keepsOthers: flag,
  inactive: optional(optionalTextList),
  mayEnd: optional(optionalTextList),
  keptLabels: optional(
    since(
      { release: '0.7.0', what: 'labels that were set by hand and outlast a deployment' },
      optionalList(keptLabel),
    ),
  ),
  ignoresRequests: optional(flag),
  backsUp: optional(flag),
  startedAtMs: optional(uint64),
  replaces: flag,
  observeMs: uint64,
  restores: optional(uint64),
  message: optional(text),
  gitCommit: optional(text),
  imagesFrom: optional(text),
  isConfined: optional(flag),
});

const changedService = messageConverter<types.ChangedService, wire.ChangedService>('changed service', {
  name: text,
  serviceId: id<ServiceId>(),
  action: word<types.ChangedService['action']>('action of a deployment', {
    create: true,
    update: true,
    run: true,
    restart: true,
    remove: true,
  }),
  before: optional(serviceSpec),
  atMs: uint64,
  isPending: optional(flag),
  isLeft: optional(flag),
  hasRun: optional(flag),
  isKept: optional(flag),
  isDeferred: optional(flag),
  isCutShort: optional(flag),
  wasStep: optional(flag),
  requestsBefore: optional(messageConverter('requests', { requests: uint64, serverErrors: uint64 })),
});

const failure = messageConverter<types.DeploymentFailure, wire.DeploymentFailure>('failure of a deployment', {
  stage,
  message: text,
  service: optional(text),
  task: optional(failedTask),
  logLines: optional(optionalTextList),
});

const directoryVersions = optionalList(
  messageConverter<types.DirectoryVersion, wire.DirectoryVersion>('version of a directory', {
    volume: text,
    subpath: text,
    image: text,
  }),
);

export const deploymentStatus = messageConverter<types.DeploymentStatus, wire.DeploymentStatus>(
  'deployment status',
  {
    stage,
    stageSinceMs: uint64,
    result: optional(result),
    endedAtMs: optional(uint64),
    changed: list(changedService),
    backedUpAtMs: optional(uint64),
    abortRequested: optional(flag),
    failure: optional(failure),
    movedPorts: optional(optionalTextList),
    writesFiles: optional(flag),
    files: optional(directoryVersions),
    filesBefore: optional(directoryVersions),
    existing: optional(optionalTextList),
    keptStarts: optional(optionalTextList),
    unjudged: optional(optionalTextList),
    goingBackError: optional(text),
  },
);

export const deployment = rowConverter<types.Deployment, wire.Deployment>('deployment', {
  id: id<types.DeploymentId>(),
  stack: text,
  number: uint64,
  spec,
  status: deploymentStatus,
  author: optional(text),
});

export const stack = rowConverter<types.Stack, wire.Stack>('stack', {
  id: text,
  expiry: optional(
    messageConverter<types.StackExpiry, wire.StackExpiry>('expiry', {
      lifetimeMs: uint64,
      atMs: uint64,
      isVacant: optional(flag),
    }),
  ),
  preview: optional(messageConverter('preview', { name: text, of: text })),
  removal: optional(messageConverter('removal', { volumes: list(text) })),
  isSuspended: optional(flag),
});
