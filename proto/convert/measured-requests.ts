import type * as wire from '../gen/shoal.ts';
import { decode, encode } from '../rpc/codec.ts';
import type { ServiceId, TaskId } from '../types/ids.ts';
import type { MeasuredRequests, ServiceRequests, TaskRequests } from '../types/ingress/measured-requests.ts';
import { id, list, messageConverter, uint32, uint64 } from './shape.ts';

/** Maximum number of tasks in one measurement (about 150 KB). Further services are sent without their tasks. */
const TASKS_MAX = 2_000;

const taskRequests = messageConverter<TaskRequests, wire.TaskRequests>('requests of a task', {
  taskId: id<TaskId>(),
  requests: uint32,
  serverErrors: uint32,
  latencies: list(uint32),
});

const serviceRequests = messageConverter<ServiceRequests, wire.ServiceRequests>('requests of a service', {
  serviceId: id<ServiceId>(),
  open: uint32,
  tasks: list(taskRequests),
});

const measuredRequests = messageConverter<MeasuredRequests, wire.MeasuredRequests>('measured requests', {
  serial: uint64,
  periodMs: uint32,
  services: list(serviceRequests),
});

export function encodeRequests(measured: MeasuredRequests): Uint8Array {
  let tasks = 0;
  const services = measured.services.map((service) => {
    tasks += service.tasks.length;
    return tasks > TASKS_MAX ? { ...service, tasks: [] } : service;
  });
  const periodMs = Math.round(measured.periodMs);
  return encode('MeasuredRequests', measuredRequests.toWire({ ...measured, periodMs, services }));
}

/** Throws if the message is invalid. */
export function decodeRequests(bytes: Uint8Array): MeasuredRequests {
  return measuredRequests.fromWire(decode('MeasuredRequests', bytes));
}
