import { closeSync } from 'node:fs';
import { rawSocket, SOCKET_CONSTANTS } from '../sys.ts';
import { AF_INET } from './netlink.ts';
import { socketAddress } from './procnet.ts';

const SOCK_STREAM = 1;
const SOL_SOCKET = 1;
const SO_REUSEADDR = 2;
const SO_REUSEPORT = 15;

/** Opens a TCP socket at an IPv4 address and port. Returns its descriptor; throws EADDRINUSE if the port is taken. */
export function openTcpSocket(address: string, port: number): number {
  // With SO_REUSEADDR, closed connections of an earlier server do not block the port.
  return openSocket(SOCK_STREAM, SO_REUSEADDR, socketAddress(address, port));
}

/**
 * Opens `count` UDP sockets at one IPv4 address and port. The source address modulo `count` selects the socket, so a sender
 * that floods the port fills only one queue. Use a prime for `count`, because sender addresses often have a common factor.
 * Returns the descriptors; throws EADDRINUSE if another program uses the port.
 */
export function openUdpQueues(address: string, port: number, count: number): number[] {
  const sockets: number[] = [];
  try {
    for (let i = 0; i < count; i++)
      sockets.push(openSocket(SOCKET_CONSTANTS.DGRAM, SO_REUSEPORT, socketAddress(address, port)));
    rawSocket.chooseByFilter(sockets[0] as number, senderFilter(count));
    return sockets;
  } catch (error) {
    for (const socket of sockets) closeSync(socket);
    throw error;
  }
}

function openSocket(type: number, option: number, address: Buffer): number {
  const { NONBLOCK, CLOEXEC } = SOCKET_CONSTANTS;
  const socket = rawSocket.open(AF_INET, type | NONBLOCK | CLOEXEC, 0);
  try {
    rawSocket.setOption(socket, SOL_SOCKET, option, 1);
    rawSocket.bind(socket, address);
    return socket;
  } catch (error) {
    closeSync(socket);
    throw error;
  }
}

/** Instructions of classic BPF (linux/filter.h). */
const BPF = { LOAD_WORD: 0x20, MODULO: 0x94, RETURN: 0x16 } as const;
/** Offset of the source address in the IP header, from SKF_NET_OFF. */
const SOURCE_ADDRESS = 0xfff00000 + 12;

/** Returns a program that computes the number of the socket: the source address modulo `count`. */
function senderFilter(count: number): Buffer {
  const steps = [
    [BPF.LOAD_WORD, SOURCE_ADDRESS],
    [BPF.MODULO, count],
    [BPF.RETURN, 0],
  ] as const;
  // struct sock_filter: code (2 bytes), two jumps, value (4 bytes).
  const program = Buffer.alloc(8 * steps.length);
  for (const [i, [code, value]] of steps.entries()) {
    program.writeUInt16LE(code, 8 * i);
    program.writeUInt32LE(value, 8 * i + 4);
  }
  return program;
}
