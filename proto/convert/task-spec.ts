import type * as wire from '../gen/shoal.ts';
import type {
  NetworkAttachmentConfig,
  PinnedImage,
  Placement,
  Platform,
  ResourceLimits,
  ResourceRequirements,
  Resources,
  RestartCondition,
  RestartPolicy,
  TaskSpec,
} from '../types/specs.ts';
import { driver, genericResources } from './common.ts';
import { containerSpec } from './container-spec.ts';
import {
  int64,
  messageConverter,
  optional,
  optionalList,
  optionalTextList,
  text,
  textMap,
  uint64,
  word,
} from './shape.ts';

const resources = messageConverter<Resources, wire.Resources>('reservations', {
  nanoCpus: optional(int64),
  memoryBytes: optional(int64),
  generic: optional(genericResources),
});

const limits = messageConverter<ResourceLimits, wire.ResourceLimits>('limits', {
  nanoCpus: optional(int64),
  memoryBytes: optional(int64),
  pids: optional(int64),
});

const requirements = messageConverter<ResourceRequirements, wire.ResourceRequirements>('resources', {
  limits: optional(limits),
  reservations: optional(resources),
  swapBytes: optional(int64),
  memorySwappiness: optional(int64),
});

const restart = messageConverter<RestartPolicy, wire.RestartPolicy>('restart policy', {
  condition: optional(
    word<RestartCondition>('restart condition', { none: true, 'on-failure': true, any: true }),
  ),
  delayNs: optional(int64),
  maxAttempts: optional(uint64),
  windowNs: optional(int64),
});

const platform = messageConverter<Platform, wire.Platform>('platform', {
  architecture: optional(text),
  os: optional(text),
});

const placement = messageConverter<Placement, wire.Placement>('placement', {
  constraints: optional(optionalTextList),
  preferences: optional(optionalTextList),
  maxReplicas: optional(uint64),
  platforms: optional(optionalList(platform)),
});

/** The networks that a spec names. */
export const networkConfigs = optionalList(
  messageConverter<NetworkAttachmentConfig, wire.NetworkAttachmentConfig>('network of a task spec', {
    target: text,
    aliases: optional(optionalTextList),
    driverOpts: optional(textMap),
  }),
);

const pinnedImage = messageConverter<PinnedImage, wire.PinnedImage>('pinned image', {
  image: text,
  platforms: optional(optionalList(platform)),
});

export const taskSpec = messageConverter<TaskSpec, wire.TaskSpec>('task spec', {
  container: containerSpec,
  resources: optional(requirements),
  restart: optional(restart),
  placement: optional(placement),
  networks: optional(networkConfigs),
  logDriver: optional(driver),
  forceUpdate: optional(uint64),
  runtime: optional(text),
  pinned: optional(pinnedImage),
});
