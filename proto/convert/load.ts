import type * as wire from '../gen/shoal.ts';
import { decode, encode } from '../rpc/codec.ts';
import type { TaskId } from '../types/ids.ts';
import type { ConnectionCounts, MachineLoad, TaskLoad, Traffic } from '../types/load.ts';
import type { MemoryEstimate } from '../types/memory-estimate.ts';
import { rowConverter } from './common.ts';
import { fraction, id, list, messageConverter, optional, text, uint64 } from './shape.ts';

/** Maximum number of tasks in one load report (about 100 KB); the rest are left out. Nodes usually run a few hundred. */
const TASKS_MAX = 2_500;

const connectionCounts = messageConverter<ConnectionCounts, wire.ConnectionCounts>('connection counts', {
  accepted: uint64,
  refused: uint64,
  reset: uint64,
});

const traffic = messageConverter<Traffic, wire.Traffic>('traffic', {
  receivedBytes: uint64,
  sentBytes: uint64,
});

export const machineLoad = messageConverter<MachineLoad, wire.MachineLoad>('machine load', {
  nanoCpus: uint64,
  cpus: uint64,
  memoryBytes: uint64,
  memoryTotalBytes: uint64,
  diskBytes: uint64,
  diskTotalBytes: uint64,
  traffic: optional(traffic),
});

export const memoryEstimate = rowConverter<MemoryEstimate, wire.MemoryEstimate>('estimate of memory', {
  id: text,
  bytes: uint64,
});

const taskLoads = list(
  messageConverter<Omit<TaskLoad, 'requestsPerSecond'>, wire.TaskLoad>('task load', {
    taskId: id<TaskId>(),
    nanoCpus: uint64,
    memoryBytes: uint64,
    connectionsPerSecond: optional(fraction),
    connections: optional(connectionCounts),
    traffic: optional(traffic),
  }),
);

export function encodeLoads(loads: readonly TaskLoad[], machine?: MachineLoad): wire.MeasuredLoad {
  return {
    ...(machine && { machine: machineLoad.toWire(machine) as wire.MachineLoad }),
    nanoCpus: sum(loads.map(({ nanoCpus }) => nanoCpus)),
    memoryBytes: sum(loads.map(({ memoryBytes }) => memoryBytes)),
    tasks: encode('TaskLoads', { tasks: taskLoads.toWire(loads.slice(0, TASKS_MAX)) }),
  };
}

/** Returns the loads of single tasks. Throws if the message is invalid. */
export function decodeLoads({ tasks }: Pick<wire.MeasuredLoad, 'tasks'>): readonly TaskLoad[] {
  return taskLoads.fromWire(decode('TaskLoads', tasks).tasks);
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
