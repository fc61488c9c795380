import type { Session } from '#agent/session/session.ts';
import { LoadMeter } from '#agent/worker/load-meter.ts';
import type { Clock } from '#proto/base/clock.ts';
import { type Random, randomInt } from '#proto/base/random.ts';
import type { TaskId } from '#proto/types/ids.ts';
import type { SimNode } from '../cluster/node.ts';

export const MIB = 1024 * 1024;
const MEASURE_EVERY_MS = 10_000;
const SIZES_MIB = [512, 768, 1_024, 2_048, 4_096];
const TASK_MIB_MAX = 700;
const OTHERS_MIB_MAX = 400;

/** The memory that machines really have and use. The managers know only what the agents report of it. */
export class SimMemory {
  readonly #random: Random;
  readonly #sizes = new Map<string, number>();
  /** By the name of a service, what each of its tasks uses; by that of a node, what it uses apart from tasks. */
  readonly #uses = new Map<string, number[]>();

  constructor(random: Random) {
    this.#random = random;
  }

  sizeOf(node: string): number {
    const size = this.#sizes.get(node) ?? (SIZES_MIB[randomInt(this.#random, SIZES_MIB.length)] ?? 0) * MIB;
    this.#sizes.set(node, size);
    return size;
  }

  useOf(name: string): number {
    return this.usesOf(name).at(-1) ?? 0;
  }

  /** Returns all values that the use of a service or node has had, the present one last. */
  usesOf(name: string): readonly number[] {
    return this.#uses.get(name) ?? [];
  }

  /** Gives a service or node another use. Small ones are more frequent. */
  change(name: string): void {
    const bytesMax = (this.#sizes.has(name) ? OTHERS_MIB_MAX : TASK_MIB_MAX) * MIB;
    this.#uses.set(name, [...this.usesOf(name), Math.floor(bytesMax * this.#random.next() ** 2)]);
  }
}

interface ReportModules {
  readonly memory: SimMemory;
  readonly session: Pick<Session, 'reportLoads'>;
  readonly clock: Clock;
}

/** Measures a node's tasks and machine as deploy/node/swarm/agent.ts does, until the clock's process ends. */
export function reportLoads(node: SimNode, { memory, session, clock }: ReportModules): void {
  const meter = new LoadMeter();
  const useOf = (id: TaskId): number =>
    memory.useOf(node.records.get(id)?.context.revision.serviceName ?? '');
  const measure = async (): Promise<void> => {
    clock.timer(MEASURE_EVERY_MS, () => void measure());
    const tasks = (await node.executor.measure()).map((task) => ({
      ...task,
      memoryBytes: useOf(task.taskId),
    }));
    const memoryBytes = tasks.reduce((sum, task) => sum + task.memoryBytes, memory.useOf(node.name));
    const machine = { ...IDLE, memoryBytes, memoryTotalBytes: memory.sizeOf(node.name) };
    session.reportLoads(
      meter.loads(tasks, clock.monotonicMs()),
      meter.machineLoad(machine, clock.monotonicMs()),
    );
  };
  if (memory.usesOf(node.name).length === 0) memory.change(node.name);
  void measure();
}

const IDLE = { cpuNs: 0, cpus: 2, diskBytes: 0, diskTotalBytes: 2 ** 40 };
