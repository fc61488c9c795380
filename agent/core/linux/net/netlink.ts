/** Encodes and decodes netlink messages (RFC 3549). */

export const AF_NETLINK = 16;
export const AF_INET = 2;
export const AF_INET6 = 10;
export const SOCK_RAW_CLOEXEC = 0x80003;
export const HEADER_BYTES = 16;

/** Flags of requests (linux/netlink.h). */
export const NLM_F = {
  REQUEST: 1,
  ACK: 4,
  REPLACE: 0x100,
  EXCL: 0x200,
  CREATE: 0x400,
  APPEND: 0x800,
} as const;

/** Returns a request that the kernel acknowledges. `body` is the fixed structure that its message type starts with. */
export function netlinkMessage(
  type: number,
  flags: number,
  body: Uint8Array,
  attributes: readonly Buffer[],
): Buffer {
  const header = Buffer.alloc(HEADER_BYTES);
  const message = Buffer.concat([header, body, ...attributes]);
  message.writeUInt32LE(message.length, 0);
  message.writeUInt16LE(type, 4);
  message.writeUInt16LE(NLM_F.REQUEST | NLM_F.ACK | flags, 6);
  return message;
}

/** Returns an attribute: length, type and value, padded to four bytes. */
export function attribute(type: number, value: Uint8Array): Buffer {
  const bytes = Buffer.alloc(Math.ceil((4 + value.length) / 4) * 4);
  bytes.writeUInt16LE(4 + value.length, 0);
  bytes.writeUInt16LE(type, 2);
  bytes.set(value, 4);
  return bytes;
}

export function uint16(value: number): Buffer {
  const bytes = Buffer.alloc(2);
  bytes.writeUInt16LE(value);
  return bytes;
}

export function uint32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32LE(value);
  return bytes;
}

export function cString(text: string): Buffer {
  return Buffer.from(`${text}\0`);
}

/** Returns the address family of an IPv4 or IPv6 address. */
export function familyOf(address: string): number {
  return address.includes(':') ? AF_INET6 : AF_INET;
}

/** Clears the flag bits (nested, network byte order) in the type of an attribute. */
const TYPE_MASK = 0x3fff;

/** Returns the values of the attributes from a position to the end of a message, by type. */
export function attributesIn(message: Buffer, start: number): Map<number, Buffer> {
  const found = new Map<number, Buffer>();
  for (let at = start; at + 4 <= message.length;) {
    const length = message.readUInt16LE(at);
    if (length < 4 || at + length > message.length) break;
    found.set(message.readUInt16LE(at + 2) & TYPE_MASK, message.subarray(at + 4, at + length));
    at += Math.ceil(length / 4) * 4;
  }
  return found;
}

/** Returns the error number in an acknowledgement, or 0 if the request succeeded. */
export function errnoIn(answer: Buffer): number {
  return -answer.readInt32LE(HEADER_BYTES) || 0;
}

const NLM_F_ACK_TLVS = 0x200;
const NLMSGERR_ATTR_MSG = 1;
/** Header of the acknowledgement, error number, header of the request. */
const ACK_ATTRIBUTES_AT = HEADER_BYTES + 4 + HEADER_BYTES;

/**
 * Returns the kernel's explanation of an error, if the acknowledgement has one. The socket must have the options
 * NETLINK_CAP_ACK and NETLINK_EXT_ACK.
 */
export function explanationIn(answer: Buffer): string | undefined {
  if ((answer.readUInt16LE(6) & NLM_F_ACK_TLVS) === 0) return undefined;
  const end = answer.readUInt32LE(0);
  for (let at = ACK_ATTRIBUTES_AT; at + 4 <= end;) {
    const length = answer.readUInt16LE(at);
    if (length < 4) return undefined;
    if (answer.readUInt16LE(at + 2) === NLMSGERR_ATTR_MSG)
      return answer.toString('utf8', at + 4, at + length).replace(/\0.*/s, '');
    at += Math.ceil(length / 4) * 4;
  }
  return undefined;
}
