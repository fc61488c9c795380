/**
 * Deletes connection tracking entries. Without that, the kernel would keep sending a client's packets to a task
 * that has ended. The program `conntrack` lists the entries, because reading the kernel's table takes tens of
 * milliseconds; netlink deletes the selected ones.
 */
import { closeSync } from 'node:fs';
import { constants } from 'node:os';
import { setImmediate as breathe } from 'node:timers/promises';
import type { Clock } from '#proto/base/clock.ts';
import { ipBytes, isIpv4, isIpv6 } from '#proto/base/ip.ts';
import { atPort, type FlowKind, RESET_MARK, type Tuple, treatmentOf } from '#proto/types/flows.ts';
import { inNetworkNamespace, rawSocket, SyscallError } from '../sys.ts';
import { runProgram } from './net-program.ts';
import { AF_NETLINK, attribute, errnoIn, netlinkMessage, SOCK_RAW_CLOEXEC } from './netlink.ts';
import { readSetting } from './netns.ts';
import { sendSynAck } from './tcp-reset.ts';

/** The reply direction of a connection tracking entry. Its source is the task's address. */
export interface Flow extends Tuple {
  readonly protocol: number;
  /** Only for TCP, such as `ESTABLISHED`. */
  readonly state?: string | undefined;
  readonly mark?: number | undefined;
  readonly zone: number;
  /** The kernel's id of the entry; undefined if it was not listed. */
  readonly id: number | undefined;
}

export interface ListedFlow extends Flow {
  readonly original: Tuple;
}

/** Selects entries whatever address their replies come from. */
export interface FlowFilter {
  readonly families: readonly ('ipv4' | 'ipv6')[];
  matches(flow: ListedFlow): boolean;
}

/** Arguments with which `conntrack` selects the entries. */
const SELECTIONS: Readonly<Record<FlowKind, readonly string[]>> = {
  all: [],
  ended: [],
  lost: [],
  udp: ['-p', 'udp'],
  'closed tcp': ['-p', 'tcp', '--state', 'TIME_WAIT'],
};
/** Listing this many entries takes about a tenth of a second. */
const ENTRIES_COUNTED_MAX = 50_000;
/** Number of deletions before the event loop runs again. */
const DELETIONS_AT_ONCE = 500;
const RESETS_AT_ONCE = 100;

/**
 * Ends a network namespace's entries of one kind whose replies come from these addresses, or that match `more`. Returns their
 * number.
 */
export async function forgetFlows(
  netns: string | undefined,
  kind: FlowKind,
  addresses: ReadonlySet<string>,
  modules: { readonly clock: Pick<Clock, 'timer'> },
  more?: FlowFilter,
): Promise<number> {
  // Skip namespaces without entries: listing reads a table that all namespaces share.
  if (readSetting(netns, 'net/netfilter/nf_conntrack_count') === 0) return 0;
  let count = 0;
  for (const family of ['ipv4', 'ipv6'] as const) {
    const own = ofFamily(addresses, family);
    const hasMore = more?.families.includes(family) === true;
    if (own.length === 0 && !hasMore) continue;
    const [first = ''] = own;
    const filter = !hasMore && own.length === 1 && (isIpv4(first) || isIpv6(first)) ? ['-r', first] : [];
    const argv = ['conntrack', '-f', family, '-L', '-o', 'id', ...SELECTIONS[kind], ...filter] as const;
    const { stdout } = await runProgram(netns, [...argv], '', modules);
    const flows = parseFlows(stdout).filter(
      (flow) =>
        addresses.has(flow.source) ||
        addresses.has(atPort(flow.source, flow.sourcePort)) ||
        more?.matches(flow),
    );
    if (flows.length > 0) await endFlows(netns, kind, flows);
    count += flows.length;
  }
  return count;
}

async function endFlows(netns: string | undefined, kind: FlowKind, flows: readonly Flow[]): Promise<void> {
  try {
    await resetFlows(
      netns,
      flows.filter((flow) => treatmentOf(kind, flow).resets),
    );
  } finally {
    await deleteFlows(
      netns,
      flows.filter((flow) => treatmentOf(kind, flow).deletes),
    );
  }
}

async function resetFlows(netns: string | undefined, flows: readonly Flow[]): Promise<void> {
  for (let i = 0; i < flows.length; i += RESETS_AT_ONCE) {
    const send = (): void => {
      for (const flow of flows.slice(i, i + RESETS_AT_ONCE)) sendSynAck(flow, RESET_MARK);
    };
    if (netns === undefined) send();
    else inNetworkNamespace(netns, send);
    await breathe();
  }
}

/**
 * Counts the established TCP connections to each of these task addresses in a network namespace. Returns undefined if the
 * namespace has more than ENTRIES_COUNTED_MAX entries.
 */
export async function countConnections(
  netns: string | undefined,
  addresses: ReadonlySet<string>,
  modules: { readonly clock: Pick<Clock, 'timer'> },
): Promise<ReadonlyMap<string, number> | undefined> {
  const counts = new Map<string, number>();
  const entries = readSetting(netns, 'net/netfilter/nf_conntrack_count') ?? 0;
  if (entries > ENTRIES_COUNTED_MAX) return undefined;
  if (addresses.size === 0 || entries === 0) return counts;
  for (const family of ['ipv4', 'ipv6'] as const) {
    if (ofFamily(addresses, family).length === 0) continue;
    const argv = ['conntrack', '-f', family, '-L', '-p', 'tcp', '--state', 'ESTABLISHED'] as const;
    const { stdout } = await runProgram(netns, argv, '', modules);
    for (const { source } of parseFlows(stdout))
      if (addresses.has(source)) counts.set(source, (counts.get(source) ?? 0) + 1);
  }
  return counts;
}

function ofFamily(addresses: Iterable<string>, family: 'ipv4' | 'ipv6'): string[] {
  return [...addresses].filter((address) => address.includes(':') === (family === 'ipv6'));
}

/** Parses the output of `conntrack -L`; ignores entries without ports. */
export function parseFlows(text: string): ListedFlow[] {
  const pattern =
    /^\w+\s+(\d+).*? (src=\S+ dst=\S+ sport=\d+ dport=\d+).* (src=\S+ dst=\S+ sport=\d+ dport=\d+)(.*)$/gm;
  return [...text.matchAll(pattern)].map(([line, protocol, original = '', reply = '', rest = '']) => ({
    protocol: Number(protocol),
    state: /^tcp[\s\d]+([A-Z_]+)/.exec(line)?.[1],
    mark: numberAfter(/ mark=(\d+)/, rest),
    ...parseTuple(reply),
    original: parseTuple(original),
    zone: numberAfter(/ zone(?:-reply)?=(\d+)/, rest) ?? 0,
    id: numberAfter(/ id=(\d+)/, rest),
  }));
}

function parseTuple(text: string): Tuple {
  const [, source = '', , destination = '', , from, , to] = text.split(/[ =]/);
  return { source, destination, sourcePort: Number(from), destinationPort: Number(to) };
}

function numberAfter(name: RegExp, text: string): number | undefined {
  const digits = name.exec(text)?.[1];
  return digits === undefined ? undefined : Number(digits);
}

const NETLINK_NETFILTER = 12;

export async function deleteFlows(netns: string | undefined, flows: readonly Flow[]): Promise<void> {
  const open = (): number => rawSocket.open(AF_NETLINK, SOCK_RAW_CLOEXEC, NETLINK_NETFILTER);
  const socket = netns === undefined ? open() : inNetworkNamespace(netns, open);
  try {
    for (let i = 0; i < flows.length; i += DELETIONS_AT_ONCE) {
      for (const flow of flows.slice(i, i + DELETIONS_AT_ONCE)) deleteFlow(socket, flow);
      await breathe();
    }
  } finally {
    closeSync(socket);
  }
}

const answer = Buffer.alloc(4_096);

/** Deletes one entry. The kernel answers before send() returns. An entry that has expired meanwhile is no error. */
function deleteFlow(socket: number, flow: Flow): void {
  rawSocket.send(socket, deleteMessage(flow));
  rawSocket.receive(socket, answer);
  const errno = errnoIn(answer);
  if (errno !== 0 && errno !== constants.errno.ENOENT)
    throw new SyscallError('ctnetlink delete', errno, `${flow.source} to ${flow.destination}`);
}

/** Netlink message type: subsystem ctnetlink (1), message IPCTNL_MSG_CT_DELETE (2). */
const CT_DELETE = (1 << 8) | 2;
const NESTED = 0x8000;
/** Attribute type of the reply tuple: the addresses and ports of the reply direction. */
const CTA_TUPLE_REPLY = 2;
/** Attribute type of an entry's id. */
const CTA_ID = 12;
/** Address family number, and the attribute types for source and destination addresses. */
const IPV4 = { family: 2, source: 1, destination: 2 } as const;
const IPV6 = { family: 10, source: 3, destination: 4 } as const;

/**
 * Builds the message that deletes an entry (linux/netfilter/nfnetlink_conntrack.h). It gives both the reply tuple, which has
 * the task's address, and the id. Since the listing, the client may have reconnected from the same port to another task,
 * even one with the same address, and that connection must survive. The id alone is not enough: the kernel reuses ids.
 */
export function deleteMessage(flow: Flow): Buffer {
  const { family, ...kinds } = flow.source.includes(':') ? IPV6 : IPV4;
  const ip = attribute(
    NESTED | 1,
    Buffer.concat([
      attribute(kinds.source, ipBytes(flow.source)),
      attribute(kinds.destination, ipBytes(flow.destination)),
    ]),
  );
  const ports = [
    attribute(1, Buffer.from([flow.protocol])),
    attribute(2, bigEndian16(flow.sourcePort)),
    attribute(3, bigEndian16(flow.destinationPort)),
  ];
  const zone = flow.zone === 0 ? [] : [attribute(3, bigEndian16(flow.zone))];
  const answers = attribute(
    NESTED | CTA_TUPLE_REPLY,
    Buffer.concat([ip, attribute(NESTED | 2, Buffer.concat(ports)), ...zone]),
  );
  const id = flow.id === undefined ? [] : [attribute(CTA_ID, bigEndian32(flow.id))];
  return netlinkMessage(CT_DELETE, 0, Buffer.from([family, 0, 0, 0]), [answers, ...id]);
}

function bigEndian16(value: number): Buffer {
  return Buffer.from([value >> 8, value & 255]);
}

function bigEndian32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes;
}
