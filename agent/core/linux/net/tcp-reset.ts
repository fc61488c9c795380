/*
 * Makes the client of a TCP connection send a packet, which nftables answers with a reset (agent/net/plan/lost/resets.ts).
 *
 * A reset needs the connection's sequence number, which only the client still knows. It tells that number in the
 * acknowledgment with which it responds to an unexpected SYN (RFC 5961, section 4). Connection tracking, also that of a router
 * on the way, takes a SYN-ACK for a retransmission: it translates it, and does not check its numbers.
 */

import { closeSync } from 'node:fs';
import { ipBytes, isIpv6 } from '#proto/base/ip.ts';
import type { Tuple } from '#proto/types/flows.ts';
import { rawSocket, SyscallError } from '../sys.ts';
import { AF_INET, AF_INET6, SOCK_RAW_CLOEXEC } from './netlink.ts';
import { socketAddress, socketAddress6 } from './procnet.ts';

const [IPPROTO_TCP, IPPROTO_RAW] = [6, 255];
const [SOL_SOCKET, SO_MARK] = [1, 36];
const TCP_BYTES = 20;
const SYN_ACK = 0x12;
const HOPS = 64;
/** The client has no route any more, or a filter or a full queue has dropped the packet. */
const UNDELIVERED = ['ENETUNREACH', 'EHOSTUNREACH', 'EPERM', 'ENOBUFS'];

/** Sends a SYN-ACK with a firewall mark in the server's name, in the current network namespace. */
export function sendSynAck(reply: Tuple, mark: number): void {
  const isV6 = isIpv6(reply.source);
  const socket = rawSocket.open(isV6 ? AF_INET6 : AF_INET, SOCK_RAW_CLOEXEC, IPPROTO_RAW);
  try {
    rawSocket.setOption(socket, SOL_SOCKET, SO_MARK, mark);
    rawSocket.connect(socket, (isV6 ? socketAddress6 : socketAddress)(reply.destination, 0));
    rawSocket.send(socket, synAck(reply));
  } catch (error) {
    if (!(error instanceof SyscallError && UNDELIVERED.includes(error.code))) throw error;
  } finally {
    closeSync(socket);
  }
}

/** The kernel fills in the length, id and checksum of an IPv4 header. */
function synAck({ source, destination, sourcePort, destinationPort }: Tuple): Buffer {
  const start = isIpv6(source)
    ? [0x60, 0, 0, 0, 0, TCP_BYTES, IPPROTO_TCP, HOPS]
    : [0x45, 0, 0, 0, 0, 0, 0, 0, HOPS, IPPROTO_TCP, 0, 0];
  const addresses = Buffer.concat([ipBytes(source), ipBytes(destination)]);
  const tcp = Buffer.alloc(TCP_BYTES);
  tcp.writeUInt16BE(sourcePort, 0);
  tcp.writeUInt16BE(destinationPort, 2);
  tcp.set([(TCP_BYTES / 4) << 4, SYN_ACK], 12);
  tcp.writeUInt16BE(checksumOf(Buffer.concat([addresses, Buffer.of(0, IPPROTO_TCP, 0, TCP_BYTES), tcp])), 16);
  return Buffer.concat([Buffer.from(start), addresses, tcp]);
}

/** RFC 1071. */
function checksumOf(bytes: Buffer): number {
  let sum = 0;
  for (let at = 0; at < bytes.length; at += 2) sum += bytes.readUInt16BE(at);
  return 0xffff - (sum % 0xffff || 0xffff);
}
