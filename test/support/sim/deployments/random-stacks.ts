import type { StackRequest } from '#manager/deployments/control/request.ts';
import { type Random, randomInt } from '#proto/base/random.ts';
import type { SecretOrConfigId } from '#proto/types/ids.ts';
import type { ContainerSpec, LabelMap, ServiceSpec } from '#proto/types/specs.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { pick, randomUpdate } from '../cluster/random-specs.ts';

export const STACK = 'shop';
export const SECRET = 'shop_key';
const NETWORK = 'shop_default';
const OF_STACK = { [STACK_LABEL]: STACK };
/** A version that crashes does so well within the time of observation. */
const OBSERVE_MS = 3_000;
const CRASH_MS_MAX = 1_500;

/** The services that the stack can have, with those that they depend on. */
const DEPENDENCIES: Readonly<Record<string, readonly string[]>> = {
  db: [],
  migrate: ['db:healthy'],
  api: ['migrate:completed', 'db:started'],
  web: ['api:healthy'],
  agent: [],
};

/** Generates the versions of a stack. Each has the services of the last good one, with a few changes. */
export class RandomStacks {
  readonly #random: Random;
  readonly #hasVolume: boolean;
  #good = new Map<string, ServiceSpec>();
  #secret = 0;
  #version = 0;

  constructor(random: Random, hasVolume: boolean) {
    this.#random = random;
    this.#hasVolume = hasVolume;
  }

  next(replaces: boolean): StackRequest {
    const random = this.#random;
    const version = ++this.#version;
    const services = new Map(this.#good);
    for (const name of Object.keys(DEPENDENCIES)) {
      const dice = random.next();
      if (dice < 0.12) services.delete(name);
      else if (dice < 0.6 || version === 1) services.set(name, this.#service(name));
    }
    if (services.size === 0) services.set('web', this.#service('web'));
    if (random.next() < 0.3) this.#secret = randomInt(random, 3);
    this.#good = new Map(services);
    const [name, broken] = pick(random, [...services]);
    if (random.next() < 0.4) services.set(name, withFault(broken, version, random));
    const ports = random.next() < 0.25 ? { api: 8_080, web: 8_081 } : { api: 8_081, web: 8_080 };
    return {
      ...{
        stack: STACK,
        requestId: `${version}`,
        configs: [],
        externalVolumes: [],
        unbuilt: [],
        undecoded: [],
      },
      services: [...services].map(([each, spec]) => completed(each, spec, services, ports)),
      networks: [{ name: NETWORK, driver: 'overlay', labels: OF_STACK }],
      secrets: [{ name: SECRET, labels: OF_STACK, data: Buffer.from(`key ${this.#secret}`) }],
      settings: { keepsOthers: false, replaces, observeMs: OBSERVE_MS },
      problems: [],
      warnings: [],
    };
  }

  #service(name: string): ServiceSpec {
    const random = this.#random;
    const labels = Object.fromEntries(
      ['prepare', 'start', 'stop'].map((step) => [
        `shoal.mock.${step}-ms`,
        `${randomInt(random, 2) * randomInt(random, 1_500)}`,
      ]),
    );
    const container: ContainerSpec = { image: `${name}:${this.#version}`, labels };
    const task = {
      container,
      networks: [{ target: NETWORK }],
      restart: { delayNs: (1 + randomInt(random, 2_000)) * 1e6 },
    };
    if (name === 'migrate')
      return job({
        ...task,
        container: withLabels(container, { 'shoal.mock.run-ms': `${randomInt(random, 2_000)}` }),
      });
    const { maxFailureRatio: _, ...update } = randomUpdate(random);
    const canary = random.next() < 0.2 && {
      labels: { 'shoal.update.canary': '1', 'shoal.update.canary.hold': '2s' },
    };
    const replicas = name === 'db' ? 1 : randomInt(random, 4);
    const target = { name: 'key', uid: '0', gid: '0', mode: 0o444 };
    const secrets = name === 'api' && { secrets: [{ id: '' as SecretOrConfigId, name: SECRET, target }] };
    const volume = {
      type: 'volume',
      source: 'shop_data',
      target: '/data',
      volume: { labels: OF_STACK },
    } as const;
    return {
      name: `${STACK}_${name}`,
      mode: name === 'agent' ? { kind: 'global' } : { kind: 'replicated', replicas },
      task: {
        ...task,
        container: {
          ...container,
          ...secrets,
          ...(name === 'db' && this.#hasVolume && { mounts: [volume] }),
        },
      },
      update,
      rollback: { monitorNs: 500e6 },
      ...canary,
    };
  }
}

function job(task: ServiceSpec['task']): ServiceSpec {
  const mode = { kind: 'replicated-job', maxConcurrent: 1, totalCompletions: 1 } as const;
  return {
    name: `${STACK}_migrate`,
    mode,
    task: { ...task, restart: { ...task.restart, condition: 'on-failure' } },
  };
}

function withLabels(container: ContainerSpec, labels: LabelMap): ContainerSpec {
  return { ...container, labels: { ...container.labels, ...labels } };
}

/** Returns a version whose tasks cannot be prepared, do not start, or crash after they have become ready. */
function withFault(spec: ServiceSpec, version: number, random: Random): ServiceSpec {
  const [tag, labels] = pick<readonly [string, LabelMap]>(random, [
    ['bad', { 'shoal.mock.prepare-error': 'there is no such image' }],
    ['bad', { 'shoal.mock.start-error': 'does not start' }],
    ['crash', { 'shoal.mock.run-ms': `${randomInt(random, CRASH_MS_MAX)}`, 'shoal.mock.exit': '1' }],
  ]);
  const container = { ...withLabels(spec.task.container, labels), image: `${spec.name}:${tag}-${version}` };
  return { ...spec, task: { ...spec.task, container } };
}

/** Adds the stack's label, the dependencies that the stack has, and the port. */
function completed(
  name: string,
  spec: ServiceSpec,
  services: ReadonlyMap<string, ServiceSpec>,
  ports: Readonly<Record<string, number>>,
): ServiceSpec {
  const canRun = (other: ServiceSpec | undefined): boolean =>
    other !== undefined && (other.mode.kind !== 'replicated' || other.mode.replicas > 0);
  const present = (DEPENDENCIES[name] ?? []).filter((each) => canRun(services.get(each.replace(/:.*/, ''))));
  const publishedPort = ports[name];
  return {
    ...spec,
    labels: {
      ...spec.labels,
      ...OF_STACK,
      ...(present.length > 0 && { 'shoal.depends-on': present.join(',') }),
    },
    ...(publishedPort && {
      endpoint: { ports: [{ protocol: 'tcp', targetPort: 80, publishedPort, publishMode: 'ingress' }] },
    }),
  };
}
