import type * as wire from '../gen/shoal.ts';
import type { KeptHostname } from '../types/hostnames.ts';
import type { NetworkId, NodeId, ServiceId, TaskId } from '../types/ids.ts';
import type { NetworkAttachment, OomKill, Task, TaskStatus } from '../types/objects.ts';
import { type DesiredState, FAULT_WORDS, type TaskFault, TaskState } from '../types/states.ts';
import type { MountWrite } from '../types/volumes/first-start.ts';
import { portItems, rowConverter } from './common.ts';
import {
  code,
  flag,
  id,
  int32,
  list,
  messageConverter,
  optional,
  optionalList,
  optionalTextList,
  text,
  uint32,
  uint64,
  word,
} from './shape.ts';

export const taskState = code<TaskState>('task state', Object.values(TaskState));

export const desiredState = code<DesiredState>('desired state', [
  TaskState.Ready,
  TaskState.Running,
  TaskState.Complete,
  TaskState.Shutdown,
  TaskState.Remove,
]);

type Container = NonNullable<TaskStatus['container']>;

const container = messageConverter<Container, wire.TaskStatusContainer>('container of a task', {
  id: text,
  pid: optional(uint32),
  exitCode: optional(int32),
});

const oomKill = messageConverter<OomKill, wire.TaskStatusOomKill>('out-of-memory kill', {
  atMs: uint64,
  count: uint32,
  limitBytes: optional(uint64),
});

export const taskStatus = messageConverter<TaskStatus, wire.TaskStatus>('task status', {
  state: taskState,
  atMs: uint64,
  message: text,
  error: optional(text),
  fault: optional(word<TaskFault>('fault of a task', FAULT_WORDS)),
  container: optional(container),
  meshAddr: optional(text),
  ports: optional(portItems),
  startedAtMs: optional(uint64),
  imagePorts: optional(optionalList(uint32)),
  passesTraffic: optional(flag),
  openPorts: optional(optionalTextList),
  oomKill: optional(oomKill),
  hasListened: optional(flag),
  hasWrittenFiles: optional(flag),
  writes: optional(
    optionalList(
      messageConverter<MountWrite, wire.MountWrite>('mount', {
        target: text,
        wasEmpty: flag,
        hasNewDirectory: optional(flag),
      }),
    ),
  ),
});

export const networkAttachments = list(
  messageConverter<NetworkAttachment, wire.NetworkAttachment>('network of a task', {
    networkId: id<NetworkId>(),
    addresses: list(text),
    aliases: optional(optionalTextList),
  }),
);

export const joinedTaskId = optional(id<TaskId>());

export const task = rowConverter<Task, wire.Task>('task', {
  id: id<TaskId>(),
  serviceId: id<ServiceId>(),
  specVersion: uint64,
  slot: uint64,
  nodeId: optional(id<NodeId>()),
  desired: desiredState,
  status: taskStatus,
  networks: networkAttachments,
  startAfterMs: optional(uint64),
  leavingVersion: optional(uint64),
  released: optional(flag),
  attempt: optional(uint32),
  joinedTaskId,
});

export const keptHostname = rowConverter<KeptHostname, wire.KeptHostname>('host name', {
  id: text,
  name: text,
});
