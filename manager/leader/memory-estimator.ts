import type { Clock } from '#proto/base/clock.ts';
import { yieldToEventLoop } from '#proto/base/yield-to-event-loop.ts';
import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import type { MachineLoad, TaskLoad } from '#proto/types/load.ts';
import type { Service } from '#proto/types/objects.ts';
import { isPlacedByMemory } from '#scheduler/memory.ts';
import { type Extreme, nextEstimate, type Reading, withReading } from '../orchestrator/memory-estimates.ts';
import type { Change } from '../store/changes.ts';
import type { Store, StoreView } from '../store/view.ts';
import type { Duty } from './duty.ts';

export interface MemoryEstimatorModules {
  readonly store: Pick<Store, 'view' | 'update'>;
  readonly clock: Pick<Clock, 'wallMs' | 'monotonicMs'>;
  /** The newest measurements; undefined for a node that has sent none lately. */
  readonly loads: {
    tasksOn(nodeId: NodeId): readonly TaskLoad[] | undefined;
    machineOf(nodeId: NodeId): Pick<MachineLoad, 'memoryBytes'> | undefined;
  };
}

/** The interval of the agents' measurements. */
const EVERY_MS = 10_000;
const CHANGES_MAX = 500;

/** Stores what services and nodes have lately used, so that placement, plans and the next leader have the same figures. */
export class MemoryEstimator implements Duty {
  readonly name = 'memory-estimates';
  readonly #modules: MemoryEstimatorModules;
  readonly #readings = new Map<string, readonly Reading[]>();

  constructor(modules: MemoryEstimatorModules) {
    this.#modules = modules;
  }

  async iterate(): Promise<number> {
    const { store } = this.#modules;
    const view = store.view();
    const changes = this.#dropRemoved(view);
    const isNeeded = Iterator.from(view.services.all()).some((service) => usesEstimates(view, service));
    if (isNeeded) changes.push(...(await this.#estimate(view)));
    if (changes.length > 0) await store.update({ changes: changes.slice(0, CHANGES_MAX) });
    return EVERY_MS;
  }

  #dropRemoved({ services, nodes, memoryEstimates }: StoreView): Change[] {
    const isRemoved = (id: string): boolean => !services.get(id as ServiceId) && !nodes.get(id as NodeId);
    for (const id of this.#readings.keys()) if (isRemoved(id)) this.#readings.delete(id);
    return [...memoryEstimates.all()]
      .filter(({ id }) => isRemoved(id))
      .map(({ id }) => ({ kind: 'delete', table: 'memoryEstimate', id }));
  }

  async #estimate(view: StoreView): Promise<Change[]> {
    const peaks = new Map<ServiceId, number>();
    const ofNodes: Change[] = [];
    for (const { id } of [...view.nodes.all()]) {
      const bytes = this.#measureNode(view, id, peaks);
      if (bytes !== undefined) ofNodes.push(...this.#record(view, id, bytes, 'floor'));
      await yieldToEventLoop();
    }
    const ofServices = [...peaks].flatMap(([id, bytes]) => this.#record(view, id, bytes, 'peak'));
    return ofServices.length > 0 || view.memoryEstimates.size > 0 ? [...ofServices, ...ofNodes] : [];
  }

  /** Adds a node's tasks to `peaks`, and returns what else it uses. That includes what tasks use beyond a reservation. */
  #measureNode(view: StoreView, id: NodeId, peaks: Map<ServiceId, number>): number | undefined {
    const { loads } = this.#modules;
    let ofTasks = 0;
    for (const { taskId, memoryBytes } of loads.tasksOn(id) ?? []) {
      const task = view.tasks.get(taskId);
      if (task?.nodeId !== id) continue;
      const { reservations } = view.revision(task.serviceId, task.specVersion)?.task.resources ?? {};
      ofTasks += Math.min(memoryBytes, reservations?.memoryBytes || memoryBytes);
      peaks.set(task.serviceId, Math.max(memoryBytes, peaks.get(task.serviceId) ?? 0));
    }
    const machine = loads.machineOf(id);
    return machine && Math.max(0, machine.memoryBytes - ofTasks);
  }

  #record(view: StoreView, id: string, measured: number, extreme: Extreme): Change[] {
    const newest = { atMs: this.#modules.clock.monotonicMs(), bytes: measured };
    const readings = withReading(this.#readings.get(id) ?? [], newest, extreme);
    this.#readings.set(id, readings);
    const bytes = nextEstimate(view.memoryEstimates.get(id)?.bytes, readings, extreme);
    return bytes === undefined ? [] : [{ kind: 'putMemoryEstimate', memoryEstimate: { id, bytes } }];
  }
}

function usesEstimates(view: StoreView, service: Service): boolean {
  const revision = view.revision(service.id, service.specVersion);
  return revision !== undefined && isPlacedByMemory(revision, service);
}
