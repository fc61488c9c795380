import type * as wire from '../gen/shoal.ts';
import type { ClusterId } from '../types/ids.ts';
import type { Cluster, RootCa, RootRotation, Stored } from '../types/objects.ts';
import type { ClusterSpec, ExternalCa } from '../types/specs.ts';
import { line, managersBackup, repositoryChecks } from './backup.ts';
import { driver, storedObject } from './common.ts';
import { exportSettings } from './export.ts';
import {
  type Converter,
  flag,
  id,
  int64,
  list,
  longDuration,
  messageConverter,
  optional,
  optionalList,
  text,
  textMap,
  uint32,
  uint64,
  word,
} from './shape.ts';
import { clusterWireguard } from './wireguard.ts';

const externalCa = messageConverter<ExternalCa, wire.ExternalCa>('external CA', {
  protocol: word<ExternalCa['protocol']>('protocol of an external CA', { cfssl: true }),
  url: text,
  options: optional(textMap),
  caCert: optional(text),
});

const clusterSpec = messageConverter<ClusterSpec, wire.ClusterSpec>('cluster spec', {
  name: text,
  labels: optional(textMap),
  taskHistoryPerSlot: uint64,
  snapshotEveryEntries: uint64,
  logEntriesForSlowFollowers: uint64,
  keepOldSnapshots: uint64,
  electionTicks: uint32,
  heartbeatTicks: uint32,
  heartbeatPeriodNs: int64,
  nodeCertExpiryNs: longDuration,
  autoLockManagers: flag,
  defaultLogDriver: optional(driver),
  forceRotate: optional(uint64),
  externalCas: optional(optionalList(externalCa)),
});

const rootCa = messageConverter<RootCa, wire.RootCa>('root CA', {
  certificate: text,
  key: optional(text),
  digest: text,
  crossSigned: optional(text),
});

type FlatRotation = Omit<RootRotation, 'joinSecrets'>;

const flatRotation = messageConverter<
  FlatRotation,
  Omit<wire.RootRotation, 'workerJoinSecret' | 'managerJoinSecret'>
>('root rotation', { next: rootCa, issuing: optional(flag), replaced: optional(text) });

const rootRotation = withJoinSecrets<FlatRotation, RootRotation, wire.RootRotation>(flatRotation);

type Flat = Omit<Cluster, keyof Stored | 'joinSecrets'>;

const flat = messageConverter<Flat, Omit<wire.Cluster, 'stored' | 'workerJoinSecret' | 'managerJoinSecret'>>(
  'cluster',
  {
    id: id<ClusterId>(),
    spec: clusterSpec,
    rootCa,
    addressPools: list(text),
    subnetBits: uint32,
    meshPool: text,
    dataPathPort: uint32,
    epoch: uint32,
    line: optional(line),
    isTrial: optional(flag),
    unlockKey: optional(text),
    rootRotation: optional(rootRotation),
    settingsVersion: optional(uint64),
    keepsRevisions: optional(flag),
    backup: optional(managersBackup),
    repositoryChecks: optional(repositoryChecks),
    export: optional(exportSettings),
    wireguard: optional(clusterWireguard),
  },
);

export const cluster = storedObject<Cluster, wire.Cluster>('cluster', withJoinSecrets(flat));

interface WireJoinSecrets {
  readonly workerJoinSecret: string;
  readonly managerJoinSecret: string;
}

/** Adds the join secrets, which are two fields on the wire, to a converter. */
function withJoinSecrets<
  Rest extends object,
  Domain extends Rest & Pick<Cluster, 'joinSecrets'>,
  Wire extends WireJoinSecrets,
>(rest: Converter<Rest, Omit<Wire, keyof WireJoinSecrets>>): Converter<Domain, Wire> {
  const { needOf } = rest;
  return {
    ...(needOf && { needOf }),
    toWire: (value) =>
      ({
        ...rest.toWire(value),
        workerJoinSecret: value.joinSecrets.worker,
        managerJoinSecret: value.joinSecrets.manager,
      }) as unknown as Wire,
    fromWire: (message) =>
      Object.freeze({
        ...rest.fromWire(message),
        joinSecrets: Object.freeze({ worker: message.workerJoinSecret, manager: message.managerJoinSecret }),
      }) as unknown as Domain,
  };
}
