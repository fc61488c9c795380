import type { TaskSpec } from '#proto/types/specs.ts';
import type { Shape } from './cluster.ts';

/** A measured shape, with what it is compared with: a benchmark of swarmkit, or a number of placements per second. */
export interface MeasuredShape extends Shape {
  readonly name: string;
  readonly peer: SwarmkitBenchmark | { readonly perSecond: number };
}

/** A benchmark places all tasks once. */
export interface SwarmkitBenchmark {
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

/** Other ways to choose among the nodes. There are 3 zones and 501 racks. */
const WAYS: Readonly<Record<string, Partial<Shape>>> = {
  zones: { specs: preferring('node.labels.zone') },
  racks: { specs: preferring('node.labels.zone', 'node.labels.rack') },
  binpack: { labels: { 'shoal.placement.strategy': 'binpack' } },
  measured: { labels: { 'shoal.placement.load': 'measured' } },
};

export const SHAPES: readonly MeasuredShape[] = [
  likeSwarmkit('1k-nodes-1k-tasks', 1_000, 1_000, PLAIN, 'Scheduler1kNodes1kTasks'),
  likeSwarmkit('1k-nodes-10k-tasks', 1_000, 10_000, PLAIN, 'Scheduler1kNodes10kTasks'),
  likeSwarmkit('1k-nodes-100k-tasks', 1_000, 100_000, PLAIN, 'Scheduler1kNodes100kTasks'),
  likeSwarmkit('100k-nodes-1k-tasks', 100_000, 1_000, PLAIN, 'Scheduler100kNodes1kTasks'),
  likeSwarmkit('1k-nodes-1k-constrained', 1_000, 1_000, CONSTRAINED, 'SchedulerConstraints1kNodes1kTasks'),
  likeSwarmkit(
    '1k-nodes-100k-constrained',
    1_000,
    100_000,
    CONSTRAINED,
    'SchedulerConstraints1kNodes100kTasks',
  ),
  ...[100, 1_000, 10_000, 100_000, 1_000_000].map((services) => millionTasks('services', services, {})),
  ...Object.entries(WAYS).flatMap(([name, way]) =>
    [100, 10_000, 1_000_000].map((services) => millionTasks(name, services, way)),
  ),
];

function millionTasks(name: string, services: number, way: Partial<Shape>): MeasuredShape {
  const size = { nodes: 10_000, services, replicas: 1_000_000 / services };
  return { name: `${name}-${services}`, ...size, specs: MIXED, ...way, peer: { perSecond: 500_000 } };
}

function preferring(...preferences: string[]): TaskSpec[] {
  return MIXED.map((spec) => ({ ...spec, placement: { ...spec.placement, preferences } }));
}

/** The tasks of swarmkit's benchmark belong to no service. */
function likeSwarmkit(
  name: string,
  nodes: number,
  services: number,
  specs: readonly TaskSpec[],
  benchmark: string,
): MeasuredShape {
  return { name, nodes, services, replicas: 1, specs, peer: { benchmark } };
}

function specOf(spec: Omit<TaskSpec, 'container'>): TaskSpec {
  return { container: { image: 'nginx:latest' }, ...spec };
}
