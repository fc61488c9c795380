import { type Random, randomInt } from '#proto/base/random.ts';
import type {
  EndpointSpec,
  LabelMap,
  Placement,
  RestartPolicy,
  ServiceMode,
  ServiceSpec,
  TaskSpec,
  UpdateConfig,
} from '#proto/types/specs.ts';

/* Random specs of services for mock containers. Times are short, so that a history contains many changes. */

const MS_NS = 1_000_000;
const REPLICAS_MAX = 6;
/** The networks of all histories; the second one has few addresses. */
export const NETWORKS = [
  { name: 'n1', subnet: '10.1.0.0/24' },
  { name: 'n2', subnet: '10.2.0.0/27' },
] as const;

export function randomService(name: string, random: Random): ServiceSpec {
  const maybe = <T extends object>(chance: number, make: () => T): T | object =>
    random.next() < chance ? make() : {};
  return {
    name,
    mode: randomMode(random),
    task: randomTask(random),
    ...maybe(0.4, () => ({ labels: randomLabels(random) })),
    ...maybe(0.7, () => ({ update: randomUpdate(random) })),
    ...maybe(0.3, () => ({ rollback: randomUpdate(random) })),
    ...maybe(0.4, () => ({ endpoint: randomEndpoint(random) })),
  };
}

/** Gives half of the images an HTTP route, each with its own port, so that updates add, change and remove routes. */
export function withRoute(spec: ServiceSpec): ServiceSpec {
  const [, tag] = /:([12])$/.exec(spec.task.container.image) ?? [];
  if (tag === undefined) return spec;
  const route = { 'shoal.http.host': `${spec.name}.test`, 'shoal.http.port': `800${tag}` };
  return { ...spec, labels: { ...spec.labels, ...route } };
}

/** Labels that change how tasks are placed, updated and started. */
function randomLabels(random: Random): LabelMap {
  const other = pick(random, ['a', 'b', 'c', 'd']);
  return pick<LabelMap>(random, [
    { 'shoal.update.canary': '1', 'shoal.update.canary.hold': '2s' },
    { 'shoal.update.canary': '50%', 'shoal.update.canary.hold': '1s', 'shoal.update.deadline': '10s' },
    { 'shoal.update.deadline': '3s' },
    { 'shoal.placement.strategy': 'binpack' },
    { 'shoal.placement.rebalance': 'auto' },
    { 'shoal.placement.apart-from': other },
    { 'shoal.placement.with': other },
    { 'shoal.depends-on': other },
  ]);
}

export function randomReplicas(random: Random): ServiceMode {
  return { kind: 'replicated', replicas: randomInt(random, REPLICAS_MAX + 1) };
}

function randomMode(random: Random): ServiceMode {
  return random.next() < 0.2 ? { kind: 'global' } : randomReplicas(random);
}

function randomTask(random: Random): TaskSpec {
  const networks = NETWORKS.filter(() => random.next() < 0.3).map(({ name: target }) => ({ target }));
  return {
    container: { image: `web:${randomInt(random, 4)}`, labels: randomBehaviour(random) },
    networks,
    restart: randomRestart(random),
    ...randomPlacement(random),
    ...(random.next() < 0.2 && { resources: { reservations: { nanoCpus: randomInt(random, 3) * 5e8 } } }),
  };
}

const CONSTRAINTS = [
  'node.role==worker',
  'node.hostname!=w1',
  'node.hostname==w2',
  'node.hostname==nobody',
  'node.labels.zone==east',
  'node.labels.zone!=west',
];

/** Most tasks may run anywhere. */
export function randomPlacement(random: Random): Pick<TaskSpec, 'placement'> {
  const placement: Placement = {
    ...(random.next() < 0.2 && { constraints: [pick(random, CONSTRAINTS)] }),
    ...(random.next() < 0.1 && { maxReplicas: 1 + randomInt(random, 2) }),
    ...(random.next() < 0.1 && { preferences: ['node.labels.zone'] }),
  };
  return Object.keys(placement).length > 0 ? { placement } : {};
}

/** Labels of the mock executor: most tasks run for ever, some fail. */
function randomBehaviour(random: Random): LabelMap {
  const labels: Record<string, string> = {};
  const maybe = (chance: number, name: string, value: number | string): void => {
    if (random.next() < chance) labels[`shoal.mock.${name}`] = String(value);
  };
  maybe(0.3, 'prepare-ms', randomInt(random, 2_000));
  maybe(0.3, 'start-ms', randomInt(random, 2_000));
  maybe(0.3, 'stop-ms', randomInt(random, 2_000));
  maybe(0.1, 'run-ms', randomInt(random, 5_000));
  maybe(0.5, 'exit', randomInt(random, 2));
  maybe(0.05, 'start-error', 'does not start');
  maybe(0.05, 'prepare-error', 'there is no such image');
  return labels;
}

function randomRestart(random: Random): RestartPolicy {
  return {
    condition: pick(random, ['any', 'any', 'on-failure', 'none'] as const),
    delayNs: randomInt(random, 3_000) * MS_NS,
    ...(random.next() < 0.3 && { maxAttempts: 1 + randomInt(random, 3) }),
    ...(random.next() < 0.2 && { windowNs: randomInt(random, 5_000) * MS_NS }),
  };
}

export function randomUpdate(random: Random): UpdateConfig {
  return {
    parallelism: randomInt(random, 4),
    delayNs: randomInt(random, 500) * MS_NS,
    monitorNs: (100 + randomInt(random, 2_000)) * MS_NS,
    failureAction: pick(random, ['pause', 'continue', 'rollback'] as const),
    order: pick(random, ['stop-first', 'start-first'] as const),
    ...(random.next() < 0.2 && { maxFailureRatio: random.next() }),
  };
}

function randomEndpoint(random: Random): EndpointSpec {
  if (random.next() < 0.2) return { mode: 'dnsrr' };
  if (random.next() < 0.2)
    return { ports: [{ protocol: 'tcp', targetPort: 80, publishedPort: 9_000, publishMode: 'host' }] };
  const publishedPort = random.next() < 0.5 ? 0 : 8_080 + randomInt(random, 4);
  return { ports: [{ protocol: 'tcp', targetPort: 80, publishedPort, publishMode: 'ingress' }] };
}

export function pick<T>(random: Random, from: readonly T[]): T {
  return from[randomInt(random, from.length)] as T;
}
