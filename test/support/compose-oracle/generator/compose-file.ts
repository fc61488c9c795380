// biome-ignore-all lint/suspicious/noTemplateCurlyInString: Compose files have placeholders of their own
/* Writes the model of a project as its user would. The shell sets WITNESS, HOST, PWD and V_PASSED. */
import { stringify } from 'yaml';
import { IMAGE_VOLUME } from './mounts.ts';
import {
  type History,
  type Mount,
  type Project,
  projectNameOf,
  publishedPortOf,
  type Service,
} from './project.ts';

/** Returns all files of a version by their paths, with the Compose file. */
export function filesOf(history: History, project: Project): Record<string, string> {
  const { services } = project;
  const volumes = services.flatMap(({ mounts }) => mounts.filter(({ kind }) => kind === 'named'));
  const file = {
    services: Object.fromEntries(services.map((each) => [each.name, serviceOf(history, project, each)])),
    volumes: maybeObject(volumes.map(({ source }) => [source, {}])),
    networks: services.some(({ networks }) => networks.includes('back')) ? { back: {} } : undefined,
  };
  return {
    ...project.files,
    'compose.yaml': stringify(file, { version: '1.1', aliasDuplicateObjects: false }),
  };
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
  const { name, image, tag, restart, user, replicas, needs, mounts, checkedAt, port } = service;
  const check = { interval: '30s', start_period: '60s', start_interval: '1s' };
  return {
    image: `${image}:${tag}`,
    command: ['program', service.isOneShot ? 'once' : 'serve'],
    labels: { 'test.project': projectNameOf(history), 'test.service': name },
    stop_grace_period: '5s',
    restart,
    user,
    deploy: everHasReplicas(history, name) ? { replicas } : undefined,
    depends_on: maybeObject(Object.entries(needs).map(([other, condition]) => [other, { condition }])),
    healthcheck: checkedAt && { test: `wget -q -O /dev/null http://${checkedAt}:${port}/`, ...check },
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
