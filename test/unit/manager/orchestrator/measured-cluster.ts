import { MemoryEstimator, type MemoryEstimatorModules } from '#manager/leader/memory-estimator.ts';
import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import type { Task } from '#proto/types/objects.ts';
import type { LabelMap, ServiceSpec } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { nodeRow } from '../leader/rows.ts';
import { OperatedCluster } from './volumes/operations/operated-cluster.ts';

export const MIB = 1024 * 1024;
export const COMPOSE: LabelMap = { 'shoal.lifecycle': 'compose' };
const EVERY_MS = 10_000;

/** A cluster whose nodes measure their tasks, and whose leader stores estimates. Amounts are in MiB. */
export class MeasuredCluster extends OperatedCluster {
  /** What each task of a service uses. */
  readonly uses = new Map<ServiceId, number>();
  /** What a node uses outside its tasks. */
  readonly others = new Map<string, number>();
  #estimator = this.#newEstimator();

  sized(name: string, size: number): NodeId {
    const description = nodeRow(name).description as NonNullable<ReturnType<typeof nodeRow>['description']>;
    return this.node(
      name,
      {},
      { description: { ...description, resources: { nanoCpus: 1e9, memoryBytes: size * MIB } } },
    );
  }

  /** Creates a service of `shoal deploy`, with its first tasks on a node if one is named. */
  app(name: string, use: number, { on, ...spec }: Partial<ServiceSpec> & { on?: string } = {}): ServiceId {
    const paused = [...this.view.nodes.all()].filter(({ id }) => on !== undefined && id !== on);
    for (const { id } of paused) this.node(id, { availability: 'pause' });
    const id = this.service(name, { labels: COMPOSE, ...spec });
    this.uses.set(id, use);
    this.settle();
    for (const { id: nodeId, spec: before } of paused) this.node(nodeId, before);
    return id;
  }

  nodesOf(id: ServiceId): string {
    return this.running(id)
      .map(({ nodeId }) => nodeId ?? '')
      .sort()
      .join(' ');
  }

  estimateOf(id: string): number {
    return (this.view.memoryEstimates.get(id)?.bytes ?? 0) / MIB;
  }

  override changeLeader(): void {
    super.changeLeader();
    this.#estimator = this.#newEstimator();
  }

  async measure(ms = EVERY_MS): Promise<void> {
    for (let passed = 0; passed < ms; passed += EVERY_MS) {
      this.advance(EVERY_MS);
      await this.#estimator.iterate();
    }
  }

  #newEstimator(): MemoryEstimator {
    const running = (id: NodeId): Task[] =>
      this.view.tasks.byNode(id).filter(({ status }) => status.state === TaskState.Running);
    const bytesOf = ({ serviceId }: Task): number => (this.uses.get(serviceId) ?? 0) * MIB;
    const store = {
      view: () => this.view,
      update: async ({ changes }: { changes: never[] }) => this.commit(changes),
    };
    return new MemoryEstimator({
      store: store as unknown as MemoryEstimatorModules['store'],
      clock: { wallMs: () => this.nowMs, monotonicMs: () => this.nowMs },
      loads: {
        tasksOn: (id) =>
          running(id).map((task) => ({ taskId: task.id, nanoCpus: 0, memoryBytes: bytesOf(task) })),
        machineOf: (id) => ({
          memoryBytes: running(id).reduce(
            (sum, task) => sum + bytesOf(task),
            (this.others.get(id) ?? 0) * MIB,
          ),
        }),
      },
    });
  }
}
