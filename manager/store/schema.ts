import { accessPort, credential, user } from '#proto/convert/access/login.ts';
import { spentToken, ssoProvider, trustRule } from '#proto/convert/access/oidc.ts';
import { owner, project } from '#proto/convert/access/project.ts';
import { alert, alertReceiver, alertSilence } from '#proto/convert/alert.ts';
import { containerAttachment } from '#proto/convert/attachment.ts';
import { certificateIssuer, hostCertificate } from '#proto/convert/certificate.ts';
import { cluster } from '#proto/convert/cluster.ts';
import { deployment, stack } from '#proto/convert/deployment.ts';
import { addressList, dnsName } from '#proto/convert/dns.ts';
import { memoryEstimate } from '#proto/convert/load.ts';
import { network } from '#proto/convert/network.ts';
import { node } from '#proto/convert/node.ts';
import { restoreTest } from '#proto/convert/restore-test.ts';
import { secretOrConfig } from '#proto/convert/secret-or-config.ts';
import { revision, service } from '#proto/convert/service.ts';
import { type Converter, since } from '#proto/convert/shape.ts';
import { keptHostname, task } from '#proto/convert/task.ts';
import { volume } from '#proto/convert/volume.ts';
import type { SnapshotRecord } from '#proto/gen/shoal.ts';
import type { AccessPort, Credential, User } from '#proto/types/access/login.ts';
import type { SpentToken, SsoProvider, TrustRule } from '#proto/types/access/oidc.ts';
import type { Project } from '#proto/types/access/project.ts';
import type { Alert, AlertReceiver, AlertSilence } from '#proto/types/alert.ts';
import type { Stack } from '#proto/types/deployment.ts';
import type { AddressList, DnsName } from '#proto/types/dns.ts';
import type { KeptHostname } from '#proto/types/hostnames.ts';
import type { CertificateIssuer, HostCertificate } from '#proto/types/ingress/certificate.ts';
import type { MemoryEstimate } from '#proto/types/memory-estimate.ts';
import type { Cluster, Network, SecretOrConfig } from '#proto/types/objects.ts';
import type { Need } from '#proto/types/version.ts';
import type { RestoreTest } from '#proto/types/volumes/restore-test.ts';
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
  /** Set if the previous release lacks the table. */
  readonly since?: Need;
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
  cluster: { converter: cluster, rows: RowTable<Cluster>, waitsFor: 'all nodes', notifies: ['dispatcher'] },
  node: { converter: node, rows: NodeRows, waitsFor: 'managers', notifies: ['dispatcher', 'clients'] },
  service: {
    converter: service,
    rows: ServiceRows,
    waitsFor: 'all nodes',
    notifies: ['dispatcher', 'clients'],
  },
  network: {
    converter: network,
    rows: NamedRows<Network>,
    waitsFor: 'managers',
    notifies: ['dispatcher', 'clients'],
  },
  revision: { converter: revision, rows: RevisionRows, waitsFor: 'managers', notifies: ['dispatcher'] },
  task: { converter: task, rows: TaskRows, waitsFor: 'managers', notifies: ['dispatcher'] },
  secret: {
    converter: secretOrConfig,
    rows: NamedRows<SecretOrConfig>,
    waitsFor: 'managers',
    notifies: ['dispatcher', 'clients'],
  },
  config: {
    converter: secretOrConfig,
    rows: NamedRows<SecretOrConfig>,
    waitsFor: 'managers',
    notifies: ['dispatcher', 'clients'],
  },
  attachment: {
    converter: containerAttachment,
    rows: AttachmentRows,
    waitsFor: 'managers',
    notifies: ['dispatcher'],
  },
  volume: { converter: volume, rows: VolumeRows, waitsFor: 'managers', notifies: ['dispatcher'] },
  deployment: { converter: deployment, rows: DeploymentRows, waitsFor: 'managers', notifies: ['dispatcher'] },
  certificate: {
    converter: hostCertificate,
    rows: RowTable<HostCertificate>,
    waitsFor: 'managers',
    notifies: ['dispatcher'],
  },
  issuer: {
    converter: certificateIssuer,
    rows: RowTable<CertificateIssuer>,
    waitsFor: 'managers',
    notifies: ['dispatcher'],
  },
  project: { converter: project, rows: RowTable<Project>, waitsFor: 'managers', notifies: ['dispatcher'] },
  owner: { converter: owner, rows: OwnerRows, waitsFor: 'managers', notifies: ['dispatcher'] },
  ssoProvider: { converter: ssoProvider, rows: RowTable<SsoProvider>, waitsFor: 'managers', notifies: [] },
  trustRule: { converter: trustRule, rows: RowTable<TrustRule>, waitsFor: 'managers', notifies: [] },
  accessPort: { converter: accessPort, rows: RowTable<AccessPort>, waitsFor: 'managers', notifies: [] },
  user: { converter: user, rows: RowTable<User>, waitsFor: 'managers', notifies: [] },
  credential: { converter: credential, rows: RowTable<Credential>, waitsFor: 'managers', notifies: [] },
  spentToken: { converter: spentToken, rows: RowTable<SpentToken>, waitsFor: 'managers', notifies: [] },
  alert: { converter: alert, rows: RowTable<Alert>, waitsFor: 'managers', notifies: [] },
  alertReceiver: {
    converter: alertReceiver,
    rows: RowTable<AlertReceiver>,
    waitsFor: 'managers',
    notifies: [],
  },
  alertSilence: { converter: alertSilence, rows: RowTable<AlertSilence>, waitsFor: 'managers', notifies: [] },
  stack: { converter: stack, rows: RowTable<Stack>, waitsFor: 'managers', notifies: [] },
  hostname: { converter: keptHostname, rows: RowTable<KeptHostname>, waitsFor: 'managers', notifies: [] },
  restoreTest: { converter: restoreTest, rows: RowTable<RestoreTest>, waitsFor: 'managers', notifies: [] },
  memoryEstimate: {
    converter: memoryEstimate,
    rows: RowTable<MemoryEstimate>,
    waitsFor: 'managers',
    notifies: [],
  },
  addressList: { converter: addressList, rows: RowTable<AddressList>, waitsFor: 'managers', notifies: [] },
  dnsName: { converter: dnsName, rows: RowTable<DnsName>, waitsFor: 'managers', notifies: [] },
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
  const { since: need }: Declaration<unknown> = SCHEMA[table];
  return need === undefined ? converter : since(need, converter);
}

/** The converters of complete rows. */
export const ROW_CONVERTERS = perTable((table) => sinceTable(table, SCHEMA[table].converter));
