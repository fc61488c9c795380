import { closeSync } from 'node:fs';
import { constants } from 'node:os';
import { lastErrno } from '../../core/linux/c-library.ts';
import { rawSocket, SOCKET_CONSTANTS } from '../../core/linux/sys.ts';
import { type FixedMemory, fixedMemory, native } from './native.ts';

/*
 * A UDP socket that sends and receives many datagrams per system call (UDP_SEGMENT and UDP_GRO). Numbers and structures:
 * udp(7), socket(7), ip(7), linux/udp.h.
 */

const AF_INET = 2;
const SOL_SOCKET = 1;
const SOL_UDP = 17;
const IPPROTO_IP = 0;
const UDP_SEGMENT = 103;
const UDP_GRO = 104;
const SO_SNDBUFFORCE = 32;
const SO_RCVBUFFORCE = 33;
/** Allows fragmentation of datagrams that exceed the path MTU, as VXLAN devices do. */
const IP_MTU_DISCOVER = 10;
const IP_PMTUDISC_DONT = 0;
/** Sizes of the socket's receive and send buffers. */
const RECEIVE_BYTES = 8 << 20;
const SEND_BYTES = 4 << 20;

const ADDRESS_BYTES = 16;
const CONTROL_BYTES = 64;
const VECTOR = { base: 0, length: 8, bytes: 16 } as const;
/** `struct msghdr` on 64-bit machines. */
const MESSAGE = {
  nameLength: 8,
  vector: 16,
  vectors: 24,
  control: 32,
  controlLength: 40,
  bytes: 56,
} as const;
/** `struct cmsghdr` with one value. */
const CONTROL = { length: 0, level: 8, type: 12, value: 16, sizeBytes: 18, paddedBytes: 24 } as const;

/** A batch of datagrams from one sender, all of `size` bytes except the last one. */
export interface Batch {
  /** IPv4 address as a number. */
  readonly from: number;
  readonly length: number;
  readonly size: number;
}

/** Returns the `struct sockaddr_in` of an IPv4 address. */
export function socketAddress(ip: string, port: number): Buffer {
  const address = Buffer.alloc(ADDRESS_BYTES);
  address.writeUInt16LE(AF_INET, 0);
  address.writeUInt16BE(port, 2);
  address.set(ip.split('.').map(Number), 4);
  return address;
}

export class BatchSocket implements Disposable {
  readonly descriptor: number;
  readonly #sending: Message;
  readonly #receiving: Message;

  /** Sends from the memory `out` and receives into the memory `into`. */
  constructor(address: Uint8Array, out: FixedMemory, into: FixedMemory) {
    this.#sending = new Message(out);
    this.#receiving = new Message(into);
    this.descriptor = rawSocket.open(
      AF_INET,
      SOCKET_CONSTANTS.DGRAM | SOCKET_CONSTANTS.NONBLOCK | SOCKET_CONSTANTS.CLOEXEC,
      0,
    );
    try {
      rawSocket.setOption(this.descriptor, SOL_SOCKET, SO_RCVBUFFORCE, RECEIVE_BYTES);
      rawSocket.setOption(this.descriptor, SOL_SOCKET, SO_SNDBUFFORCE, SEND_BYTES);
      rawSocket.setOption(this.descriptor, SOL_UDP, UDP_GRO, 1);
      rawSocket.setOption(this.descriptor, IPPROTO_IP, IP_MTU_DISCOVER, IP_PMTUDISC_DONT);
      rawSocket.bind(this.descriptor, address);
    } catch (error) {
      closeSync(this.descriptor);
      throw error;
    }
  }

  /** Sends the first `length` bytes of the memory as datagrams of `size` bytes. Returns false if some were dropped. */
  send(to: Buffer, length: number, size: number): boolean {
    const message = this.#sending;
    to.copy(message.name.bytes);
    if (message.send(this.descriptor, 0, length, length > size ? size : 0)) return true;
    if (length <= size || isBusy(lastErrno())) return false;
    // The device cannot segment a batch, or the path MTU is too small: send datagrams singly, which allows fragments.
    let isSent = true;
    for (let at = 0; at < length; at += size)
      isSent = message.send(this.descriptor, at, Math.min(size, length - at), 0) && isSent;
    return isSent;
  }

  /** Receives the next batch; undefined if none has arrived. */
  receive(): Batch | undefined {
    const { name, control, header, address } = this.#receiving;
    header.writeUInt32LE(ADDRESS_BYTES, MESSAGE.nameLength);
    header.writeBigUInt64LE(BigInt(CONTROL_BYTES), MESSAGE.controlLength);
    const length = Number(native.recvmsg(this.descriptor, address, 0));
    if (length < 0) return undefined;
    const isBatch =
      header.readUInt32LE(MESSAGE.controlLength) >= CONTROL.value + 4 &&
      control.bytes.readInt32LE(CONTROL.type) === UDP_GRO;
    const size = isBatch ? control.bytes.readInt32LE(CONTROL.value) : 0;
    return { from: name.bytes.readUInt32BE(4), length, size: size > 0 ? size : length };
  }

  [Symbol.dispose](): void {
    closeSync(this.descriptor);
  }
}

function isBusy(errno: number): boolean {
  return errno === constants.errno.EAGAIN || errno === constants.errno.ENOBUFS;
}

/** A `struct msghdr` for one piece of memory. */
class Message {
  readonly name = fixedMemory(ADDRESS_BYTES);
  readonly control = fixedMemory(CONTROL_BYTES);
  readonly header: Buffer;
  readonly address: number;
  readonly #vector = fixedMemory(VECTOR.bytes);
  readonly #data: number;

  constructor(data: FixedMemory) {
    const header = fixedMemory(MESSAGE.bytes);
    this.header = header.bytes;
    this.address = header.address;
    this.#data = data.address;
    this.header.writeBigUInt64LE(BigInt(this.name.address), 0);
    this.header.writeUInt32LE(ADDRESS_BYTES, MESSAGE.nameLength);
    this.header.writeBigUInt64LE(BigInt(this.#vector.address), MESSAGE.vector);
    this.header.writeBigUInt64LE(1n, MESSAGE.vectors);
    this.header.writeBigUInt64LE(BigInt(this.control.address), MESSAGE.control);
    this.#vector.bytes.writeBigUInt64LE(BigInt(data.address), VECTOR.base);
    this.#vector.bytes.writeBigUInt64LE(BigInt(data.bytes.length), VECTOR.length);
    this.control.bytes.writeBigUInt64LE(BigInt(CONTROL.sizeBytes), CONTROL.length);
    this.control.bytes.writeInt32LE(SOL_UDP, CONTROL.level);
    this.control.bytes.writeInt32LE(UDP_SEGMENT, CONTROL.type);
  }

  /** Sends `length` bytes from this position, cut into datagrams of `size` bytes unless that is 0. */
  send(descriptor: number, at: number, length: number, size: number): boolean {
    this.#vector.bytes.writeBigUInt64LE(BigInt(this.#data + at), VECTOR.base);
    this.#vector.bytes.writeUInt32LE(length, VECTOR.length);
    this.header.writeUInt32LE(size === 0 ? 0 : CONTROL.paddedBytes, MESSAGE.controlLength);
    this.control.bytes.writeUInt16LE(size, CONTROL.value);
    return Number(native.sendmsg(descriptor, this.address, 0)) >= 0;
  }
}
