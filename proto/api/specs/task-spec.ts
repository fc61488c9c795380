import { invalid, ShoalError } from '../../base/errors.ts';
import type {
  GenericResource,
  NetworkAttachmentConfig,
  Placement,
  Platform,
  ResourceLimits,
  ResourceRequirements,
  Resources,
  RestartCondition,
  RestartPolicy,
  TaskSpec,
} from '../../types/specs.ts';
import { containerSpec } from './container-spec.ts';
import {
  absentEncodedAs,
  countField,
  type Field,
  givenCountField,
  givenIntegerField,
  integerField,
  listField,
  mappedField,
  objectField,
  textField,
  textListField,
  textMapField,
  withDefault,
  word,
  wrappingCountField,
} from './fields.ts';

/** Converts a driver and its options. A driver without a name is absent. */
export const driverField = objectField<{
  readonly name: string;
  readonly options?: Readonly<Record<string, string>>;
}>({
  name: ['Name', withDefault(textField, '')],
  options: ['Options', textMapField],
});

interface WireResource {
  readonly named?: { readonly kind: string; readonly value: string };
  readonly discrete?: { readonly kind: string; readonly value: number };
}

const wireResource = objectField<WireResource>({
  named: [
    'NamedResourceSpec',
    objectField<NonNullable<WireResource['named']>>({
      kind: ['Kind', withDefault(textField, '')],
      value: ['Value', withDefault(textField, '')],
    }),
  ],
  discrete: [
    'DiscreteResourceSpec',
    objectField<NonNullable<WireResource['discrete']>>({
      kind: ['Kind', withDefault(textField, '')],
      value: ['Value', withDefault(givenIntegerField, 0)],
    }),
  ],
});

/** Converts user-defined resources of a node or a reservation. */
export const genericResources: Field<readonly GenericResource[]> = listField(
  mappedField<GenericResource, WireResource>(wireResource, {
    decode({ named, discrete }, path) {
      if (named !== undefined) return { kind: named.kind, named: named.value };
      if (discrete !== undefined) return { kind: discrete.kind, count: discrete.value };
      throw invalid(`${path}: a generic resource is named or discrete`);
    },
    encode: (resource) =>
      'named' in resource
        ? { named: { kind: resource.kind, value: resource.named } }
        : { discrete: { kind: resource.kind, value: resource.count } },
  }),
);

const resources = objectField<ResourceRequirements>({
  limits: [
    'Limits',
    objectField<ResourceLimits>({
      nanoCpus: ['NanoCPUs', integerField],
      memoryBytes: ['MemoryBytes', integerField],
      pids: ['Pids', integerField],
    }),
  ],
  reservations: [
    'Reservations',
    objectField<Resources>({
      nanoCpus: ['NanoCPUs', integerField],
      memoryBytes: ['MemoryBytes', integerField],
      generic: ['GenericResources', genericResources],
    }),
  ],
  swapBytes: ['SwapBytes', givenIntegerField],
  memorySwappiness: ['MemorySwappiness', givenIntegerField],
});

const restartPolicy = objectField<RestartPolicy>({
  condition: [
    'Condition',
    withDefault(
      word<RestartCondition>(
        ['none', 'on-failure', 'any'],
        (given) => `invalid RestartCondition: "${given}"`,
      ),
      'any',
    ),
  ],
  delayNs: ['Delay', givenIntegerField],
  maxAttempts: ['MaxAttempts', withDefault(givenCountField, 0)],
  windowNs: ['Window', givenIntegerField],
});

interface WirePreference {
  readonly spread?: { readonly descriptor: string };
}

const preference = mappedField<string, WirePreference>(
  objectField<WirePreference>({
    spread: [
      'Spread',
      objectField<NonNullable<WirePreference['spread']>>({
        descriptor: ['SpreadDescriptor', withDefault(textField, '')],
      }),
    ],
  }),
  {
    decode({ spread }, path) {
      if (spread === undefined) throw invalid(`${path}: a placement preference must be a Spread`);
      return spread.descriptor;
    },
    encode: (descriptor) => ({ spread: { descriptor } }),
  },
);

const placement = objectField<Placement>({
  constraints: ['Constraints', textListField],
  preferences: ['Preferences', listField(preference)],
  maxReplicas: ['MaxReplicas', countField],
  platforms: [
    'Platforms',
    listField(objectField<Platform>({ architecture: ['Architecture', textField], os: ['OS', textField] })),
  ],
});

export const networkAttachments = listField(
  objectField<NetworkAttachmentConfig>({
    target: ['Target', withDefault(textField, '')],
    aliases: ['Aliases', textListField],
    driverOpts: ['DriverOpts', textMapField],
  }),
);

const RUNTIME_DEFAULT = 'container';

const runtime: Field<string> = {
  decode(json, path) {
    const given = textField.decode(json, path) ?? RUNTIME_DEFAULT;
    if (given === RUNTIME_DEFAULT) return undefined;
    throw new ShoalError('NOT_IMPLEMENTED', `${path}: the runtime "${given}" is not supported`);
  },
  encode: (value) => value ?? RUNTIME_DEFAULT,
};

/** Converts TaskTemplate. */
export const taskSpec = withDefault(
  objectField<Omit<TaskSpec, 'pinned'>>(
    {
      container: ['ContainerSpec', withDefault(containerSpec, { image: '' })],
      resources: ['Resources', resources],
      restart: ['RestartPolicy', restartPolicy],
      placement: ['Placement', placement],
      networks: ['Networks', networkAttachments],
      logDriver: ['LogDriver', driverField],
      forceUpdate: ['ForceUpdate', absentEncodedAs(wrappingCountField, 0)],
      runtime: ['Runtime', runtime],
    },
    {
      refused: {
        PluginSpec: 'tasks that are plugins',
        NetworkAttachmentSpec: 'tasks that only attach to a network',
      },
    },
  ),
  { container: { image: '' } },
);
