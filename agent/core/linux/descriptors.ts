import koffi from 'koffi';
import { rawSocket } from './sys.ts';

const SOL_SOCKET = 1;
const SCM_RIGHTS = 1;
/** Parts of the buffer that `socketMessage` returns, by their offset. */
const VECTOR = 56;
const CONTROL = 72;
const DESCRIPTORS = CONTROL + 16;
/** Offset of `msg_controllen`. */
const CONTROL_LENGTH = 40;

/** Sends data with descriptors, at most 253, to the peer of a unix socket (SCM_RIGHTS). */
export function sendDescriptors(fd: number, data: Uint8Array, descriptors: readonly number[]): void {
  const message = socketMessage(data, descriptors.length);
  message.writeBigUInt64LE(BigInt(16 + 4 * descriptors.length), CONTROL);
  message.writeInt32LE(SOL_SOCKET, CONTROL + 8);
  message.writeInt32LE(SCM_RIGHTS, CONTROL + 12);
  for (const [i, one] of descriptors.entries()) message.writeInt32LE(one, DESCRIPTORS + 4 * i);
  rawSocket.sendMessage(fd, message);
}

/**
 * Receives a message with up to `countMax` descriptors from the peer of a unix socket. Returns the descriptors, or
 * undefined if no message has arrived yet.
 */
export function receiveDescriptors(fd: number, countMax: number): number[] | undefined {
  const message = socketMessage(Buffer.alloc(256), countMax);
  if (!rawSocket.receiveMessage(fd, message)) return undefined;
  const hasAny = message.readBigUInt64LE(CONTROL_LENGTH) > 0n;
  const count = hasAny ? (Number(message.readBigUInt64LE(CONTROL)) - 16) / 4 : 0;
  return Array.from({ length: count }, (_, i) => message.readInt32LE(DESCRIPTORS + 4 * i));
}

/**
 * Returns a `struct msghdr` followed by the parts it points to: one iovec, space for descriptors, and the data. They share
 * one buffer, so that all of them stay allocated during the system call.
 */
function socketMessage(data: Uint8Array, descriptorCount: number): Buffer {
  const controlBytes = 16 + 8 * Math.ceil(descriptorCount / 2);
  const message = Buffer.alloc(CONTROL + controlBytes + data.length);
  message.set(data, CONTROL + controlBytes);
  const start = koffi.address(message);
  message.writeBigUInt64LE(start + BigInt(VECTOR), 16);
  message.writeBigUInt64LE(1n, 24);
  message.writeBigUInt64LE(start + BigInt(CONTROL), 32);
  message.writeBigUInt64LE(BigInt(controlBytes), CONTROL_LENGTH);
  message.writeBigUInt64LE(start + BigInt(CONTROL + controlBytes), VECTOR);
  message.writeBigUInt64LE(BigInt(data.length), VECTOR + 8);
  return message;
}
