import { invalid, ShoalError } from '#proto/base/errors.ts';
import { deploymentStatus } from '#proto/convert/deployment.ts';
import { ipamConfigs } from '#proto/convert/network.ts';
import { managerStatus, nodeDescription, nodeRole, nodeSpec, nodeStatus } from '#proto/convert/node.ts';
import {
  endpoint,
  jobSchedule,
  seenRole,
  serviceSpec,
  updateStatus,
  verdict,
} from '#proto/convert/service.ts';
import {
  type Converter,
  flag,
  id,
  int64,
  list,
  messageConverter,
  optional,
  text,
  uint32,
  uint64,
  word,
} from '#proto/convert/shape.ts';
import { desiredState, joinedTaskId, networkAttachments, taskStatus } from '#proto/convert/task.ts';
import type * as wire from '#proto/gen/shoal.ts';
import { decode, encode } from '#proto/rpc/codec.ts';
import type { DeploymentId } from '#proto/types/deployment.ts';
import type { AttachmentId, NetworkId, NodeId, ServiceId, TaskId } from '#proto/types/ids.ts';
import { isOlder, type Need, newestNeed, PREVIOUS_VERSION, SHOAL_VERSION } from '#proto/types/version.ts';
import {
  type Change,
  type ChangeOf,
  type Expectation,
  type Put,
  perPut,
  type Transaction,
} from './changes.ts';
import type { TransactionName, TransactionPart } from './parts.ts';
import { perTable, SCHEMA, sinceTable } from './schema.ts';

/**
 * `FORMAT` marks entries with complete transactions, `PART_FORMAT` entries with one part of a large transaction. Unknown
 * formats are refused.
 */
const FORMAT = 1;
const PART_FORMAT = 2;
/** Like `FORMAT`, for transactions that name the oldest release that can read them. */
const FORMAT_WITH_RELEASE = 3;

/** A transaction in the log, with its serial number and the id of the proposer that waits for its outcome. */
export interface LoggedTransaction extends Transaction, TransactionName {}

/** A decoded entry: either transactions or one part of a large transaction. */
export interface EntryContent {
  readonly transactions: readonly LoggedTransaction[];
  readonly part?: TransactionPart;
}

/** The changes that are a kind of the message `Change`. */
type Essential = Exclude<Change, ChangeOf<'setVerdict'>>;
type Kind = Essential['kind'];
type Bodies<Kinds extends Kind> = {
  readonly [K in Kinds]: Converter<Omit<ChangeOf<K>, 'kind'>, NonNullable<wire.Change[K]>>;
};

const serviceId = id<ServiceId>();
const taskId = id<TaskId>();
const nodeId = id<NodeId>();
const networkId = id<NetworkId>();

const tableNames = perTable(() => true as const);
const { cluster: _cluster, revision: _revision, ...deletable } = tableNames;

type PutService = ChangeOf<'putService'>['service'];

/** The fields of a service that `putService` sets; the store keeps the others. */
const putService = messageConverter<PutService, Pick<wire.Service, keyof PutService>>('service', {
  id: serviceId,
  spec: serviceSpec,
  pendingDelete: optional(flag),
  isConfined: optional(flag),
}) as Converter<PutService, wire.Service>;

/** Converts a change whose only field is the protobuf message itself. */
function wrapped<Key extends string, Domain, Wire>(
  key: Key,
  converter: Converter<Domain, Wire>,
): Converter<Readonly<Record<Key, Domain>>, Wire> {
  return {
    needOf: (body) => converter.needOf?.(body[key]),
    toWire: (body) => converter.toWire(body[key]),
    fromWire: (message) => ({ [key]: converter.fromWire(message) }) as Record<Key, Domain>,
  };
}

/** The protobuf converter of each kind of change. The kind is the name of the protobuf field. */
const bodies: Bodies<Kind> = {
  ...(perPut((table) => wrapped(table, sinceTable(table, SCHEMA[table].converter.unstored))) as Bodies<
    Put['kind']
  >),
  putService: wrapped('service', putService),
  allocateAttachment: messageConverter('allocate attachment', {
    attachmentId: id<AttachmentId>(),
    address: text,
  }),
  createTask: messageConverter('create task', {
    serviceId,
    slot: uint64,
    nodeId: optional(nodeId),
    desired: desiredState,
    startAfterMs: optional(uint64),
    attempt: optional(uint32),
    specVersion: optional(uint64),
  }),
  allocateTask: messageConverter('allocate task', { taskId, networks: networkAttachments }),
  assignTask: messageConverter('assign task', { taskId, nodeId, joinedTaskId }),
  setDesired: messageConverter('set desired state', { taskId, desired: desiredState }),
  setTaskStatus: messageConverter('set task status', { taskId, status: taskStatus }),
  releaseTask: messageConverter('release task', { taskId }),
  allocateService: messageConverter('allocate service', { serviceId, endpoint }),
  setUpdateStatus: messageConverter('set update status', { serviceId, update: updateStatus }),
  rollBackService: messageConverter('roll back service', {
    serviceId,
    update: optional(updateStatus),
    specVersion: optional(uint64),
  }),
  annotateSpec: messageConverter('annotate spec', {
    serviceId,
    deployment: optional(uint64),
    author: optional(text),
    withoutRun: optional(flag),
    isRestart: optional(flag),
    update: optional(updateStatus),
  }),
  scaleService: messageConverter('scale service', { serviceId, replicas: uint64, reason: text }),
  setRebalancing: messageConverter('set rebalancing', { serviceId, on: flag }),
  setSeenAs: messageConverter('set seen role', { serviceId, role: optional(seenRole) }),
  setStopped: messageConverter('set stopped', { serviceId, on: flag }),
  setAsleep: messageConverter('set asleep', { serviceId, on: flag }),
  setJobSchedule: messageConverter('set job schedule', { serviceId, schedule: optional(jobSchedule) }),
  allocateNetwork: messageConverter('allocate network', {
    networkId,
    vni: optional(uint32),
    ipam: ipamConfigs,
  }),
  allocateNode: messageConverter('allocate node', { nodeId, meshIndex: uint32 }),
  setNodeStatus: messageConverter('set node status', {
    nodeId,
    status: nodeStatus,
    description: optional(nodeDescription),
  }),
  setManagerStatus: messageConverter('set manager status', { nodeId, manager: optional(managerStatus) }),
  setNodeRole: messageConverter('set node role', {
    nodeId,
    role: nodeRole,
    certificateExpiresAtMs: uint64,
    certificateKey: optional(text),
  }),
  setNodeSpec: messageConverter('set node spec', { nodeId, spec: nodeSpec }),
  setDeploymentStatus: messageConverter('set deployment status', {
    deploymentId: id<DeploymentId>(),
    status: deploymentStatus,
  }),
  keepRevisions: messageConverter('keep revisions', {}),
  shiftTimes: messageConverter('shift times', {
    byMs: int64,
    afterMs: uint64,
    withReboots: optional(flag),
  }),
  delete: messageConverter('delete', {
    table: word('table', deletable),
    id: text,
  }),
};

const change: Converter<Essential, wire.Change> = {
  needOf: (value) => converterOf(value.kind).needOf?.(value),
  toWire: (value) => ({ [value.kind]: converterOf(value.kind).toWire(value) }),
  fromWire(message) {
    for (const key of Object.keys(message)) {
      if (!Object.hasOwn(bodies, key)) continue;
      const kind = key as Kind;
      return { kind, ...(converterOf(kind).fromWire(message[kind]) as object) } as Essential;
    }
    throw invalid('the kind of this change is unknown to this version of Shoal: use a newer one');
  },
};

function converterOf(kind: Kind): Converter<unknown, unknown> {
  return bodies[kind] as Converter<unknown, unknown>;
}

const expectation = messageConverter<Expectation, wire.Expectation>('expectation', {
  table: word('table', tableNames),
  id: text,
  version: uint64,
});

const setVerdict = messageConverter<Omit<ChangeOf<'setVerdict'>, 'kind'>, wire.SetVerdict>('set verdict', {
  serviceId,
  specVersion: uint64,
  verdict,
});

const essentials = messageConverter<
  Omit<LoggedTransaction, 'changes'> & { readonly changes: readonly Essential[] },
  Omit<wire.Transaction, 'needs' | 'verdicts'>
>('transaction', {
  proposer: uint64,
  serial: uint64,
  atMs: uint64,
  author: optional(text),
  expects: list(expectation),
  changes: list(change),
});

const transaction: Converter<LoggedTransaction, Omit<wire.Transaction, 'needs'>> = {
  toWire: ({ changes, ...rest }) => ({
    ...essentials.toWire({ ...rest, changes: changes.filter(isEssential) }),
    verdicts: changes.filter((each) => each.kind === 'setVerdict').map(setVerdict.toWire),
  }),
  fromWire(message) {
    const value = essentials.fromWire(message);
    const verdicts = message.verdicts.map((each) => ({
      kind: 'setVerdict' as const,
      ...setVerdict.fromWire(each),
    }));
    return verdicts.length === 0 ? value : { ...value, changes: [...value.changes, ...verdicts] };
  },
};

function isEssential(each: Change): each is Essential {
  return each.kind !== 'setVerdict';
}

const HEADER = encode('LogEntry', { format: FORMAT });

/**
 * Returns the newest feature that the changes use, with the release that it needs; undefined if the previous release can read them.
 */
export function releaseNeededByChanges(changes: readonly Change[]): Need | undefined {
  return newestNeed(changes.filter(isEssential).map((each) => change.needOf?.(each)));
}

/**
 * Encodes one transaction as a fragment of an entry; entryOfTransactions() combines the fragments. Throws INVALID_ARGUMENT for
 * values that protobuf cannot represent.
 */
export function encodeTransaction(value: LoggedTransaction): Uint8Array {
  const message = transaction.toWire(value);
  const needs = releaseNeededByChanges(value.changes)?.release ?? PREVIOUS_VERSION;
  return encode('LogEntry', { format: FORMAT_WITH_RELEASE, transactions: [{ ...message, needs }] });
}

/** Returns the encoded size of the largest change, in bytes. */
export function largestChangeBytes(changes: readonly Change[]): number {
  return changes
    .filter(isEssential)
    .reduce((max, each) => Math.max(max, encode('Change', change.toWire(each)).length), 0);
}

/**
 * Joins encoded transactions into one entry. Concatenated protobuf messages decode as one message with all their
 * repeated fields and the last format.
 */
export function entryOfTransactions(transactions: readonly Uint8Array[]): Uint8Array {
  return Buffer.concat([HEADER, ...transactions]);
}

/** Bytes that an entry needs besides its transactions. */
export const ENTRY_HEADER_BYTES = HEADER.length;

/** Encodes an entry with one part of a large transaction. */
export function encodePart(part: TransactionPart): Uint8Array {
  return encode('LogEntry', { format: PART_FORMAT, part });
}

/** Decodes the transaction from all its parts. */
export function decodeParts(
  parts: readonly TransactionPart[],
  release = SHOAL_VERSION,
): readonly LoggedTransaction[] {
  return decodeEntry(entryOfTransactions(parts.map(({ data }) => data)), release).transactions;
}

/** Throws INTERNAL if the data is not a log entry, or if `release` cannot read it. */
export function decodeEntry(data: Uint8Array, release = SHOAL_VERSION): EntryContent {
  const { format, transactions, part } = decode('LogEntry', data);
  for (const { needs } of transactions) refuseNewer('log', needs, release);
  if (format === FORMAT || format === FORMAT_WITH_RELEASE)
    return { transactions: transactions.map(transaction.fromWire) };
  if (format === PART_FORMAT && part) return { transactions: [], part: copyPart(part) };
  throw new ShoalError(
    'INTERNAL',
    `log entry of format ${format}: this version of Shoal reads formats ${FORMAT} to ${FORMAT_WITH_RELEASE}, so a newer one is needed here`,
  );
}

/** Throws INTERNAL if the manager's state was written for a newer release than `own`. */
export function refuseNewer(what: 'log' | 'snapshot', needs: string | null | undefined, own: string): void {
  if (needs === null || needs === undefined || !isOlder(own, needs)) return;
  throw new ShoalError(
    'INTERNAL',
    `the ${what} of this manager needs Shoal ${needs} or later, and this is ${own}: start that release again`,
  );
}

/** Copies a part's data. Without the copy, the part would keep the buffer of its whole entry or snapshot in memory. */
export function copyPart({ proposer, serial, number, count, data }: wire.TransactionPart): TransactionPart {
  return { proposer, serial, number, count, data: new Uint8Array(data) };
}
