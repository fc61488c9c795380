// biome-ignore-all lint/suspicious/noTemplateCurlyInString: Compose files have placeholders of their own
/* Writes the model of a project as its user would. The shell sets WITNESS, HOST, PWD and V_PASSED. */
import { stringify } from 'yaml';
import { IMAGE_VOLUME } from './mounts.ts';
import {
  firstStepOf,
  type History,
  type Mount,
  type Project,
  projectNameOf,
  publishedPortOf,
  type Service,
  type Step,
  slowServicesOf,
  startsAfter,
} from './project.ts';

/** Returns all files of a version by their paths, with the Compose file. The service `broken` gets a wrong command. */
export function filesOf(history: History, step: Step, broken?: string): Record<string, string> {
  const { services } = step;
  const volumes = services.flatMap(mountsOf).filter(({ kind }) => kind === 'named');
  const keysOf = (service: Service): object => ({
    ...serviceOf(history, step, service),
    ...(service.name === broken && { command: brokenCommandOf(history, step, broken) }),
  });
  const file = {
    services: Object.fromEntries(services.map((each) => [each.name, keysOf(each)])),
    volumes: maybeObject(volumes.map(({ source }) => [source, {}])),
    networks: services.some(({ networks }) => networks.includes('back')) ? { back: {} } : undefined,
  };
  return {
    ...step.files,
    'compose.yaml': stringify(file, { version: '1.1', aliasDuplicateObjects: false }),
  };
}

/** The program fails in the middle of all slow starts that do not wait for it. */
function brokenCommandOf(history: History, step: Step, broken: string): string[] {
  const slow = slowServicesOf(history, step).filter((service) => !startsAfter(step, service, broken));
  return ['program', 'broken', ...slow.map(({ name }) => name)];
}

function mountsOf({ mounts, database }: Service): readonly Mount[] {
  return database === undefined ? mounts : [...mounts, database];
}

/** Returns the paths at which a service's program looks for files. */
export function targetsOf({ mounts, image }: Service): string[] {
  return [...mounts.map(({ target }) => target), ...(image === 'volume' ? [IMAGE_VOLUME] : [])];
}

/** Names of containers are unique on a machine, so they begin with the project's. */
export function containerNameOf(history: History, { containerName }: Service): string | undefined {
  return containerName && `${projectNameOf(history)}-${containerName}`;
}

function serviceOf(history: History, project: Project, service: Service): object {
  const { name, image, tag, restart, user, replicas, needs } = service;
  const mounts = mountsOf(service);
  return {
    image: `${image}:${tag}`,
    command: ['program', service.isOneShot ? 'once' : 'serve'],
    labels: { 'test.project': projectNameOf(history), 'test.service': name },
    stop_grace_period: '5s',
    restart,
    user,
    deploy: everHasReplicas(history, name) ? { replicas } : undefined,
    depends_on: maybeObject(Object.entries(needs).map(([other, condition]) => [other, { condition }])),
    healthcheck: healthCheckOf(history, service),
    env_file: service.hasEnvFile ? 'service.env' : undefined,
    environment: { ...settingsOf(project, service), ...service.variables },
    volumes: maybeList(mounts.filter(({ kind }) => kind !== 'tmpfs').map(volumeOf)),
    tmpfs: maybeList(mounts.filter(({ kind }) => kind === 'tmpfs').map(({ target }) => target)),
    ...networkKeysOf(history, project, service),
    ...(service.hasHooks && {
      post_start: [{ command: ['sh', '-c', 'echo "$$V_VERSION" >>/tmp/post_start'] }],
      pre_stop: [{ command: ['sh', '-c', 'echo ran >>/tmp/pre_stop'] }],
    }),
  };
}

function healthCheckOf(history: History, service: Service): object | undefined {
  const { checkedAt, port, slowStart = 'unchecked' } = service;
  const patient = { interval: '30s', start_period: '60s', start_interval: '1s' };
  if (checkedAt !== undefined)
    return { test: `wget -q -O /dev/null http://${checkedAt}:${port}/`, ...patient };
  if (slowStart === 'unchecked') return undefined;
  // The import outlasts the time in which a deployment forgives the crashes of a neighbour.
  const test = `CHECKS_HELD=${firstStepOf(history, service)?.broken ? 10 : 3} program check`;
  return slowStart === 'patient'
    ? { test, ...patient, start_interval: '2s' }
    : { test, interval: '2s', retries: 1 };
}

/** Compose replaces all containers of a service that gains or loses `deploy`, but none if only the number changes. */
function everHasReplicas({ steps }: History, name: string): boolean {
  return steps.some(({ services }) => services.some((each) => each.name === name && each.replicas > 1));
}

/** Returns the variables that image/program reads. */
function settingsOf({ services }: Project, service: Service): object {
  const needed = (condition: string): Service[] =>
    services.filter(({ name }) => service.needs[name] === condition);
  const words = (list: readonly string[]): string | undefined => maybeList(list)?.join(' ');
  return {
    WITNESS: '${WITNESS}',
    SERVICE: service.name,
    PORT: service.port,
    TARGETS: words(targetsOf(service)),
    DATABASE: service.database?.target,
    IS_SLOW: service.slowStart && 1,
    FAILS_FIRST: service.failsFirst ? 1 : undefined,
    STARTS_SLOWLY: service.checkedAt === undefined ? undefined : 1,
    NEEDS_ANSWER: words(needed('service_healthy').map(({ name, port }) => `${name}:${port}`)),
    NEEDS_END: words(needed('service_completed_successfully').map(({ name }) => name)),
  };
}

function volumeOf({ kind, source, target, isReadOnly, prefix }: Mount): string {
  if (kind === 'anonymous') return target;
  const start = kind === 'project' ? prefix : kind === 'host' ? '${HOST}/' : '';
  return `${start}${source}:${target}${isReadOnly ? ':ro' : ''}`;
}

function networkKeysOf(history: History, { services }: Project, service: Service): object {
  const { name, networkOf, networks, alias } = service;
  if (networkOf !== undefined) return { network_mode: `service:${networkOf}` };
  const published = services.filter((each) => (each.networkOf ?? each.name) === name && each.publishedOn);
  const portOf = (each: Service): string =>
    `${each.publishedOn === 'loopback' ? '127.0.0.1:' : ''}${publishedPortOf(history, each)}:${each.port}`;
  const isDefault = alias === undefined && networks.join() === 'default';
  return {
    container_name: containerNameOf(history, service),
    networks: isDefault
      ? undefined
      : maybeObject(networks.map((each) => [each, { aliases: alias && [alias] }])),
    ports: maybeList(published.map(portOf)),
  };
}

function maybeList<T>(items: readonly T[]): readonly T[] | undefined {
  return items.length > 0 ? items : undefined;
}

function maybeObject(entries: readonly (readonly [string, unknown])[]): object | undefined {
  return entries.length > 0 ? Object.fromEntries(entries) : undefined;
}
