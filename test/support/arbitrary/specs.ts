import type { Id } from '#proto/types/ids.ts';
import type { ServiceSettings } from '#proto/types/objects.ts';
import type * as specs from '#proto/types/specs.ts';
import fc from '#test/support/fast-check.ts';

/*
 * Random values of all specs, and the generators that they consist of: optional fields may be absent, lists and
 * strings empty, and map keys unusual.
 */

type Arbitraries<T> = { readonly [Key in keyof T]-?: fc.Arbitrary<Exclude<T[Key], undefined>> };
type OptionalKeys<T> = {
  [Key in keyof T]-?: Record<never, never> extends Pick<T, Key> ? Key : never;
}[keyof T];

/** An object whose optional keys are randomly absent. The type requires a generator for every key. */
export function object<T extends object>(
  required: Arbitraries<Omit<T, OptionalKeys<T>>>,
  optional: Arbitraries<Pick<T, OptionalKeys<T>>>,
): fc.Arbitrary<T> {
  const keys = Object.keys(required);
  return fc.record({ ...required, ...optional }, {
    requiredKeys: keys,
    noNullPrototype: true,
  } as object) as fc.Arbitrary<unknown> as fc.Arbitrary<T>;
}

export const text = fc.string({ unit: 'grapheme', maxLength: 12 });
export const texts = fc.array(text, { maxLength: 4 });
export const textMap = fc.dictionary(text, text, { maxKeys: 4, noNullPrototype: true });
export const flag = fc.boolean();
export const count = fc.maxSafeNat();
export const anyInteger = fc.maxSafeInteger();
export const uint32 = fc.nat({ max: 2 ** 32 - 1 });
export const shortList = <T>(each: fc.Arbitrary<T>): fc.Arbitrary<T[]> => fc.array(each, { maxLength: 3 });

/** An id of any kind. */
export function anyId<Kind extends string>(): fc.Arbitrary<Id<Kind>> {
  return fc
    .array(fc.constantFrom(...'0123456789abcdefghijklmnopqrstuvwxyz'), { minLength: 25, maxLength: 25 })
    .map((chars) => chars.join('') as Id<Kind>);
}

export const driver = object<{ readonly name: string; readonly options?: specs.LabelMap }>(
  { name: text },
  { options: textMap },
);

export const port = object<specs.PortConfig>(
  {
    protocol: fc.constantFrom('tcp', 'udp', 'sctp'),
    targetPort: uint32,
    publishMode: fc.constantFrom('ingress', 'host'),
  },
  { name: text, publishedPort: uint32 },
);

export const genericResource: fc.Arbitrary<specs.GenericResource> = fc.oneof(
  fc.record({ kind: text, named: text }, { noNullPrototype: true }),
  fc.record({ kind: text, count }, { noNullPrototype: true }),
);

export const registryAuth = object<specs.RegistryAuth>(
  {},
  { username: text, password: text, identitytoken: text, registrytoken: text, serveraddress: text },
);

const mount = object<specs.Mount>(
  { type: fc.constantFrom('bind', 'volume', 'tmpfs', 'image', 'cluster', 'npipe'), target: text },
  {
    source: text,
    readOnly: flag,
    consistency: text,
    bind: object(
      {},
      {
        propagation: text,
        nonRecursive: flag,
        createMountpoint: flag,
        readOnlyNonRecursive: flag,
        readOnlyForceRecursive: flag,
      },
    ),
    volume: object(
      {},
      {
        noCopy: flag,
        labels: textMap,
        subpath: text,
        driver: object({}, { name: text, options: textMap }),
      },
    ),
    tmpfs: object(
      {},
      {
        sizeBytes: anyInteger,
        mode: uint32,
        options: shortList(fc.array(text, { minLength: 1, maxLength: 2 })),
      },
    ),
    image: object({}, { subpath: text }),
    clusterOptions: flag,
  },
);

const privileges = object<specs.Privileges>(
  {},
  {
    noNewPrivileges: flag,
    seccomp: object({ mode: text }, { profile: text }),
    apparmor: object({ mode: text }, {}),
    selinuxContext: object({ disable: flag, user: text, role: text, type: text, level: text }, {}),
  },
);

const healthcheck = object<specs.Healthcheck>(
  {},
  {
    test: texts,
    intervalNs: anyInteger,
    timeoutNs: anyInteger,
    startPeriodNs: anyInteger,
    startIntervalNs: anyInteger,
    retries: count,
  },
);

export const bytes = fc.uint8Array({ maxLength: 20 });

const secretOrConfigReferences = shortList(
  object<specs.SecretOrConfigReference>(
    { id: anyId<'secret or config'>(), name: text },
    {
      target: object({ name: text, uid: text, gid: text, mode: uint32 }, {}),
      origin: object<specs.FileOrigin>({ uid: uint32, gid: uint32, mode: uint32 }, { writable: flag }),
      environment: object({ name: text }, {}),
      runtime: flag,
    },
  ),
);

export const anyContainerSpec = object<specs.ContainerSpec>(
  { image: text },
  {
    labels: textMap,
    command: texts,
    args: texts,
    hostname: text,
    env: texts,
    dir: text,
    user: text,
    groups: texts,
    privileges,
    init: flag,
    stopSignal: text,
    tty: flag,
    openStdin: flag,
    readOnly: flag,
    mounts: shortList(mount),
    stopGracePeriodNs: anyInteger,
    healthcheck,
    hosts: texts,
    dns: object({}, { nameservers: texts, search: texts, options: texts }),
    isolation: text,
    sysctls: textMap,
    capabilityAdd: texts,
    capabilityDrop: texts,
    ulimits: shortList(object<specs.Ulimit>({ name: text, hard: anyInteger, soft: anyInteger }, {})),
    oomScoreAdj: anyInteger,
    privileged: flag,
    devices: shortList(
      object<specs.DeviceMapping>({ pathOnHost: text }, { pathInContainer: text, cgroupPermissions: text }),
    ),
    deviceCgroupRules: texts,
    shmSize: anyInteger,
    pidMode: text,
    ipcMode: text,
    securityOpt: texts,
    cgroupnsMode: text,
    umask: fc.nat(0o777),
    secrets: secretOrConfigReferences,
    configs: secretOrConfigReferences,
    registryAuth,
  },
);

const platforms = shortList(object<specs.Platform>({}, { architecture: text, os: text }));
const networks = shortList(
  object<specs.NetworkAttachmentConfig>({ target: text }, { aliases: texts, driverOpts: textMap }),
);

export const anyTaskSpec = object<specs.TaskSpec>(
  { container: anyContainerSpec },
  {
    resources: object<specs.ResourceRequirements>(
      {},
      {
        limits: object({}, { nanoCpus: anyInteger, memoryBytes: anyInteger, pids: anyInteger }),
        reservations: object(
          {},
          { nanoCpus: anyInteger, memoryBytes: anyInteger, generic: shortList(genericResource) },
        ),
        swapBytes: anyInteger,
        memorySwappiness: anyInteger,
      },
    ),
    restart: object<specs.RestartPolicy>(
      {},
      {
        condition: fc.constantFrom('none', 'on-failure', 'any'),
        delayNs: anyInteger,
        maxAttempts: count,
        windowNs: anyInteger,
      },
    ),
    placement: object<specs.Placement>(
      {},
      {
        constraints: texts,
        preferences: texts,
        maxReplicas: count,
        platforms,
      },
    ),
    networks,
    logDriver: driver,
    forceUpdate: count,
    runtime: text,
    pinned: object<specs.PinnedImage>({ image: text }, { platforms }),
  },
);

const mode: fc.Arbitrary<specs.ServiceMode> = fc.oneof(
  fc.record({ kind: fc.constant('replicated' as const), replicas: count }, { noNullPrototype: true }),
  fc.record({ kind: fc.constant('global' as const) }, { noNullPrototype: true }),
  fc.record(
    { kind: fc.constant('replicated-job' as const), maxConcurrent: count, totalCompletions: count },
    { noNullPrototype: true },
  ),
  fc.record({ kind: fc.constant('global-job' as const) }, { noNullPrototype: true }),
);

const updateConfig = object<specs.UpdateConfig>(
  {},
  {
    parallelism: count,
    delayNs: anyInteger,
    failureAction: fc.constantFrom('pause', 'continue', 'rollback'),
    monitorNs: anyInteger,
    maxFailureRatio: fc.double({ min: 0, max: 1, noNaN: true }),
    order: fc.constantFrom('stop-first', 'start-first'),
  },
);

const settings = {
  update: updateConfig,
  rollback: updateConfig,
  endpoint: object({}, { mode: fc.constantFrom('vip', 'dnsrr'), ports: shortList(port) }),
  networks,
  networksForTasks: flag,
};

export const anyServiceSettings = object<ServiceSettings>({ mode }, settings);

export const anyServiceSpec = object<specs.ServiceSpec>(
  { name: text, task: anyTaskSpec, mode },
  { labels: textMap, ...settings },
);
