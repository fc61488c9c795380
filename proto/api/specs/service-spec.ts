import { invalid } from '../../base/errors.ts';
import { UPDATE_DEFAULTS } from '../../types/defaults.ts';
import type {
  EndpointMode,
  EndpointSpec,
  FailureAction,
  PortConfig,
  ServiceMode,
  ServiceSpec,
  UpdateConfig,
  UpdateOrder,
} from '../../types/specs.ts';
import {
  absentEncodedAs,
  countField,
  type Field,
  flagObject,
  fractionField,
  givenCountField,
  integerField,
  listField,
  objectField,
  type RequiredField,
  textField,
  textMapField,
  withDefault,
  word,
} from './fields.ts';
import { networkAttachments, taskSpec } from './task-spec.ts';

const replicas = objectField<{ readonly replicas: number }>({
  replicas: ['Replicas', withDefault(givenCountField, 1)],
});
const job = objectField<{ readonly maxConcurrent: number; readonly totalCompletions?: number }>({
  maxConcurrent: ['MaxConcurrent', withDefault(givenCountField, 1)],
  totalCompletions: ['TotalCompletions', givenCountField],
});
const modes = objectField<{
  readonly replicated?: { readonly replicas: number };
  readonly global?: boolean;
  readonly replicatedJob?: { readonly maxConcurrent: number; readonly totalCompletions?: number };
  readonly globalJob?: boolean;
}>({
  replicated: ['Replicated', replicas],
  global: ['Global', flagObject],
  replicatedJob: ['ReplicatedJob', job],
  globalJob: ['GlobalJob', flagObject],
});

const mode: RequiredField<ServiceMode> = {
  decode(json, path) {
    const given = modes.decode(json, path) ?? {};
    if (Object.keys(given).length > 1) throw invalid('must specify only one service mode');
    if (given.global !== undefined) return { kind: 'global' };
    if (given.globalJob !== undefined) return { kind: 'global-job' };
    if (given.replicatedJob !== undefined) return replicatedJob(given.replicatedJob);
    return { kind: 'replicated', replicas: given.replicated?.replicas ?? 1 };
  },
  encode: (value) => value && modes.encode(modesOf(value)),
};

function replicatedJob({
  maxConcurrent,
  totalCompletions = maxConcurrent,
}: {
  readonly maxConcurrent: number;
  readonly totalCompletions?: number;
}): ServiceMode {
  return { kind: 'replicated-job', maxConcurrent, totalCompletions };
}

function modesOf(value: ServiceMode): Parameters<typeof modes.encode>[0] {
  switch (value.kind) {
    case 'replicated':
      return { replicated: { replicas: value.replicas } };
    case 'global':
      return { global: true };
    case 'replicated-job': {
      const { maxConcurrent, totalCompletions } = value;
      return { replicatedJob: { maxConcurrent, totalCompletions } };
    }
    case 'global-job':
      return { globalJob: true };
  }
}

/** If present, an update config has all fields that Docker returns. Parallelism 0 updates all tasks at once. */
const updateConfig = objectField<UpdateConfig>({
  parallelism: ['Parallelism', withDefault(givenCountField, 0)],
  delayNs: ['Delay', integerField],
  failureAction: [
    'FailureAction',
    withDefault(
      word<FailureAction>(
        ['pause', 'continue', 'rollback'],
        (given) => `unrecognized update failure action ${given}`,
      ),
      UPDATE_DEFAULTS.failureAction,
    ),
  ],
  monitorNs: ['Monitor', integerField],
  maxFailureRatio: ['MaxFailureRatio', withDefault(fractionField, 0)],
  order: [
    'Order',
    withDefault(
      word<UpdateOrder>(['stop-first', 'start-first'], (given) => `unrecognized update order ${given}`),
      UPDATE_DEFAULTS.order,
    ),
  ],
});

export const portConfig = objectField<PortConfig>({
  name: ['Name', textField],
  protocol: [
    'Protocol',
    withDefault(
      word(['tcp', 'udp', 'sctp'], (given) => `invalid protocol: "${given}"`),
      'tcp',
    ),
  ],
  targetPort: ['TargetPort', withDefault(countField, 0)],
  publishedPort: ['PublishedPort', countField],
  publishMode: [
    'PublishMode',
    withDefault(
      word(['ingress', 'host'], (given) => `invalid publish mode: "${given}"`),
      'ingress',
    ),
  ],
});

export const endpointSpec = objectField<EndpointSpec>({
  mode: [
    'Mode',
    withDefault(
      word<EndpointMode>(['vip', 'dnsrr'], (given) => `invalid resolution mode: "${given}"`),
      'vip',
    ),
  ],
  ports: ['Ports', listField(portConfig)],
});

const wireServiceSpec = objectField<Omit<ServiceSpec, 'networksForTasks'>>({
  name: ['Name', withDefault(textField, '')],
  labels: ['Labels', absentEncodedAs(textMapField, {})],
  task: ['TaskTemplate', taskSpec],
  mode: ['Mode', mode],
  update: ['UpdateConfig', updateConfig],
  rollback: ['RollbackConfig', updateConfig],
  networks: ['Networks', networkAttachments],
  endpoint: ['EndpointSpec', endpointSpec],
});

/** Converts a service spec. Networks can also be given outside of the task template. */
export const serviceSpec: Field<ServiceSpec> = {
  decode(json, path) {
    const wire = wireServiceSpec.decode(json, path);
    if (wire === undefined) return undefined;
    const { networks, ...spec } = wire;
    if (networks === undefined || spec.task.networks !== undefined) return wire;
    return { ...spec, task: { ...spec.task, networks }, networksForTasks: true };
  },
  encode(spec) {
    if (!spec?.networksForTasks) return wireServiceSpec.encode(spec);
    const { networks = [], ...task } = spec.task;
    return wireServiceSpec.encode({ ...spec, task, networks });
  },
};
