/** Reads the sockets of a process's network namespace from /proc/PID/net. */
import { closeSync, readlinkSync } from 'node:fs';
import { ipBytes } from '#proto/base/ip.ts';
import { maybeReadText } from '../files/maybe-read.ts';
import { rawSocket, SyscallError } from '../sys.ts';

/** ESTABLISHED, SYN_RECV, and CLOSE_WAIT: a client that has closed its half may still wait for the answer. */
const OPEN_STATES: readonly number[] = [0x01, 0x03, 0x08];
const SYN_SENT = 0x02;
const LISTENING = 0x0a;

export interface SocketRow {
  /** IPv4 addresses in dotted notation; IPv6 addresses as the 32 hexadecimal digits of the file. */
  readonly address: string;
  readonly port: number;
  /** In the form of `address`. */
  readonly remoteAddress: string;
  readonly state: number;
  /** Received bytes that the program has not read yet. */
  readonly unreadBytes: number;
  readonly inode: number;
}

export interface InboundConnections {
  readonly open: number;
  /** Number of connections with received data that the program has not read. */
  readonly unread: number;
}

/** A process id, or `self`. */
type Pid = number | 'self';

/**
 * Counts the inbound IPv4 and IPv6 connections to these TCP ports, and the SCTP associations with these SCTP ports.
 * `isClient` selects TCP connections by their remote address.
 */
export function inboundConnections(
  pid: number,
  ports: Readonly<Record<'tcp' | 'sctp', ReadonlySet<number>>>,
  isClient: (address: string) => boolean = () => true,
): InboundConnections {
  const tcp = ['tcp', 'tcp6'].flatMap((file) => socketRows(pid, file));
  const associations = parseAssociations(maybeReadText(`/proc/${pid}/net/sctp/assocs`) ?? '');
  const open = [
    ...tcp.filter(
      (row) => OPEN_STATES.includes(row.state) && ports.tcp.has(row.port) && isClient(row.remoteAddress),
    ),
    ...associations.filter(({ state, port }) => state === ASSOCIATION_ESTABLISHED && ports.sctp.has(port)),
  ];
  return { open: open.length, unread: open.filter(({ unreadBytes }) => unreadBytes > 0).length };
}

const ASSOCIATION_ESTABLISHED = 3;

/** Parses the rows of /proc/net/sctp/assocs (net/sctp/proc.c). */
export function parseAssociations(text: string): Omit<SocketRow, 'address' | 'remoteAddress' | 'inode'>[] {
  return text
    .split('\n')
    .slice(1)
    .filter((line) => line.trim() !== '')
    .map((line) => {
      // Association, socket, type, state of the socket, state, bucket, id, bytes to send and to read, user, inode, port, …
      const columns = line.trim().split(/\s+/).map(Number);
      const [state = 0, unreadBytes = 0, port = 0] = [columns[4], columns[8], columns[11]];
      return { state, unreadBytes, port };
    });
}

/** Returns the SCTP ports of sockets that accept associations, from /proc/PID/net/sctp/eps. */
export function listeningSctpPorts(pid: number): ReadonlySet<number> {
  const rows = (maybeReadText(`/proc/${pid}/net/sctp/eps`) ?? '').split('\n').slice(1);
  // Endpoint, socket, type, state of the socket, bucket, port, …
  const columns = rows.map((line) => line.trim().split(/\s+/).map(Number));
  return new Set(columns.flatMap(([, , , state, , port]) => (state === LISTENING && port ? [port] : [])));
}

/** The form of ::1 in /proc/net/tcp6. */
const LOOPBACK6 = '00000000000000000000000001000000';

/** Returns the TCP ports that other machines can reach: those of listening sockets that are not bound to loopback. */
export function listeningPorts(pid: number): ReadonlySet<number> {
  const reached = openSockets(pid, 'tcp').filter(({ address }) => bindingOf(address) !== 'loopback');
  return new Set(reached.map(({ port }) => port));
}

/** Returns at which addresses of its namespace a socket with this local address is reached. */
export function bindingOf(address: string): 'all' | 'loopback' | 'one' {
  if (address.startsWith('127.') || address === LOOPBACK6) return 'loopback';
  return /^[0.]+$/.test(address) ? 'all' : 'one';
}

/** Returns listening TCP sockets or bound UDP sockets. */
export function openSockets(pid: Pid, protocol: 'tcp' | 'udp'): SocketRow[] {
  const rows = [protocol, `${protocol}6`].flatMap((file) => socketRows(pid, file));
  return protocol === 'udp' ? rows : rows.filter((row) => row.state === LISTENING);
}

/** Whether an IPv4 connection in a process's namespace has come about, even if it is closing or closed. */
export function hasAnsweredSocket(pid: number): boolean {
  return socketRows(pid, 'tcp').some(({ state }) => state !== SYN_SENT && state !== LISTENING);
}

/** Whether a process is in the daemon's network namespace; false if it has ended. */
export function isInOwnNetwork(pid: number): boolean {
  try {
    return readlinkSync(`/proc/${pid}/ns/net`) === readlinkSync('/proc/self/ns/net');
  } catch {
    return false;
  }
}

const AF_INET = 2;
const AF_INET6 = 10;
const IPPROTO_IPV6 = 41;
const IPV6_V6ONLY = 26;
const SOCKET_TYPES = { tcp: 0x80001, udp: 0x80002 } as const;
const SOL_SOCKET = 1;
const SO_REUSEADDR = 2;

/**
 * Whether a server could bind this port at this address of the daemon's own namespace. Tries to bind it; an IPv6
 * address is tested without IPv4.
 */
export function canBind(protocol: 'tcp' | 'udp', address: string, port: number): boolean {
  const isIpv6 = address.includes(':');
  const socket = rawSocket.open(isIpv6 ? AF_INET6 : AF_INET, SOCKET_TYPES[protocol], 0);
  try {
    if (isIpv6) rawSocket.setOption(socket, IPPROTO_IPV6, IPV6_V6ONLY, 1);
    // Servers set this option too, so that closed connections of an earlier server do not block the port.
    if (protocol === 'tcp') rawSocket.setOption(socket, SOL_SOCKET, SO_REUSEADDR, 1);
    rawSocket.bind(socket, isIpv6 ? socketAddress6(address, port) : socketAddress(address, port));
    return true;
  } catch (error) {
    if (error instanceof SyscallError) return false;
    throw error;
  } finally {
    closeSync(socket);
  }
}

/** struct sockaddr_in */
export function socketAddress(address: string, port: number): Buffer {
  const bytes = Buffer.alloc(16);
  bytes.writeUInt16LE(AF_INET, 0);
  bytes.writeUInt16BE(port, 2);
  ipBytes(address).copy(bytes, 4);
  return bytes;
}

/** struct sockaddr_in6 */
export function socketAddress6(address: string, port: number): Buffer {
  const bytes = Buffer.alloc(28);
  bytes.writeUInt16LE(AF_INET6, 0);
  bytes.writeUInt16BE(port, 2);
  ipBytes(address).copy(bytes, 8);
  return bytes;
}

/** Columns: number, local address and port, remote address and port, state, bytes to send and to read, four others, inode. */
const SOCKET_ROW =
  /^ *\d+: ([0-9A-F]+):([0-9A-F]{4}) ([0-9A-F]+):[0-9A-F]{4} ([0-9A-F]{2}) [0-9A-F]+:([0-9A-F]+)(?: +\S+){4} +(\d+)/gm;

function socketRows(pid: Pid, file: string): SocketRow[] {
  return parseSockets(maybeReadText(`/proc/${pid}/net/${file}`) ?? '');
}

/** Parses the rows of /proc/net/tcp, udp, tcp6 and udp6. */
export function parseSockets(text: string): SocketRow[] {
  return [...text.matchAll(SOCKET_ROW)].map(([, address, port, remote, state, unread, inode]) => ({
    address: readable(address as string),
    port: Number.parseInt(port as string, 16),
    remoteAddress: readable(remote as string),
    state: Number.parseInt(state as string, 16),
    unreadBytes: Number.parseInt(unread as string, 16),
    inode: Number(inode),
  }));
}

/**
 * The file has an IPv4 address as one number in the machine's byte order. In an IPv4-mapped IPv6 address, that number is the
 * last 8 hex digits.
 */
function readable(hex: string): string {
  if (hex.length > 8 && !hex.startsWith('0000000000000000FFFF0000')) return hex;
  const bytes = hex.slice(-8).match(/../g) ?? [];
  return bytes
    .reverse()
    .map((byte) => Number.parseInt(byte, 16))
    .join('.');
}

/** Matches rows of the scope 00 in /proc/net/if_inet6: address, device, prefix length, scope, flags, name. */
const GLOBAL_ADDRESS6 = /^[0-9a-f]{32} [0-9a-f]+ [0-9a-f]+ 00 /m;

/** Whether the daemon's own namespace has an IPv6 address that other machines can reach. */
export function hasGlobalIpv6(): boolean {
  return GLOBAL_ADDRESS6.test(maybeReadText('/proc/self/net/if_inet6') ?? '');
}
