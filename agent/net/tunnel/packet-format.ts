/*
 * Formats of the tunnel's packets.
 *
 * A frame at the TAP device: struct virtio_net_hdr (10 bytes, little-endian), Ethernet header (14), IP packet. A large
 * TCP packet arrives in one piece; the kernel leaves it to the device to cut it into segments.
 *
 * A datagram between nodes: key id (1), VXLAN id (3), session (8), counter (4); then, encrypted, the description (8),
 * the headers of a segment, and its payload; then the tag (16). The nonce is session and counter. A packet that is not
 * cut into segments is payload as a whole.
 */

/** Positions in a frame. */
export const FRAME = {
  flags: 0,
  segmentation: 1,
  headerLength: 2,
  segmentSize: 4,
  checksumStart: 6,
  checksumOffset: 8,
  ethernet: 10,
  packet: 24,
} as const;
export const ETHERNET_BYTES = 14;

/** Positions in a datagram. */
export const DATAGRAM = { label: 0, session: 4, counter: 12, description: 16, content: 24 } as const;

/**
 * Positions in the description, the metadata of a segment. `flags`, `segmentation` and `checksumOffset` are copied from the
 * frame. `transport` is the length of the IP header, `headers` the length of all headers. `serial` is the same for all
 * segments of a packet, and `offset` is this segment's position in the packet's payload.
 */
export const DESCRIPTION = {
  flags: 0,
  segmentation: 1,
  transport: 2,
  checksumOffset: 3,
  headers: 4,
  serial: 5,
  offset: 6,
  bytes: 8,
} as const;

/** Room for the largest frame or batch of datagrams, of 64 KiB, with all headers. */
export const MEMORY_BYTES = 1 << 17;

/** Returns the label, the first 32 bits of a datagram: key id and VXLAN id. */
export function datagramLabel(keyId: number, vni: number): number {
  return ((keyId << 24) | vni) >>> 0;
}
