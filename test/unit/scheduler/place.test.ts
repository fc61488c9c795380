import test from 'ava';
import { type Random, randomInt, seededRandom } from '#proto/base/random.ts';
import type { NodeId, ServiceId, TaskId } from '#proto/types/ids.ts';
import { lazyTaskOf } from '#proto/types/lazy-task.ts';
import type { Node, Revision, Task } from '#proto/types/objects.ts';
import { TaskState } from '#proto/types/states.ts';
import type { ClusterFacts } from '#scheduler/cluster-facts.ts';
import { NodeCounters } from '#scheduler/node-counters.ts';
import { NodeLoads } from '#scheduler/node-loads.ts';
import { place } from '#scheduler/place.ts';
import { testSeeds } from '#test/support/seeds.ts';
import { sized } from '#test/support/suite.ts';
import { nodeRow } from '../manager/leader/rows.ts';
import { chooseNode } from './reference.ts';

const STORED = { version: 1, createdAtMs: 0, updatedAtMs: 0 };
const [ZONE, RACK] = ['node.labels.zone', 'node.labels.rack'];

/** A cluster that changes at random, and keeps its counters between placements as the leader does. */
class ChangingCluster {
  readonly nodes: Node[];
  tasks: Task[] = [];
  readonly revisions = new Map<string, Revision>();
  readonly measured = new Map<NodeId, number>();
  readonly #random: Random;
  readonly #counters = new NodeCounters((id) => this.revisions.get(id));
  /** Few, so that services share them. */
  readonly #kinds: Pick<Revision, 'task' | 'serviceLabels'>[];
  #serial = 0;

  constructor(seed: number) {
    this.#random = seededRandom(seed);
    this.nodes = Array.from({ length: this.#one([1, 5, 20, 70, 140]) }, (_, at) => this.#node(`n${at}`));
    this.#kinds = Array.from({ length: 4 }, () => this.#kind());
  }

  change(): void {
    const at = randomInt(this.#random, this.nodes.length);
    const node = this.nodes[at] as Node;
    const status = { state: this.#one(['ready', 'ready', 'down'] as const) };
    this.nodes[at] = this.#one([this.#node(node.id), ...Array<Node>(5).fill({ ...node, status })]);
    this.measured.set(this.#one(this.nodes).id, this.#one([1e9, 2e9, 3e9]));
    for (let ended = this.#one([0, 2, 10]); ended > 0 && this.tasks.length > 0; ended--) this.#removeTask();
    if (this.tasks.length > 0 && this.#one([true, false])) this.#fail(this.#one(this.tasks));
  }

  /** Returns pending tasks of some services, old and new ones, in order of service and slot. */
  pending(): Task[] {
    const ids = new Set(Array.from({ length: 4 }, () => this.#service()));
    return [...ids].flatMap((id) => Array.from({ length: this.#one([1, 1, 3, 25]) }, () => this.#task(id)));
  }

  place(pending: readonly Task[]): Map<Task, NodeId> {
    const usage = { version: 1, nodes: this.#counters, measuredCpus: (id: NodeId) => this.measured.get(id) };
    const { placed } = place(this.#facts(pending), pending, new NodeLoads(this.nodes, usage), 0);
    return new Map(placed.map(({ task, nodeId }) => [task, nodeId]));
  }

  add(task: Task, nodeId: NodeId, state: TaskState): void {
    this.tasks.push({ ...task, nodeId, status: { ...task.status, state } });
    this.#counters.update(undefined, { ...task, nodeId, state });
  }

  #removeTask(): void {
    const [task] = this.tasks.splice(randomInt(this.#random, this.tasks.length), 1) as [Task];
    this.#counters.update({ ...task, state: task.status.state }, undefined);
  }

  #fail({ serviceId, nodeId }: Task): void {
    for (let failures = this.#one([3, 5, 6]); failures > 0; failures--)
      this.add(this.#task(serviceId), nodeId as NodeId, TaskState.Failed);
  }

  #facts(pending: readonly Task[]): ClusterFacts {
    return {
      version: 1,
      nodes: { all: () => this.nodes },
      services: { get: () => undefined, byName: () => undefined },
      tasks: {
        lazyByService: (id) =>
          [...this.tasks, ...pending].filter((task) => task.serviceId === id).map(lazyTaskOf),
        assignedInDraft: () => [],
        revisions: () => [],
      },
      networks: { get: () => undefined },
      revision: (id) => this.revisions.get(id),
      owners: new Map(),
      projects: { get: () => undefined, all: () => [] },
      needOf: () => undefined,
    };
  }

  #node(name: string): Node {
    const labels = { zone: this.#one(['a', 'a', 'b', 'c']), rack: `${randomInt(this.#random, 9)}` };
    const { description, ...row } = nodeRow(name, { labels });
    const resources = { nanoCpus: this.#one([2e9, 4e9, 16e9]), memoryBytes: 8e9 };
    return { ...STORED, ...row, description: { ...description, resources } } as Node;
  }

  #kind(): Pick<Revision, 'task' | 'serviceLabels'> {
    const placement = {
      constraints: this.#one([[], [], [`${ZONE} != a`], [`${RACK} == 3`]]),
      preferences: this.#one([[], [], [ZONE], [RACK], [ZONE, RACK], ['node.id', ZONE]]),
    };
    const resources = { reservations: { nanoCpus: this.#one([0, 1e9, 2e9]) } };
    const serviceLabels = {
      'shoal.placement.strategy': this.#one(['spread', 'binpack']),
      ...this.#one([{}, {}, { 'shoal.placement.load': 'measured' }]),
    };
    return { task: { container: { image: 'web' }, placement, resources }, serviceLabels };
  }

  #service(): ServiceId {
    const serviceId = `s${randomInt(this.#random, 30)}` as ServiceId;
    if (this.revisions.has(serviceId)) return serviceId;
    const kind = this.#one(this.#kinds);
    const task = {
      ...kind.task,
      placement: { ...kind.task.placement, maxReplicas: this.#one([0, 0, 1, 2]) },
    };
    this.revisions.set(serviceId, {
      ...STORED,
      ...kind,
      task,
      serviceId,
      specVersion: 1,
      serviceName: serviceId,
    });
    return serviceId;
  }

  #task(serviceId: ServiceId): Task {
    const slot = ++this.#serial;
    const status = { state: TaskState.Pending, atMs: 0, message: '' };
    const id = `t${slot}` as TaskId;
    return {
      ...STORED,
      id,
      serviceId,
      specVersion: 1,
      slot,
      desired: TaskState.Running,
      status,
      networks: [],
    };
  }

  #one<T>(values: readonly T[]): T {
    return values[randomInt(this.#random, values.length)] as T;
  }
}

test('placement: while nodes and tasks change, chooses the first node after filtering and sorting all nodes', (t) => {
  for (const seed of testSeeds(sized({ short: 10, full: 40 }))) {
    const cluster = new ChangingCluster(seed);
    for (let round = 0; round < 15; round++) {
      cluster.change();
      const pending = cluster.pending();
      const placed = cluster.place(pending);
      for (const task of pending) {
        const expected = chooseNode(cluster, cluster.revisions.get(task.serviceId) as Revision);
        t.is(placed.get(task), expected, `seed ${seed}, round ${round}, task ${task.id}`);
        if (expected !== undefined) cluster.add(task, expected, TaskState.Running);
      }
    }
  }
});
