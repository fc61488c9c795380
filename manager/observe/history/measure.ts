import { yieldToEventLoop } from '#proto/base/yield-to-event-loop.ts';
import { projectOf } from '#proto/types/access/owners.ts';
import { projectIdOf } from '#proto/types/access/project-id.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { MachineLoad, TaskLoad } from '#proto/types/load.ts';
import type { Node, Service } from '#proto/types/objects.ts';
import { TaskState } from '#proto/types/states.ts';
import type { MeasuredLoads } from '../../dispatcher/measured-loads.ts';
import { getsRequests } from '../../orchestrator/autoscale/settings.ts';
import type { RouteRequests } from '../../orchestrator/controller.ts';
import { isUnconfirmed } from '../../orchestrator/slots.ts';
import type { StoreView } from '../../store/view.ts';
import type { Entry, Sample, Subject } from './sample.ts';

export interface Measurements {
  readonly loads: Pick<MeasuredLoads, 'tasksOn' | 'machineOf'>;
  readonly requests: Pick<RouteRequests, 'measuredSpanOf'>;
}

/** Tasks between two turns of the event loop. */
const SLICE_TASKS = 1_000;
const NO_REQUESTS: Sample = { requests: 0, errors: 0 };
const IDLE: Sample = { milliCpus: 0, memoryKib: 0, receivedBytes: 0, sentBytes: 0 };

/** Returns the newest load of each node and service. Requests are 0 where they are being counted, and else unknown. */
export async function measureAll(view: StoreView, { loads, requests }: Measurements): Promise<Entry[]> {
  const entries: Entry[] = [];
  const sums = new Map<string, Sample>();
  const pace = pacer();
  let isCounting = false;
  for (const node of view.nodes.all()) {
    const tasks = loads.tasksOn(node.id);
    const count = tasks && addTasks(view, node.id, tasks, sums);
    const counted = requests.measuredSpanOf(node.id) && NO_REQUESTS;
    isCounting ||= counted !== undefined;
    const sample = { tasks: count, ...ofMachine(loads.machineOf(node.id)), ...counted };
    entries.push({ subject: nodeSubject(node), sample });
    await pace(count ?? 0);
  }
  for (const service of view.services.all()) {
    if (service.pendingDelete) continue;
    const all = view.tasks.lazyByService(service.id);
    const tasks = all.filter(
      (task) => task.state === TaskState.Running && !isUnconfirmed(task, view.nodes),
    ).length;
    const used = sums.get(service.id) ?? (tasks === 0 ? IDLE : {});
    const counted = isCounting && getsRequests(service.spec) && NO_REQUESTS;
    entries.push({ subject: serviceSubject(view, service), sample: { tasks, ...used, ...counted } });
    await pace(all.length);
  }
  return entries;
}

export function nodeSubject({ id, description }: Node): Subject {
  return { kind: 'node', id, name: description?.hostname ?? id, project: '' };
}

export function serviceSubject(view: StoreView, service: Service): Subject {
  return {
    kind: 'service',
    id: service.id,
    name: service.spec.name,
    project: projectIdOf(view, projectOf(view, 'service', service)),
  };
}

function pacer(): (tasks: number) => Promise<void> {
  let done = 0;
  return async (tasks) => {
    done += tasks + 1;
    if (done < SLICE_TASKS) return;
    done = 0;
    await yieldToEventLoop();
  };
}

/** Adds the loads of a node's tasks to the sums of their services, and returns their number. A node speaks only for its own. */
function addTasks(
  view: StoreView,
  nodeId: NodeId,
  loads: readonly TaskLoad[],
  sums: Map<string, Sample>,
): number {
  let count = 0;
  for (const { taskId, nanoCpus, memoryBytes, traffic } of loads) {
    const task = view.tasks.get(taskId);
    if (task?.nodeId !== nodeId) continue;
    count++;
    const sum = sums.get(task.serviceId) ?? {};
    sums.set(task.serviceId, {
      milliCpus: (sum.milliCpus ?? 0) + nanoCpus / 1e6,
      memoryKib: (sum.memoryKib ?? 0) + memoryBytes / 1_024,
      receivedBytes: traffic ? (sum.receivedBytes ?? 0) + traffic.receivedBytes : sum.receivedBytes,
      sentBytes: traffic ? (sum.sentBytes ?? 0) + traffic.sentBytes : sum.sentBytes,
    });
  }
  return count;
}

function ofMachine(machine: MachineLoad | undefined): Sample {
  if (machine === undefined) return {};
  return {
    milliCpus: machine.nanoCpus / 1e6,
    milliCpusTotal: machine.cpus * 1_000,
    memoryKib: machine.memoryBytes / 1_024,
    memoryTotalKib: machine.memoryTotalBytes / 1_024,
    diskMib: machine.diskBytes / 2 ** 20,
    diskTotalMib: machine.diskTotalBytes / 2 ** 20,
    ...machine.traffic,
  };
}
