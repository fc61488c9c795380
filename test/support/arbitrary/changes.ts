import type { Change, Expectation, TableName } from '#manager/store/changes.ts';
import {
  type AttachmentId,
  type ClusterId,
  deriveTaskId,
  type Id,
  type NetworkId,
  type NodeId,
  type SecretOrConfigId,
  type ServiceId,
} from '#proto/types/ids.ts';
import type { JobSchedule } from '#proto/types/objects.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import fc from '#test/support/fast-check.ts';
import { anyAlert, anyAlertReceiver, anyAlertSilence } from './alerts.ts';
import { anyCertificate, anyIssuer } from './certificates.ts';
import { anyDeployment, anyDeploymentStatus, anyStack } from './deployments.ts';
import { anyAccessPort, anyCredential, anyOwner, anyProject, anyUser } from './logins.ts';
import {
  anyAttachment,
  anyCluster,
  anyDesiredState,
  anyEndpoint,
  anyIpamConfigs,
  anyJobSchedule,
  anyManagerStatus,
  anyNetwork,
  anyNetworkAttachments,
  anyNode,
  anyNodeDescription,
  anyNodeSpec,
  anyNodeStatus,
  anySecretOrConfig,
  anyTaskStatus,
  anyUpdateStatus,
} from './objects.ts';
import { anySpentToken, anySsoProvider, anyTrustRule } from './oidc.ts';
import { anyRestoreTest } from './restore-test.ts';
import { anyServiceSpec, flag, text } from './specs.ts';
import { anyVolume } from './volumes.ts';

/*
 * Random changes and transactions over a few ids and names, so that they affect each other: most find their object,
 * some names are taken, and some expectations fail.
 */

const SERVICES = ['svc-a', 'svc-b'];
/** Mostly epoch 0, so that generated changes find existing task ids. */
const EPOCHS = [0, 0, 0, 1];
const TASKS_EACH = 3;

/** One of the ids `kind`-1 to `kind`-3. */
function fewIds<Kind extends string>(kind: Kind): fc.Arbitrary<Id<Kind>> {
  return fc.constantFrom(1, 2, 3).map((number) => `${kind}-${number}` as Id<Kind>);
}

const serviceId = fc.constantFrom(...SERVICES).map((id) => id as Id<'service'>);
const nodeId = fewIds('node');
const networkId = fewIds('network');
const fileId = fewIds('secret or config');
const attachmentId = fewIds('attachment');
const deploymentId = fewIds('deployment');
const taskId = fc
  .tuple(serviceId, fc.constantFrom(...EPOCHS), fc.nat({ max: TASKS_EACH - 1 }))
  .map(([service, epoch, serial]) => deriveTaskId(service, epoch, serial));
const name = fc.constantFrom('web', 'db', 'cache');
const image = fc.constantFrom('nginx:1', 'nginx:2');
/** Mostly small values, so that they repeat and conflict; sometimes one with every field. */
const spec: fc.Arbitrary<ServiceSpec> = fc.oneof(
  {
    arbitrary: fc.tuple(name, image).map(([as, of]) => ({
      name: as,
      task: { container: { image: of } },
      mode: { kind: 'global' as const },
    })),
    weight: 4,
  },
  { arbitrary: fc.tuple(anyServiceSpec, name).map(([any, as]) => ({ ...any, name: as })), weight: 1 },
);
const count = fc.nat({ max: 1000 });

/** Optional fields, randomly absent. */
function maybe<T extends object>(
  fields: { [Key in keyof T]: fc.Arbitrary<T[Key]> },
): fc.Arbitrary<Partial<T>> {
  return fc.record(fields, { requiredKeys: [], noNullPrototype: true }) as fc.Arbitrary<Partial<T>>;
}

/** Runs start with this change, so that the revision of the last one exists. */
function withNewRuns(schedule: JobSchedule): JobSchedule {
  return { ...schedule, runs: schedule.runs.map((run) => ({ ...run, specVersion: 0 })) };
}

function unstored<T extends { version: number; createdAtMs: number; updatedAtMs: number }>(
  row: T,
): Omit<T, 'version' | 'createdAtMs' | 'updatedAtMs'> {
  const { version: _, createdAtMs: __, updatedAtMs: ___, ...rest } = row;
  return rest;
}

const puts: fc.Arbitrary<Change>[] = [
  fc.tuple(anyCluster, fc.constantFrom(...EPOCHS)).map(([cluster, epoch]) => ({
    kind: 'putCluster',
    cluster: { ...unstored(cluster), id: 'cluster' as ClusterId, epoch },
  })),
  fc.tuple(anyNode, nodeId).map(([node, id]) => ({ kind: 'putNode', node: { ...unstored(node), id } })),
  fc
    .tuple(serviceId, spec, maybe({ pendingDelete: flag, isConfined: flag }))
    .map(([id, of, rest]) => ({ kind: 'putService', service: { id, spec: of, ...rest } })),
  fc.tuple(anyNetwork, networkId, name).map(([network, id, as]) => ({
    kind: 'putNetwork',
    network: { ...unstored(network), id, spec: { ...network.spec, name: as } },
  })),
  fc.tuple(anySecretOrConfig, fileId, name, flag).map(([file, id, as, isSecret]): Change => {
    const row = { ...unstored(file), id, spec: { ...file.spec, name: as } };
    return isSecret ? { kind: 'putSecret', secret: row } : { kind: 'putConfig', config: row };
  }),
  fc.tuple(anyAttachment, attachmentId, nodeId).map(([row, id, node]) => ({
    kind: 'putAttachment',
    attachment: { ...unstored(row), id, nodeId: node },
  })),
  fc.tuple(anyVolume, name).map(([row, id]) => ({ kind: 'putVolume', volume: { ...unstored(row), id } })),
  fc
    .tuple(anyDeployment, deploymentId)
    .map(([row, id]) => ({ kind: 'putDeployment', deployment: { ...unstored(row), id } })),
  fc
    .tuple(anyCertificate, name)
    .map(([row, id]) => ({ kind: 'putCertificate', certificate: { ...unstored(row), id } })),
  anySsoProvider.map((row) => ({ kind: 'putSsoProvider', ssoProvider: unstored(row) })),
  anyTrustRule.map((row) => ({ kind: 'putTrustRule', trustRule: unstored(row) })),
  anySpentToken.map((row) => ({ kind: 'putSpentToken', spentToken: unstored(row) })),
  fc
    .record({ id: fc.constantFrom('a.1', 'b.1'), name: text })
    .map((row) => ({ kind: 'putHostname', hostname: { ...row } })),
  fc
    .record({ id: fc.constantFrom('a', 'b'), bytes: fc.nat() })
    .map((row) => ({ kind: 'putMemoryEstimate', memoryEstimate: { ...row } })),
  fc.tuple(nodeId, fc.array(text), fc.boolean()).map(([id, addresses, isSuspended]) => ({
    kind: 'putAddressList',
    addressList: { id: 'ingress', nodes: [{ id, addresses }], isSuspended },
  })),
  fc.tuple(name, text, fc.nat()).map(([id, address, sinceMs]) => ({
    kind: 'putDnsName',
    dnsName: {
      ...{
        id,
        state: 'managed' as const,
        addresses: [address],
        ttlSeconds: 60,
        foreign: [],
        unconfirmed: [],
        unusedSinceMs: sinceMs,
      },
      ...{ cached: [{ address, sinceMs, ttlSeconds: 300 }], failure: { sinceMs, error: address } },
    },
  })),
  anyAlert.map((row) => ({ kind: 'putAlert', alert: unstored(row) })),
  anyAlertReceiver.map((row) => ({ kind: 'putAlertReceiver', alertReceiver: unstored(row) })),
  anyAlertSilence.map((row) => ({ kind: 'putAlertSilence', alertSilence: unstored(row) })),
  anyRestoreTest.map((restoreTest) => ({ kind: 'putRestoreTest', restoreTest })),
  anyStack.map((row) => ({ kind: 'putStack', stack: unstored(row) })),
  anyIssuer.map((row) => ({ kind: 'putIssuer', issuer: unstored(row) })),
  anyAccessPort.map((row) => ({ kind: 'putAccessPort', accessPort: unstored(row) })),
  anyProject.map((row) => ({ kind: 'putProject', project: unstored(row) })),
  anyOwner.map((row) => ({ kind: 'putOwner', owner: unstored(row) })),
  anyUser.map((row) => ({ kind: 'putUser', user: unstored(row) })),
  anyCredential.map((row) => ({ kind: 'putCredential', credential: unstored(row) })),
];

const taskChanges: fc.Arbitrary<Change>[] = [
  fc
    .tuple(
      serviceId,
      fc.nat({ max: 4 }),
      anyDesiredState,
      maybe({ nodeId, startAfterMs: count, attempt: count, specVersion: count }),
    )
    .map(([service, slot, desired, rest]) => ({
      kind: 'createTask',
      serviceId: service,
      slot,
      desired,
      ...rest,
    })),
  fc.tuple(taskId, anyNetworkAttachments).map(([id, networks]) => ({
    kind: 'allocateTask',
    taskId: id,
    networks,
  })),
  fc.tuple(taskId, nodeId).map(([id, node]) => ({ kind: 'assignTask', taskId: id, nodeId: node })),
  fc.tuple(taskId, anyDesiredState).map(([id, desired]) => ({ kind: 'setDesired', taskId: id, desired })),
  fc.tuple(taskId, anyTaskStatus).map(([id, status]) => ({ kind: 'setTaskStatus', taskId: id, status })),
  taskId.map((id) => ({ kind: 'releaseTask', taskId: id })),
];

const otherChanges: fc.Arbitrary<Change>[] = [
  fc.tuple(serviceId, anyEndpoint).map(([id, endpoint]) => ({
    kind: 'allocateService',
    serviceId: id,
    endpoint,
  })),
  fc.tuple(serviceId, anyUpdateStatus).map(([id, update]) => ({
    kind: 'setUpdateStatus',
    serviceId: id,
    update,
  })),
  fc
    .tuple(serviceId, maybe({ schedule: anyJobSchedule.map(withNewRuns) }))
    .map(([id, rest]) => ({ kind: 'setJobSchedule', serviceId: id, ...rest })),
  fc
    .tuple(serviceId, maybe({ update: anyUpdateStatus, specVersion: count }))
    .map(([id, rest]) => ({ kind: 'rollBackService', serviceId: id, ...rest })),
  fc
    .tuple(serviceId, fc.nat({ max: 3 }))
    .map(([id, replicas]) => ({ kind: 'scaleService', serviceId: id, replicas, reason: 'cpu 91%' })),
  fc
    .tuple(
      serviceId,
      maybe({ deployment: count, withoutRun: flag, isRestart: flag, update: anyUpdateStatus }),
    )
    .map(([id, rest]) => ({ kind: 'annotateSpec', serviceId: id, ...rest })),
  fc.tuple(serviceId, flag).map(([id, on]) => ({ kind: 'setRebalancing', serviceId: id, on })),
  fc
    .tuple(serviceId, maybe({ role: fc.constantFrom('server', 'step') }))
    .map(([id, rest]) => ({ kind: 'setSeenAs', serviceId: id, ...rest })),
  fc.tuple(serviceId, flag).map(([id, on]) => ({ kind: 'setAsleep', serviceId: id, on })),
  fc.tuple(serviceId, flag).map(([id, on]) => ({ kind: 'setStopped', serviceId: id, on })),
  fc
    .tuple(networkId, anyIpamConfigs, maybe({ vni: count }))
    .map(([id, ipam, rest]) => ({ kind: 'allocateNetwork', networkId: id, ipam, ...rest })),
  fc.tuple(nodeId, count).map(([id, meshIndex]) => ({ kind: 'allocateNode', nodeId: id, meshIndex })),
  fc
    .tuple(nodeId, anyNodeStatus, maybe({ description: anyNodeDescription }))
    .map(([id, status, rest]) => ({ kind: 'setNodeStatus', nodeId: id, status, ...rest })),
  fc
    .tuple(nodeId, maybe({ manager: anyManagerStatus }))
    .map(([id, rest]) => ({ kind: 'setManagerStatus', nodeId: id, ...rest })),
  fc
    .tuple(
      nodeId,
      fc.constantFrom('worker', 'manager'),
      count,
      maybe({ certificateKey: fc.constantFrom('k1', 'k2') }),
    )
    .map(([id, role, atMs, rest]) => ({
      kind: 'setNodeRole',
      nodeId: id,
      role,
      certificateExpiresAtMs: atMs,
      ...rest,
    })),
  fc
    .tuple(attachmentId, name)
    .map(([id, address]) => ({ kind: 'allocateAttachment', attachmentId: id, address })),
  fc.tuple(nodeId, anyNodeSpec).map(([id, spec]) => ({ kind: 'setNodeSpec', nodeId: id, spec })),
  fc
    .tuple(deploymentId, anyDeploymentStatus)
    .map(([id, status]) => ({ kind: 'setDeploymentStatus', deploymentId: id, status })),
  fc.constant({ kind: 'keepRevisions' }),
  fc.record(
    { kind: fc.constant('shiftTimes'), byMs: fc.integer(), afterMs: fc.nat(), withReboots: flag },
    { requiredKeys: ['kind', 'byMs', 'afterMs'], noNullPrototype: true },
  ),
  fc
    .oneof(
      fc.tuple(fc.constant('task'), taskId),
      fc.tuple(fc.constant('service'), serviceId),
      fc.tuple(fc.constant('node'), nodeId),
      fc.tuple(fc.constant('network'), networkId as fc.Arbitrary<NetworkId>),
      fc.tuple(fc.constantFrom('secret', 'config'), fileId as fc.Arbitrary<SecretOrConfigId>),
      fc.tuple(fc.constant('attachment'), attachmentId as fc.Arbitrary<AttachmentId>),
      fc.tuple(fc.constantFrom('volume', 'certificate'), name),
      fc.tuple(fc.constant('deployment'), deploymentId),
    )
    .map(([table, id]) => ({ kind: 'delete', table: table as 'task', id })),
];

/** All kinds of changes. Those that create services and tasks are more frequent, so that the others find some. */
export const anyChange: fc.Arbitrary<Change> = fc.oneof(
  ...puts.map((arbitrary) => ({ arbitrary, weight: 2 })),
  ...taskChanges.map((arbitrary) => ({ arbitrary, weight: 4 })),
  ...otherChanges.map((arbitrary) => ({ arbitrary, weight: 1 })),
);

const anyExpectation: fc.Arbitrary<Expectation> = fc.record(
  {
    table: fc.constantFrom<TableName>(
      'node',
      'service',
      'network',
      'task',
      'secret',
      'config',
      'attachment',
      'volume',
      'deployment',
      'certificate',
    ),
    id: fc.oneof(serviceId, nodeId, networkId, taskId, fileId, attachmentId, name, deploymentId),
    version: fc.constantFrom(0, 0, 0, 1, 2, 3),
  },
  { noNullPrototype: true },
);

/** A transaction as submitted by a writer; most have no expectations. */
export const anyTransaction = fc.record(
  {
    expects: fc.oneof(
      { arbitrary: fc.constant([]), weight: 4 },
      { arbitrary: fc.array(anyExpectation, { maxLength: 2 }), weight: 1 },
    ),
    changes: fc.array(anyChange, { maxLength: 8, size: 'max' }),
  },
  { noNullPrototype: true },
);

/** Two services with tasks and two nodes, on which the generated changes act. */
const prologue: readonly Change[] = [
  ...SERVICES.map((id, i): Change => {
    const of: ServiceSpec = {
      name: i === 0 ? 'web' : 'db',
      task: { container: { image: 'nginx:1' } },
      mode: { kind: 'global' },
    };
    return { kind: 'putService', service: { id: id as ServiceId, spec: of } };
  }),
  ...['node-1', 'node-2'].map((id): Change => {
    const of = { role: 'worker', availability: 'active' } as const;
    return {
      kind: 'putNode',
      node: { id: id as NodeId, spec: of, role: 'worker', status: { state: 'ready' } },
    };
  }),
  ...[...SERVICES, ...SERVICES].map(
    (id, i): Change => ({
      kind: 'createTask',
      serviceId: id as ServiceId,
      slot: i,
      desired: TaskState.Running,
    }),
  ),
];

/** Transactions in the order in which writers commit them. */
export const anyTransactions = fc
  .array(anyTransaction, { maxLength: 16, size: 'max' })
  .map((transactions) => [{ expects: [], changes: prologue }, ...transactions]);
