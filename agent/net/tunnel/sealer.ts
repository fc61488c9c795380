import { TAG_BYTES } from './aes-gcm.ts';
import { type FixedMemory, fixedMemory } from './native.ts';
import { DATAGRAM, DESCRIPTION, ETHERNET_BYTES, FRAME, MEMORY_BYTES } from './packet-format.ts';
import type { SendingSession } from './sessions.ts';

/** Limits of one call of sendmsg(2) with UDP_SEGMENT. */
const BATCH_SEGMENTS_MAX = 64;
const BATCH_BYTES_MAX = 65_000;
/** Longer headers do not fit into the description. Only IPv6 packets with many extensions have them. */
const HEADERS_BYTES_MAX = 255;

/** Sends `length` bytes as datagrams of `size` bytes each; the last one may be shorter. */
export type SendBatch = (length: number, size: number) => void;

/**
 * Encrypts frames. A large TCP packet is cut into segments that are encrypted one by one, each with a copy of the
 * headers: a lost datagram costs one segment, and all segments are sent by one system call.
 */
export class Sealer {
  /** Input buffer: the caller puts the frame here. */
  readonly frame: FixedMemory = fixedMemory(MEMORY_BYTES);
  /** Output buffer: holds the datagrams when `send` is called. */
  readonly out: FixedMemory = fixedMemory(MEMORY_BYTES);
  /** Buffer for the metadata (`DESCRIPTION`) and packet headers of the segment that is being encrypted. */
  readonly #head = fixedMemory(DESCRIPTION.bytes + HEADERS_BYTES_MAX);
  #serial = 0;

  /** Encrypts the frame of this length. Returns false if it cannot be sent. */
  seal(session: SendingSession, length: number, send: SendBatch): boolean {
    const frame = this.frame.bytes;
    const head = this.#head.bytes;
    const flags = frame.readUInt8(FRAME.flags) & 1;
    const transport = flags === 0 ? 0 : frame.readUInt16LE(FRAME.checksumStart) - ETHERNET_BYTES;
    if (transport < 0 || transport > HEADERS_BYTES_MAX) return false;
    this.#serial = (this.#serial + 1) & 255;
    head[DESCRIPTION.flags] = flags;
    head[DESCRIPTION.segmentation] = frame.readUInt8(FRAME.segmentation);
    head[DESCRIPTION.transport] = transport;
    head[DESCRIPTION.checksumOffset] = flags === 0 ? 0 : frame.readUInt16LE(FRAME.checksumOffset);
    head[DESCRIPTION.headers] = 0;
    head[DESCRIPTION.serial] = this.#serial;
    head.writeUInt16LE(0, DESCRIPTION.offset);
    if (frame[FRAME.segmentation] !== 0) return this.#segments(session, length, transport, send);
    const end = this.#datagram(session, 0, DESCRIPTION.bytes, FRAME.packet, length - FRAME.packet);
    send(end, end);
    return true;
  }

  #segments(session: SendingSession, length: number, transport: number, send: SendBatch): boolean {
    const frame = this.frame.bytes;
    const tcpBytes = (frame.readUInt8(FRAME.packet + transport + 12) >> 4) * 4;
    const headers = transport + tcpBytes;
    const segment = frame.readUInt16LE(FRAME.segmentSize);
    if (headers > HEADERS_BYTES_MAX || segment === 0) return false;
    const head = this.#head.bytes;
    head[DESCRIPTION.headers] = headers;
    frame.copy(head, DESCRIPTION.bytes, FRAME.packet, FRAME.packet + headers);
    const size = DATAGRAM.content + headers + segment + TAG_BYTES;
    const payload = FRAME.packet + headers;
    let end = 0;
    for (let offset = 0; offset < length - payload; offset += segment) {
      if (end + size > BATCH_BYTES_MAX || end >= size * BATCH_SEGMENTS_MAX) {
        send(end, size);
        end = 0;
      }
      head.writeUInt16LE(offset, DESCRIPTION.offset);
      const bytes = Math.min(segment, length - payload - offset);
      end = this.#datagram(session, end, DESCRIPTION.bytes + headers, payload + offset, bytes);
    }
    if (end > 0) send(end, size);
    return true;
  }

  /** Writes a datagram to `out` at this position. Returns its end. */
  #datagram(session: SendingSession, at: number, headBytes: number, payload: number, bytes: number): number {
    const { bytes: out, address } = this.out;
    session.counter += 1;
    out.writeUInt32BE(session.label, at + DATAGRAM.label);
    out.writeUInt32BE(session.high, at + DATAGRAM.session);
    out.writeUInt32BE(session.low, at + DATAGRAM.session + 4);
    out.writeUInt32BE(session.counter, at + DATAGRAM.counter);
    const start = address + at;
    const { cipher } = session;
    cipher.begin(start + NONCE_AT);
    cipher.update(start + DESCRIPTION_AT, this.#head.address, headBytes);
    if (bytes > 0)
      cipher.update(start + DATAGRAM.description + headBytes, this.frame.address + payload, bytes);
    const end = DATAGRAM.description + headBytes + bytes;
    cipher.writeTag(start + end);
    return at + end + TAG_BYTES;
  }
}

const NONCE_AT = DATAGRAM.session;
const DESCRIPTION_AT = DATAGRAM.description;
