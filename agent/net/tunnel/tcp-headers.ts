/** A part of a large TCP packet. `offset` and `bytes` give its range within the packet's payload. */
export interface PacketPart {
  /** Length of the IP header. */
  readonly transport: number;
  /** Length of all headers. */
  readonly headers: number;
  /** Position of the checksum in the TCP header. */
  readonly checksumOffset: number;
  readonly offset: number;
  readonly bytes: number;
}

const IPV6_BYTES = 40;
const SEQUENCE = 4;
const FLAGS = 13;
const FIN_AND_PUSH = 0x09;
const CONGESTION_WINDOW_REDUCED = 0x80;

/**
 * Rewrites the headers of a whole TCP packet so that they describe only this part. The TCP checksum field holds just the sum
 * of the pseudo header, which includes the length; the kernel completes the checksum.
 */
export function rewriteHeadersForSegment(packet: Buffer, part: PacketPart): void {
  const { transport, headers, checksumOffset, offset, bytes } = part;
  const isIpv6 = packet.readUInt8(0) >> 4 === 6;
  const whole = (isIpv6 ? packet.readUInt16BE(4) + IPV6_BYTES : packet.readUInt16BE(2)) - headers;
  if (bytes === whole) return;
  if (isIpv6) packet.writeUInt16BE(headers + bytes - IPV6_BYTES, 4);
  else {
    packet.writeUInt16BE(headers + bytes, 2);
    packet.writeUInt16BE(0, 10);
    packet.writeUInt16BE(~sumOf(packet, transport) & 0xffff, 10);
  }
  packet.writeUInt32BE((packet.readUInt32BE(transport + SEQUENCE) + offset) >>> 0, transport + SEQUENCE);
  let flags = packet.readUInt8(transport + FLAGS);
  // Only the last segment keeps FIN and PSH, and only the first keeps CWR.
  if (offset + bytes < whole) flags &= ~FIN_AND_PUSH;
  if (offset > 0) flags &= ~CONGESTION_WINDOW_REDUCED;
  packet.writeUInt8(flags, transport + FLAGS);
  const tcp = headers - transport;
  const sum = packet.readUInt16BE(transport + checksumOffset) + (~(tcp + whole) & 0xffff) + tcp + bytes;
  packet.writeUInt16BE(folded(sum), transport + checksumOffset);
}

/** Whether the lengths and offsets in `part` are consistent with the packet's headers. Both come from another node. */
export function areHeadersValid(packet: Buffer, part: Omit<PacketPart, 'bytes' | 'offset'>): boolean {
  const { transport, headers, checksumOffset } = part;
  const first = packet.readUInt8(0);
  const isIpv4 = first >> 4 === 4 && transport === (first & 15) * 4 && transport >= 20;
  const isIpv6 = first >> 4 === 6 && transport >= IPV6_BYTES;
  return (isIpv4 || isIpv6) && headers >= transport + 20 && checksumOffset <= 18;
}

function sumOf(bytes: Buffer, length: number): number {
  let sum = 0;
  for (let at = 0; at < length; at += 2) sum += bytes.readUInt16BE(at);
  return folded(sum);
}

function folded(sum: number): number {
  const once = (sum & 0xffff) + (sum >>> 16);
  return (once & 0xffff) + (once >>> 16);
}
