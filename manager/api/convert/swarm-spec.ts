import {
  absentEncodedAs,
  countField,
  decodeBody,
  durationField,
  givenBooleanField,
  givenCountField,
  givenIntegerField,
  givenTextMapField,
  integerField,
  listField,
  mappedField,
  objectField,
  textField,
  textMapField,
  withDefault,
  word,
} from '#proto/api/specs/fields.ts';
import { driverField } from '#proto/api/specs/task-spec.ts';
import type { Cluster } from '#proto/types/objects.ts';
import type { ClusterSpec, ExternalCa } from '#proto/types/specs.ts';
import { joinToken } from '../../ca/tokens.ts';
import { UNLIMITED_HISTORY } from '../../control/cluster-numbers.ts';
import type { SuppliedRoot } from '../../control/root.ts';
import { metaView } from './time.ts';
import { clusterTls } from './tls-info.ts';

/** The cluster's settings, nested as in the Engine API (`Raft`, `Dispatcher`, …). */
export interface WireSpec {
  readonly name?: string;
  readonly labels?: Readonly<Record<string, string>>;
  readonly orchestration?: Pick<Partial<ClusterSpec>, 'taskHistoryPerSlot'>;
  readonly raft?: Pick<
    Partial<ClusterSpec>,
    | 'snapshotEveryEntries'
    | 'keepOldSnapshots'
    | 'logEntriesForSlowFollowers'
    | 'electionTicks'
    | 'heartbeatTicks'
  >;
  readonly dispatcher?: Pick<Partial<ClusterSpec>, 'heartbeatPeriodNs'>;
  readonly ca?: Pick<Partial<ClusterSpec>, 'nodeCertExpiryNs' | 'externalCas' | 'forceRotate'> & {
    readonly rootCertificate?: string;
    readonly rootKey?: string;
  };
  readonly defaults?: Pick<ClusterSpec, 'defaultLogDriver'>;
  readonly encryption?: Pick<Partial<ClusterSpec>, 'autoLockManagers'>;
}

const externalCa = objectField<ExternalCa>({
  protocol: [
    'Protocol',
    withDefault(
      word(['cfssl'], (given) => `unrecognized external CA protocol ${given}`),
      'cfssl',
    ),
  ],
  url: ['URL', withDefault(textField, '')],
  options: ['Options', textMapField],
  caCert: ['CACert', textField],
});

const historyLimit = mappedField<number, number>(givenIntegerField, {
  decode: (limit) => (limit < 0 ? UNLIMITED_HISTORY : limit),
  encode: (limit) => (limit === UNLIMITED_HISTORY ? -1 : limit),
});

export const swarmSpec = objectField<WireSpec>({
  name: ['Name', textField],
  labels: ['Labels', absentEncodedAs(givenTextMapField, {})],
  orchestration: [
    'Orchestration',
    objectField<NonNullable<WireSpec['orchestration']>>({
      taskHistoryPerSlot: ['TaskHistoryRetentionLimit', historyLimit],
    }),
  ],
  raft: [
    'Raft',
    objectField<NonNullable<WireSpec['raft']>>({
      snapshotEveryEntries: ['SnapshotInterval', countField],
      keepOldSnapshots: ['KeepOldSnapshots', givenCountField],
      logEntriesForSlowFollowers: ['LogEntriesForSlowFollowers', countField],
      electionTicks: ['ElectionTick', countField],
      heartbeatTicks: ['HeartbeatTick', countField],
    }),
  ],
  dispatcher: [
    'Dispatcher',
    objectField<NonNullable<WireSpec['dispatcher']>>({
      heartbeatPeriodNs: ['HeartbeatPeriod', integerField],
    }),
  ],
  ca: [
    'CAConfig',
    objectField<NonNullable<WireSpec['ca']>>({
      nodeCertExpiryNs: ['NodeCertExpiry', durationField],
      externalCas: ['ExternalCAs', listField(externalCa)],
      rootCertificate: ['SigningCACert', textField],
      rootKey: ['SigningCAKey', textField],
      forceRotate: ['ForceRotate', countField],
    }),
  ],
  defaults: [
    'TaskDefaults',
    objectField<NonNullable<WireSpec['defaults']>>({ defaultLogDriver: ['LogDriver', driverField] }),
  ],
  encryption: [
    'EncryptionConfig',
    objectField<NonNullable<WireSpec['encryption']>>({
      autoLockManagers: ['AutoLockManagers', givenBooleanField],
    }),
  ],
});

/** The requested settings; absent ones get their default value. */
export type SwarmSpecRequest = Partial<ClusterSpec>;

export interface SwarmUpdateRequest {
  readonly spec: SwarmSpecRequest;
  /** The root certificate to change to, and its key. */
  readonly root: SuppliedRoot;
}

/** Decodes the body of POST /swarm/update. */
export function swarmUpdateRequest(body: unknown): SwarmUpdateRequest {
  const wire = decodeBody(swarmSpec, body);
  return { spec: ungroupedSpec(wire), root: suppliedRootOf(wire) };
}

export function suppliedRootOf({ ca = {} }: WireSpec): SuppliedRoot {
  const { rootCertificate: certificate, rootKey: key } = ca;
  return { ...(certificate !== undefined && { certificate }), ...(key !== undefined && { key }) };
}

/** Flattens the nested settings of the Engine API. */
export function ungroupedSpec(spec: WireSpec): SwarmSpecRequest {
  const { name, labels, orchestration, raft, dispatcher, ca = {}, defaults, encryption } = spec;
  const { rootCertificate: _certificate, rootKey: _key, ...caSettings } = ca;
  return {
    ...(name !== undefined && { name }),
    ...(labels !== undefined && { labels }),
    ...orchestration,
    ...raft,
    ...dispatcher,
    ...caSettings,
    ...defaults,
    ...encryption,
  };
}

function swarmSpecView(spec: ClusterSpec): unknown {
  const { name, labels, taskHistoryPerSlot, heartbeatPeriodNs, nodeCertExpiryNs } = spec;
  const { snapshotEveryEntries, keepOldSnapshots, logEntriesForSlowFollowers } = spec;
  const { electionTicks, heartbeatTicks, defaultLogDriver, autoLockManagers } = spec;
  const { externalCas, forceRotate } = spec;
  return swarmSpec.encode({
    name,
    ...(labels && { labels }),
    orchestration: { taskHistoryPerSlot },
    raft: {
      snapshotEveryEntries,
      keepOldSnapshots,
      logEntriesForSlowFollowers,
      electionTicks,
      heartbeatTicks,
    },
    dispatcher: { heartbeatPeriodNs },
    ca: {
      nodeCertExpiryNs,
      ...(externalCas && { externalCas }),
      ...(forceRotate !== undefined && { forceRotate }),
    },
    defaults: defaultLogDriver ? { defaultLogDriver } : {},
    encryption: { autoLockManagers },
  });
}

/** Converts the cluster for GET /info. */
export function clusterView(cluster: Cluster): Record<string, unknown> {
  return {
    ID: cluster.id,
    ...metaView(cluster),
    Spec: swarmSpecView(cluster.spec),
    TLSInfo: clusterTls(cluster),
    RootRotationInProgress: cluster.rootRotation !== undefined,
    DefaultAddrPool: cluster.addressPools,
    SubnetSize: cluster.subnetBits,
    DataPathPort: cluster.dataPathPort,
  };
}

/** Converts the cluster for GET /swarm, with its join tokens. */
export function swarmView(cluster: Cluster): Record<string, unknown> {
  return {
    ...clusterView(cluster),
    MeshAddrPool: cluster.meshPool,
    JoinTokens: { Worker: joinToken(cluster, 'worker'), Manager: joinToken(cluster, 'manager') },
  };
}
