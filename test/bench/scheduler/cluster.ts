import { randomInt, seededRandom } from '#proto/base/random.ts';
import type { NodeId, ServiceId, TaskId } from '#proto/types/ids.ts';
import { lazyTaskOf } from '#proto/types/lazy-task.ts';
import type { Node, Revision, Task } from '#proto/types/objects.ts';
import type { LabelMap, TaskSpec } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { engineVersionOf, SHOAL_VERSION } from '#proto/types/version.ts';
import { type ClusterFacts, pendingTasks } from '#scheduler/cluster-facts.ts';
import { type CountedNodes, NodeLoads } from '#scheduler/node-loads.ts';
import { place } from '#scheduler/place.ts';
import { median } from '../statistics.ts';

/** A cluster without running tasks, and services whose tasks are all pending. */
export interface Shape {
  readonly nodes: number;
  readonly services: number;
  readonly replicas: number;
  /** The services take turns with these specs. */
  readonly specs: readonly TaskSpec[];
  /** The labels of every service. */
  readonly labels?: LabelMap;
}

const STORED = { version: 1, createdAtMs: 0, updatedAtMs: 0 };
const PENDING = { state: TaskState.Pending, atMs: 0, message: '' } as const;
const ZONES = ['a', 'b', 'c'];
const NODES_PER_RACK = 20;

export function clusterOf({ nodes, services, replicas, specs, labels }: Shape): ClusterFacts {
  const inCluster = Array.from({ length: nodes }, (_, index) => nodeOf(index));
  const revisions = Array.from({ length: services }, (_, index) =>
    revisionOf(index, specs[index % specs.length] as TaskSpec, labels),
  );
  const byService = new Map(
    revisions.map(({ serviceId }) => [
      serviceId,
      Array.from({ length: replicas }, (_, index) => taskOf(serviceId, index + 1)),
    ]),
  );
  const byId = new Map(revisions.map((revision) => [revision.serviceId, revision]));
  const lazy = new Map([...byService].map(([id, tasks]) => [id, tasks.map(lazyTaskOf)]));
  return {
    version: 1,
    nodes: { all: () => inCluster },
    services: { get: () => undefined, byName: () => undefined },
    tasks: {
      lazyByService: (id) => lazy.get(id) ?? [],
      assignedInDraft: () => [],
      revisions: () => revisions,
    },
    networks: { get: () => undefined },
    revision: (id) => byId.get(id),
    owners: new Map(),
    projects: { get: () => undefined, all: () => [] },
    needOf: () => undefined,
  };
}

/** Every third node is in zone a. A rack is in one zone. */
function nodeOf(index: number): Node {
  const zone = ZONES[index % ZONES.length] as string;
  const rack = `${Math.floor(index / ZONES.length / NODES_PER_RACK)}${zone}`;
  return {
    ...STORED,
    id: idOf(index) as NodeId,
    role: 'worker',
    spec: { role: 'worker', availability: 'active', labels: { zone, rack } },
    status: { state: 'ready', addr: '10.0.0.1' },
    description: {
      hostname: `node-${index}`,
      platform: { os: 'linux', architecture: 'x86_64' },
      resources: { nanoCpus: 64e9, memoryBytes: 256 * 1024 ** 3 },
      engine: { version: engineVersionOf(SHOAL_VERSION) },
      peerAddr: '',
      dataPathAddr: '',
    },
  };
}

function revisionOf(index: number, task: TaskSpec, labels: LabelMap | undefined): Revision {
  // A copy for each service, as the store has it.
  const own = structuredClone(task);
  return {
    ...STORED,
    serviceId: idOf(index) as ServiceId,
    specVersion: 1,
    serviceName: `service-${index}`,
    ...(labels && { serviceLabels: { ...labels } }),
    task: own,
  };
}

function taskOf(serviceId: ServiceId, slot: number): Task {
  return {
    ...STORED,
    id: `${serviceId}${slot}` as TaskId,
    serviceId,
    specVersion: 1,
    slot,
    desired: TaskState.Running,
    status: PENDING,
    networks: [],
  };
}

/** Ids in ascending order, of the usual length. Decoded from bytes as in the store: V8 would keep a padded text as two strings. */
function idOf(index: number): string {
  return Buffer.from(index.toString(36).padStart(25, '0')).toString();
}

/** Rounds end after this processor time, but there are at least three. */
const ROUNDS_US = 1_000_000;
const ROUNDS_MIN = 3;

/**
 * Places all tasks again and again, and returns the placements per second of processor time in the median round, including
 * garbage collection. Wall-clock time would measure other programs on a shared machine.
 */
export function placementsPerSecond(facts: ClusterFacts): number {
  const services = new Set([...facts.tasks.revisions()].map(({ serviceId }) => serviceId));
  const tasks = pendingTasks(facts, services).length;
  const usage = usageOf(facts);
  const rates: number[] = [];
  const start = process.cpuUsage();
  while (rates.length < ROUNDS_MIN || total(process.cpuUsage(start)) < ROUNDS_US) {
    const before = process.cpuUsage();
    const { placed } = place(
      facts,
      pendingTasks(facts, services),
      new NodeLoads(facts.nodes.all(), usage),
      0,
    );
    rates.push((tasks * 1e6) / total(process.cpuUsage(before)));
    if (placed.length < tasks) throw new Error(`of ${tasks} tasks, only ${placed.length} found a node`);
  }
  return median(rates);
}

/** No node has tasks. Their measured loads are between 0 and 10 processors, in no order. */
function usageOf({ nodes }: ClusterFacts): CountedNodes {
  const random = seededRandom(1);
  const measured = new Map([...nodes.all()].map(({ id }) => [id, randomInt(random, 10_000) * 1e6]));
  return {
    version: 1,
    nodes: { of: () => undefined, antiAffinities: [] },
    measuredCpus: (id) => measured.get(id),
  };
}

function total({ user, system }: NodeJS.CpuUsage): number {
  return user + system;
}
