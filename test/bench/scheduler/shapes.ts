import type { TaskSpec } from '#proto/types/specs.ts';
import type { Shape } from './cluster.ts';

/** A measured shape, with the benchmark of swarmkit that it is compared with. */
export interface MeasuredShape extends Shape {
  readonly name: string;
  readonly benchmark: string;
}

const MIB = 1024 * 1024;
const SIZES = [
  { nanoCpus: 100_000_000, memoryBytes: 64 * MIB },
  { nanoCpus: 250_000_000, memoryBytes: 256 * MIB },
  { nanoCpus: 500_000_000, memoryBytes: 512 * MIB },
];
const CONSTRAINTS = [[], ['node.labels.zone != a'], ['node.labels.zone == b', 'node.platform.os == linux']];

/** Services with reservations, two thirds of them with constraints. */
const MIXED = SIZES.flatMap((reservations) =>
  CONSTRAINTS.map((constraints) => specOf({ resources: { reservations }, placement: { constraints } })),
);
const PLAIN = [specOf({})];
/** A third of the nodes has what the tasks need, as in swarmkit's benchmark. */
const CONSTRAINED = [specOf({ placement: { constraints: ['node.labels.zone == a'] } })];

/** Ways to choose among the nodes. There are 3 zones and 51 racks. */
const WAYS: Readonly<Record<string, Partial<Shape>>> = {
  spread: {},
  zones: { specs: preferring('node.labels.zone') },
  racks: { specs: preferring('node.labels.zone', 'node.labels.rack') },
  binpack: { labels: { 'shoal.placement.strategy': 'binpack' } },
  measured: { labels: { 'shoal.placement.load': 'measured' } },
};

const NODES = 1_000;
/** swarmkit has no benchmark with services, so those shapes are compared with its 100,000 tasks without requirements. */
const PLAIN_100K = 'Scheduler1kNodes100kTasks';

export const SHAPES: readonly MeasuredShape[] = [
  likeSwarmkit('1k-nodes-1k-tasks', 1_000, PLAIN, 'Scheduler1kNodes1kTasks'),
  likeSwarmkit('1k-nodes-10k-tasks', 10_000, PLAIN, 'Scheduler1kNodes10kTasks'),
  likeSwarmkit('1k-nodes-100k-tasks', 100_000, PLAIN, PLAIN_100K),
  likeSwarmkit('1k-nodes-100k-constrained', 100_000, CONSTRAINED, 'SchedulerConstraints1kNodes100kTasks'),
  ...Object.entries(WAYS).map(([name, way]) => ({
    name: `1k-services-${name}`,
    nodes: NODES,
    services: 1_000,
    replicas: 100,
    specs: MIXED,
    ...way,
    benchmark: PLAIN_100K,
  })),
];

function preferring(...preferences: string[]): TaskSpec[] {
  return MIXED.map((spec) => ({ ...spec, placement: { ...spec.placement, preferences } }));
}

/** The tasks of swarmkit's benchmark belong to no service. */
function likeSwarmkit(
  name: string,
  services: number,
  specs: readonly TaskSpec[],
  benchmark: string,
): MeasuredShape {
  return { name, nodes: NODES, services, replicas: 1, specs, benchmark };
}

function specOf(spec: Omit<TaskSpec, 'container'>): TaskSpec {
  return { container: { image: 'nginx:latest' }, ...spec };
}
