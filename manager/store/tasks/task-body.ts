import type { NetworkId, TaskId } from '#proto/types/ids.ts';
import type { NetworkAttachment, Task, TaskStatus } from '#proto/types/objects.ts';
import type { PortConfig } from '#proto/types/specs.ts';
import type { TaskFault } from '#proto/types/states.ts';
import { ByteReader, ByteWriter } from './bytes.ts';
import { readOomKill, writeOomKill } from './oom-kill-bytes.ts';
import type { StringTable } from './string-table.ts';

/*
 * Encodes the fields of a task that have no column. Snapshots contain the same bytes: existing flags and fields must
 * keep their meaning. A new field goes to the end.
 */

/** The fields stored in columns. */
export type TaskHead = Pick<Task, 'id' | 'serviceId' | 'specVersion' | 'slot' | 'desired'> & {
  readonly nodeId: Task['nodeId'];
  readonly state: TaskStatus['state'];
};

type AllPlaced<T, Placed extends keyof T> = [keyof T] extends [Placed] ? true : never;

/** Fails to compile if Task has a field that this file does not encode. `Writer.putTask` must copy it, too. */
const ALL_PLACED: AllPlaced<
  Task,
  | Exclude<keyof TaskHead, 'state'>
  | 'version'
  | 'createdAtMs'
  | 'updatedAtMs'
  | 'status'
  | 'networks'
  | 'attempt'
  | 'startAfterMs'
  | 'leavingVersion'
  | 'released'
  | 'joinedTaskId'
> &
  AllPlaced<
    TaskStatus,
    | 'state'
    | 'atMs'
    | 'message'
    | 'error'
    | 'startedAtMs'
    | 'container'
    | 'meshAddr'
    | 'ports'
    | 'imagePorts'
    | 'fault'
    | 'passesTraffic'
    | 'openPorts'
    | 'oomKill'
    | 'hasListened'
    | 'hasWrittenFiles'
    | 'writes'
  > &
  AllPlaced<NonNullable<TaskStatus['container']>, 'id' | 'pid' | 'exitCode'> &
  AllPlaced<NetworkAttachment, 'networkId' | 'addresses' | 'aliases'> = true;
void ALL_PLACED;

const FLAGS = {
  error: 1,
  startedAt: 2,
  container: 4,
  /** The container id has 64 hexadecimal digits and is stored in 32 bytes. */
  containerHex: 8,
  pid: 16,
  exitCode: 32,
  meshAddr: 64,
  ports: 128,
  attempt: 256,
  startAfter: 512,
  leavingVersion: 1024,
  released: 2048,
  /** `released` is present and false. */
  unreleased: 4096,
  imagePorts: 8192,
  joinedTask: 16_384,
  fault: 32_768,
  passesTraffic: 65_536,
  failsTraffic: 131_072,
  hasListened: 262_144,
  /** `hasListened` is present and false. */
  hasNotListened: 524_288,
  writes: 1_048_576,
  hasWrittenFiles: 2_097_152,
  /** `hasWrittenFiles` is present and false. */
  hasNoWrittenFiles: 4_194_304,
} as const;

const CONTAINER_ID_BYTES = 32;
const ZERO = 0x30;
const NINE = 0x39;
const A = 0x61;
const F = 0x66;
const NO_NETWORKS: readonly NetworkAttachment[] = Object.freeze([]);

const writer = new ByteWriter();
const reader = new ByteReader();

/** Encodes the body of a task. The result is valid until the next call. */
export function encodeBody(task: Task, strings: StringTable): Pick<ByteWriter, 'bytes' | 'length'> {
  const { status } = task;
  const flags = flagsOf(task);
  writer.restart();
  writer.count(flags);
  writer.count(task.version);
  writer.count(task.createdAtMs);
  writer.signed(task.updatedAtMs - task.createdAtMs);
  writer.signed(status.atMs - task.createdAtMs);
  writeString(status.message, strings);
  writeStatus(status, flags);
  if (task.attempt !== undefined) writer.count(task.attempt);
  if (task.startAfterMs !== undefined) writer.count(task.startAfterMs);
  if (task.leavingVersion !== undefined) writer.count(task.leavingVersion);
  writeNetworks(task.networks, strings);
  if (status.imagePorts !== undefined) writeCounts(status.imagePorts);
  if (task.joinedTaskId !== undefined) writer.text(task.joinedTaskId);
  if (status.fault !== undefined) writer.text(status.fault);
  if (status.writes !== undefined) writer.text(JSON.stringify(status.writes));
  if (status.openPorts ?? status.oomKill) writeStrings(status.openPorts ?? [], strings);
  if (status.oomKill !== undefined) writeOomKill(writer, status.oomKill, status.openPorts !== undefined);
  return writer;
}

function flagsOf({ status, attempt, startAfterMs, leavingVersion, released, joinedTaskId }: Task): number {
  const { error, startedAtMs, container, meshAddr, ports, imagePorts } = status;
  return (
    (error === undefined ? 0 : FLAGS.error) +
    (startedAtMs === undefined ? 0 : FLAGS.startedAt) +
    (container === undefined ? 0 : containerFlags(container)) +
    (meshAddr === undefined ? 0 : FLAGS.meshAddr) +
    (ports === undefined ? 0 : FLAGS.ports) +
    (imagePorts === undefined ? 0 : FLAGS.imagePorts) +
    (status.fault === undefined ? 0 : FLAGS.fault) +
    (status.passesTraffic === undefined
      ? 0
      : FLAGS[status.passesTraffic ? 'passesTraffic' : 'failsTraffic']) +
    (status.hasListened === undefined ? 0 : FLAGS[status.hasListened ? 'hasListened' : 'hasNotListened']) +
    (status.writes === undefined ? 0 : FLAGS.writes) +
    (status.hasWrittenFiles === undefined
      ? 0
      : FLAGS[status.hasWrittenFiles ? 'hasWrittenFiles' : 'hasNoWrittenFiles']) +
    (attempt === undefined ? 0 : FLAGS.attempt) +
    (startAfterMs === undefined ? 0 : FLAGS.startAfter) +
    (leavingVersion === undefined ? 0 : FLAGS.leavingVersion) +
    (joinedTaskId === undefined ? 0 : FLAGS.joinedTask) +
    (released === undefined ? 0 : released ? FLAGS.released : FLAGS.unreleased)
  );
}

function containerFlags({ id, pid, exitCode }: NonNullable<TaskStatus['container']>): number {
  return (
    FLAGS.container +
    (isHexId(id) ? FLAGS.containerHex : 0) +
    (pid === undefined ? 0 : FLAGS.pid) +
    (exitCode === undefined ? 0 : FLAGS.exitCode)
  );
}

/** Much faster than a regular expression; called for every task update. */
function isHexId(id: string): boolean {
  if (id.length !== 2 * CONTAINER_ID_BYTES) return false;
  for (let char = 0; char < id.length; char++) {
    const code = id.charCodeAt(char);
    if (code < ZERO || code > F || (code > NINE && code < A)) return false;
  }
  return true;
}

function writeStatus(status: TaskStatus, flags: number): void {
  const { atMs, error, startedAtMs, container, meshAddr, ports } = status;
  if (error !== undefined) writer.text(error);
  if (startedAtMs !== undefined) writer.signed(startedAtMs - atMs);
  if (container !== undefined) {
    if (flags & FLAGS.containerHex) writer.hex(container.id);
    else writer.text(container.id);
    if (container.pid !== undefined) writer.count(container.pid);
    if (container.exitCode !== undefined) writer.signed(container.exitCode);
  }
  if (meshAddr !== undefined) writer.text(meshAddr);
  if (ports !== undefined) writer.text(JSON.stringify(ports));
}

function writeNetworks(networks: readonly NetworkAttachment[], strings: StringTable): void {
  writer.count(networks.length);
  // An iterator over a frozen array is slow, also over an empty one.
  if (networks.length === 0) return;
  for (const { networkId, addresses, aliases } of networks) {
    writeString(networkId, strings);
    writer.count(addresses.length * 2 + (aliases === undefined ? 0 : 1));
    for (const address of addresses) writer.text(address);
    if (aliases !== undefined) writeStrings(aliases, strings);
  }
}

function writeStrings(texts: readonly string[], strings: StringTable): void {
  writer.count(texts.length);
  for (const text of texts) writeString(text, strings);
}

function readStrings(strings: StringTable): readonly string[] {
  const texts: string[] = [];
  for (let left = reader.count(); left > 0; left--) texts.push(readString(strings));
  return Object.freeze(texts);
}

function writeCounts(counts: readonly number[]): void {
  writer.count(counts.length);
  for (const count of counts) writer.count(count);
}

function readCounts(): readonly number[] {
  return Object.freeze(Array.from({ length: reader.count() }, () => reader.count()));
}

/** Writes the id of an interned string plus one, or 0 followed by the text. */
function writeString(text: string, strings: StringTable): void {
  const number = strings.idOf(text);
  writer.count(number === undefined ? 0 : number + 1);
  if (number === undefined) writer.text(text);
}

function readString(strings: StringTable): string {
  const number = reader.count();
  return number === 0 ? reader.text() : strings.textOf(number - 1);
}

/** Allows setting optional fields one by one, which is much faster than spreading objects. */
type Mutable<T> = { -readonly [Key in keyof T]: T[Key] };

/** Decodes a task from its columns (`head`) and its body at offset `at`. The result is deeply frozen. */
export function decodeTask(
  head: TaskHead,
  bytes: Buffer,
  at: number,
  length: number,
  strings: StringTable,
): Task {
  reader.restart(bytes, at);
  const flags = reader.count();
  const version = reader.count();
  const createdAtMs = reader.count();
  const updatedAtMs = createdAtMs + reader.signed();
  const { id, serviceId, specVersion, slot, nodeId, desired, state } = head;
  const status = readStatus(flags, state, createdAtMs + reader.signed(), strings);
  const task: Mutable<Task> = {
    id,
    serviceId,
    specVersion,
    slot,
    desired,
    status,
    networks: NO_NETWORKS,
    version,
    createdAtMs,
    updatedAtMs,
  };
  if (nodeId !== undefined) task.nodeId = nodeId;
  if (flags >= FLAGS.attempt) readRare(task, flags);
  task.networks = readNetworks(strings);
  if (flags & FLAGS.imagePorts) status.imagePorts = readCounts();
  if (flags & FLAGS.joinedTask) task.joinedTaskId = reader.text() as TaskId;
  if (flags & FLAGS.fault) status.fault = reader.text() as TaskFault;
  if (flags & (FLAGS.passesTraffic | FLAGS.failsTraffic))
    status.passesTraffic = (flags & FLAGS.passesTraffic) !== 0;
  if (flags & (FLAGS.hasListened | FLAGS.hasNotListened))
    status.hasListened = (flags & FLAGS.hasListened) !== 0;
  if (flags & (FLAGS.hasWrittenFiles | FLAGS.hasNoWrittenFiles))
    status.hasWrittenFiles = (flags & FLAGS.hasWrittenFiles) !== 0;
  if (flags & FLAGS.writes) status.writes = Object.freeze(JSON.parse(reader.text()).map(Object.freeze));
  if (reader.skip(0) < at + length) Object.assign(status, readEnd(at + length, strings));
  Object.freeze(status);
  return Object.freeze(task);
}

function readEnd(end: number, strings: StringTable): Pick<TaskStatus, 'openPorts' | 'oomKill'> {
  const openPorts = readStrings(strings);
  if (reader.skip(0) === end) return { openPorts };
  const { oomKill, hasOpenPorts } = readOomKill(reader);
  return hasOpenPorts ? { openPorts, oomKill } : { oomKill };
}

function readStatus(
  flags: number,
  state: TaskStatus['state'],
  atMs: number,
  strings: StringTable,
): Mutable<TaskStatus> {
  const status: Mutable<TaskStatus> = { state, atMs, message: readString(strings) };
  if (flags & FLAGS.error) status.error = reader.text();
  if (flags & FLAGS.startedAt) status.startedAtMs = atMs + reader.signed();
  if (flags & FLAGS.container) status.container = readContainer(flags);
  if (flags & FLAGS.meshAddr) status.meshAddr = reader.text();
  if (flags & FLAGS.ports) status.ports = readPorts();
  return status;
}

type Container = NonNullable<TaskStatus['container']>;

function readContainer(flags: number): Container {
  const id = flags & FLAGS.containerHex ? reader.hex(CONTAINER_ID_BYTES) : reader.text();
  const container: Mutable<Container> = { id };
  if (flags & FLAGS.pid) container.pid = reader.count();
  if (flags & FLAGS.exitCode) container.exitCode = reader.signed();
  return Object.freeze(container);
}

function readPorts(): readonly PortConfig[] {
  const ports = JSON.parse(reader.text()) as PortConfig[];
  return Object.freeze(ports.map((port) => Object.freeze(port)));
}

function readRare(task: Mutable<Task>, flags: number): void {
  if (flags & FLAGS.attempt) task.attempt = reader.count();
  if (flags & FLAGS.startAfter) task.startAfterMs = reader.count();
  if (flags & FLAGS.leavingVersion) task.leavingVersion = reader.count();
  if (flags & (FLAGS.released | FLAGS.unreleased)) task.released = (flags & FLAGS.released) > 0;
}

function readNetworks(strings: StringTable): readonly NetworkAttachment[] {
  const count = reader.count();
  if (count === 0) return NO_NETWORKS;
  const networks: NetworkAttachment[] = [];
  while (networks.length < count) networks.push(readNetwork(strings));
  return Object.freeze(networks);
}

function readNetwork(strings: StringTable): NetworkAttachment {
  const networkId = readString(strings) as NetworkId;
  const addressesAndMore = reader.count();
  const addresses: string[] = [];
  for (let left = addressesAndMore >> 1; left > 0; left--) addresses.push(reader.text());
  const network: Mutable<NetworkAttachment> = { networkId, addresses: Object.freeze(addresses) };
  if (addressesAndMore % 2 === 1) network.aliases = readStrings(strings);
  return Object.freeze(network);
}
