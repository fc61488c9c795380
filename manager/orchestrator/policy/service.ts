import type {
  EndpointSpec,
  GenericResource,
  PinnedImage,
  Placement,
  Platform,
  PortConfig,
  ResourceLimits,
  ResourceRequirements,
  Resources,
  RestartPolicy,
  ServiceMode,
  ServiceSpec,
  TaskSpec,
  UpdateConfig,
} from '#proto/types/specs.ts';
import { CONTAINER } from './container.ts';
import { ATTACHMENT, NAMES_ON_SHARED_NETWORKS } from './networks.ts';
import { allowed, type Finding, list, needs, object, owned, quoted, rule } from './rules.ts';
import { SERVICE_LABELS } from './settings.ts';

/** These write only to the container's own files. */
const LOG_DRIVERS = ['json-file', 'local', 'none'];
const LOG_OPTIONS = [
  ...['max-size', 'max-file', 'compress', 'mode', 'max-buffer-size'],
  ...['cache-disabled', 'cache-max-size', 'cache-max-file', 'cache-compress'],
  ...['tag', 'labels', 'labels-regex', 'env', 'env-regex'],
  ...['syslog-facility', 'syslog-format', 'syslog-tls-skip-verify'],
];

function logOptionFindings([name, value]: readonly [string, string]): Finding[] {
  if (name === 'syslog-address') return [needs(`the address ${value}`, 'log-address', value)];
  return LOG_OPTIONS.includes(name) ? [] : [{ found: `the option ${name}` }];
}

const logDriver = object<NonNullable<TaskSpec['logDriver']>>({
  name: rule(`${quoted(LOG_DRIVERS)}; else \`log-driver\``, (name) =>
    LOG_DRIVERS.includes(name) ? [] : [needs(`the log driver ${name}`, 'log-driver', name)],
  ),
  options: rule('none that names a file; an address needs `log-address`', (options) =>
    Object.entries(options).flatMap(logOptionFindings),
  ),
});

const generic = object<GenericResource>({
  kind: rule('needs `resource`', (kind) => [needs(`the generic resource ${kind}`, 'resource', kind)]),
  named: allowed,
  count: allowed,
});

const resources = object<ResourceRequirements>({
  limits: object<ResourceLimits>({ nanoCpus: allowed, memoryBytes: allowed, pids: allowed }),
  reservations: object<Resources>({ nanoCpus: allowed, memoryBytes: allowed, generic: list(generic) }),
  swapBytes: allowed,
  memorySwappiness: allowed,
});

const platforms = list(object<Platform>({ architecture: allowed, os: allowed }));

const task = object<TaskSpec>({
  container: CONTAINER,
  resources,
  restart: object<RestartPolicy>({
    condition: allowed,
    delayNs: allowed,
    maxAttempts: allowed,
    windowNs: allowed,
  }),
  // Constraints only narrow the choice of nodes. See also placement.ts.
  placement: object<Placement>({
    constraints: allowed,
    preferences: allowed,
    maxReplicas: allowed,
    platforms,
  }),
  networks: list(ATTACHMENT),
  logDriver,
  forceUpdate: allowed,
  runtime: rule('`container`', (name) =>
    name === '' || name === 'container' ? [] : [{ found: `the runtime ${name}` }],
  ),
  // The managers write it, from the image's name.
  pinned: object<PinnedImage>({ image: allowed, platforms }),
});

const update = object<UpdateConfig>({
  parallelism: allowed,
  delayNs: allowed,
  failureAction: allowed,
  monitorNs: allowed,
  maxFailureRatio: allowed,
  order: allowed,
});

const port = object<PortConfig>({
  name: allowed,
  protocol: allowed,
  targetPort: allowed,
  publishedPort: owned('ports'),
  publishMode: allowed,
});

export const SERVICE = object<ServiceSpec>(
  {
    name: allowed,
    labels: SERVICE_LABELS,
    task,
    mode: object<ServiceMode>({
      kind: allowed,
      replicas: allowed,
      maxConcurrent: allowed,
      totalCompletions: allowed,
    }),
    update,
    rollback: update,
    endpoint: object<EndpointSpec>({ mode: allowed, ports: list(port) }),
    networks: list(ATTACHMENT),
    networksForTasks: allowed,
  },
  NAMES_ON_SHARED_NETWORKS,
);
