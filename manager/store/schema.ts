import { ACCESS } from '#proto/convert/access/caller.ts';
import { accessPort, credential, user } from '#proto/convert/access/login.ts';
import { spentToken, ssoProvider, trustRule } from '#proto/convert/access/oidc.ts';
import { owner, project } from '#proto/convert/access/project.ts';
import { ALERTS, alert, alertReceiver, alertSilence } from '#proto/convert/alert.ts';
import { containerAttachment } from '#proto/convert/attachment.ts';
import { CERTIFICATES, certificateIssuer, hostCertificate } from '#proto/convert/certificate.ts';
import { cluster } from '#proto/convert/cluster.ts';
import { deployment, EXPIRING_STACKS, stack } from '#proto/convert/deployment.ts';
import { addressList, dnsName } from '#proto/convert/dns.ts';
import { memoryEstimate } from '#proto/convert/load.ts';
import { network } from '#proto/convert/network.ts';
import { node } from '#proto/convert/node.ts';
import { restoreTest } from '#proto/convert/restore-test.ts';
import { SECRETS_AND_CONFIGS, secretOrConfig } from '#proto/convert/secret-or-config.ts';
import { DEPLOYMENTS, revision, service } from '#proto/convert/service.ts';
import { type Converter, since } from '#proto/convert/shape.ts';
import { keptHostname, task } from '#proto/convert/task.ts';
import { volume } from '#proto/convert/volume.ts';
import type { SnapshotRecord } from '#proto/gen/shoal.ts';
import type { AccessPort, Credential, User } from '#proto/types/access/login.ts';
import type { SpentToken, SsoProvider, TrustRule } from '#proto/types/access/oidc.ts';
import type { Project } from '#proto/types/access/project.ts';
import type { Alert, AlertReceiver, AlertSilence } from '#proto/types/alert.ts';
import type { Stack } from '#proto/types/deployment.ts';
import { type AddressList, DNS, type DnsName } from '#proto/types/dns.ts';
import type { KeptHostname } from '#proto/types/hostnames.ts';
import type { CertificateIssuer, HostCertificate } from '#proto/types/ingress/certificate.ts';
import type { MemoryEstimate } from '#proto/types/memory-estimate.ts';
import type { Cluster, Network, SecretOrConfig } from '#proto/types/objects.ts';
import type { Need } from '#proto/types/version.ts';
import { RESTORE_TESTS, type RestoreTest } from '#proto/types/volumes/restore-test.ts';
import {
  AttachmentRows,
  DeploymentRows,
  NamedRows,
  NodeRows,
  OwnerRows,
  RevisionRows,
  RowTable,
  ServiceRows,
  VolumeRows,
} from './row-tables.ts';
import { TaskRows } from './tasks/task-rows.ts';

/**
 * The consumers of store events that must handle every table that names them in `notifies`: the dispatcher, which updates
 * the assignments of agents, and `docker events`, which reports to clients.
 */
export type Notified = 'dispatcher' | 'clients';

interface Declaration<Wire> {
  /** Converts rows to the field of `SnapshotRecord` that has the table's name. */
  readonly converter: { toWire(row: never): Wire };
  /** The class that holds and indexes the rows. `NamedRows` keeps names unique. */
  readonly rows: new () => object;
  /** The first release that has the table; undefined if all have it. */
  readonly since: Need | undefined;
  /** The nodes that must be upgraded before a row gets a value that older releases cannot read. */
  readonly waitsFor: 'managers' | 'all nodes';
  readonly notifies: readonly Notified[];
}

type WireTable = Exclude<keyof SnapshotRecord, 'header' | 'trailer' | 'taskPage' | 'keptPart'>;

/**
 * The stored tables. An entry such as `secret` defines `view.secrets`, the changes `putSecret` and `delete`, and the table's
 * expectations, events, snapshot records and release checks. Add new tables at the end: the order determines the state's
 * hash, which must be equal on managers of different releases.
 */
export const SCHEMA = {
  cluster: {
    converter: cluster,
    rows: RowTable<Cluster>,
    since: undefined,
    waitsFor: 'all nodes',
    notifies: ['dispatcher'],
  },
  node: {
    converter: node,
    rows: NodeRows,
    since: undefined,
    waitsFor: 'managers',
    notifies: ['dispatcher', 'clients'],
  },
  service: {
    converter: service,
    rows: ServiceRows,
    since: undefined,
    waitsFor: 'all nodes',
    notifies: ['dispatcher', 'clients'],
  },
  network: {
    converter: network,
    rows: NamedRows<Network>,
    since: undefined,
    waitsFor: 'managers',
    notifies: ['dispatcher', 'clients'],
  },
  revision: {
    converter: revision,
    rows: RevisionRows,
    since: undefined,
    waitsFor: 'managers',
    notifies: ['dispatcher'],
  },
  task: { converter: task, rows: TaskRows, since: undefined, waitsFor: 'managers', notifies: ['dispatcher'] },
  secret: {
    converter: secretOrConfig,
    rows: NamedRows<SecretOrConfig>,
    since: SECRETS_AND_CONFIGS,
    waitsFor: 'managers',
    notifies: ['dispatcher', 'clients'],
  },
  config: {
    converter: secretOrConfig,
    rows: NamedRows<SecretOrConfig>,
    since: SECRETS_AND_CONFIGS,
    waitsFor: 'managers',
    notifies: ['dispatcher', 'clients'],
  },
  attachment: {
    converter: containerAttachment,
    rows: AttachmentRows,
    since: { release: '0.2.0', what: 'containers outside services on overlay networks' },
    waitsFor: 'managers',
    notifies: ['dispatcher'],
  },
  volume: {
    converter: volume,
    rows: VolumeRows,
    since: { release: '0.4.0', what: 'the records of volumes' },
    waitsFor: 'managers',
    notifies: ['dispatcher'],
  },
  deployment: {
    converter: deployment,
    rows: DeploymentRows,
    since: DEPLOYMENTS,
    waitsFor: 'managers',
    notifies: ['dispatcher'],
  },
  certificate: {
    converter: hostCertificate,
    rows: RowTable<HostCertificate>,
    since: CERTIFICATES,
    waitsFor: 'managers',
    notifies: ['dispatcher'],
  },
  issuer: {
    converter: certificateIssuer,
    rows: RowTable<CertificateIssuer>,
    since: CERTIFICATES,
    waitsFor: 'managers',
    notifies: ['dispatcher'],
  },
  project: {
    converter: project,
    rows: RowTable<Project>,
    since: ACCESS,
    waitsFor: 'managers',
    notifies: ['dispatcher'],
  },
  owner: { converter: owner, rows: OwnerRows, since: ACCESS, waitsFor: 'managers', notifies: ['dispatcher'] },
  ssoProvider: {
    converter: ssoProvider,
    rows: RowTable<SsoProvider>,
    since: ACCESS,
    waitsFor: 'managers',
    notifies: [],
  },
  trustRule: {
    converter: trustRule,
    rows: RowTable<TrustRule>,
    since: ACCESS,
    waitsFor: 'managers',
    notifies: [],
  },
  accessPort: {
    converter: accessPort,
    rows: RowTable<AccessPort>,
    since: ACCESS,
    waitsFor: 'managers',
    notifies: [],
  },
  user: { converter: user, rows: RowTable<User>, since: ACCESS, waitsFor: 'managers', notifies: [] },
  credential: {
    converter: credential,
    rows: RowTable<Credential>,
    since: ACCESS,
    waitsFor: 'managers',
    notifies: [],
  },
  spentToken: {
    converter: spentToken,
    rows: RowTable<SpentToken>,
    since: ACCESS,
    waitsFor: 'managers',
    notifies: [],
  },
  alert: { converter: alert, rows: RowTable<Alert>, since: ALERTS, waitsFor: 'managers', notifies: [] },
  alertReceiver: {
    converter: alertReceiver,
    rows: RowTable<AlertReceiver>,
    since: ALERTS,
    waitsFor: 'managers',
    notifies: [],
  },
  alertSilence: {
    converter: alertSilence,
    rows: RowTable<AlertSilence>,
    since: ALERTS,
    waitsFor: 'managers',
    notifies: [],
  },
  stack: {
    converter: stack,
    rows: RowTable<Stack>,
    since: EXPIRING_STACKS,
    waitsFor: 'managers',
    notifies: [],
  },
  hostname: {
    converter: keptHostname,
    rows: RowTable<KeptHostname>,
    since: { release: '0.6.0', what: 'the host names that tasks have passed on' },
    waitsFor: 'managers',
    notifies: [],
  },
  restoreTest: {
    converter: restoreTest,
    rows: RowTable<RestoreTest>,
    since: RESTORE_TESTS,
    waitsFor: 'managers',
    notifies: [],
  },
  memoryEstimate: {
    converter: memoryEstimate,
    rows: RowTable<MemoryEstimate>,
    since: { release: '0.6.0', what: 'the measured memory of services' },
    waitsFor: 'managers',
    notifies: [],
  },
  addressList: {
    converter: addressList,
    rows: RowTable<AddressList>,
    since: DNS,
    waitsFor: 'managers',
    notifies: [],
  },
  dnsName: { converter: dnsName, rows: RowTable<DnsName>, since: DNS, waitsFor: 'managers', notifies: [] },
} as const satisfies { readonly [Table in WireTable]: Declaration<NonNullable<SnapshotRecord[Table]>> };

type Schema = typeof SCHEMA;
export type TableName = keyof Schema;
export type RowOf<Table extends TableName> = ReturnType<Schema[Table]['converter']['fromWire']>;
export type RowsOf<Table extends TableName> = InstanceType<Schema[Table]['rows']>;

/** The tables whose declaration names this receiver in `notifies`. */
export type TablesNotifying<Receiver extends Notified> = {
  [Table in TableName]: Receiver extends Schema[Table]['notifies'][number] ? Table : never;
}[TableName];

export const TABLES = Object.keys(SCHEMA) as readonly TableName[];

/** Returns an object with one value for each table. */
export function perTable<Value>(make: (table: TableName) => Value): Record<TableName, Value> {
  return Object.fromEntries(TABLES.map((table) => [table, make(table)])) as Record<TableName, Value>;
}

/** Marks all values of `converter` as unreadable for the releases that do not have the table. */
export function sinceTable(
  table: TableName,
  converter: Converter<unknown, unknown>,
): Converter<unknown, unknown> {
  const need = SCHEMA[table].since;
  return need === undefined ? converter : since(need, converter);
}

/** The converters of complete rows. */
export const ROW_CONVERTERS = perTable((table) => sinceTable(table, SCHEMA[table].converter));
