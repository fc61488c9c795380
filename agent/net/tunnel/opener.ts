import { TAG_BYTES } from './aes-gcm.ts';
import { type FixedMemory, fixedMemory } from './native.ts';
import { DATAGRAM, DESCRIPTION, ETHERNET_BYTES, FRAME, MEMORY_BYTES } from './packet-format.ts';
import type { PeerSessions, ReceivingSession } from './sessions.ts';
import { areHeadersValid, rewriteHeadersForSegment } from './tcp-headers.ts';

/** Writes the frame of this length to the TAP device. */
export type WriteFrame = (length: number) => void;

const PACKET_BYTES_MAX = 65_535;
const CONTENT_AT = DATAGRAM.content;
const OVERHEAD = DATAGRAM.content + TAG_BYTES;

/** Consecutive segments of one packet, reassembled into one frame. */
interface Joined {
  readonly sessions: PeerSessions;
  readonly write: WriteFrame;
  readonly flags: number;
  readonly segmentation: number;
  readonly transport: number;
  readonly checksumOffset: number;
  readonly headers: number;
  readonly serial: number;
  readonly offset: number;
  /** Payload bytes of the first segment. All further segments have the same size, except the last one. */
  readonly segment: number;
  bytes: number;
}

/**
 * Decrypts datagrams and reassembles the segments of a packet, so that the kernel handles one large packet. If datagrams are
 * lost, the headers are adjusted to the segments that arrived. Never assumes that a datagram's fields are consistent.
 */
export class Opener {
  /** Input buffer: the caller puts the received datagrams here. */
  readonly in: FixedMemory = fixedMemory(MEMORY_BYTES);
  /** Output buffer: holds the frame when `write` is called. The caller fills in the Ethernet header. */
  readonly frame: FixedMemory = fixedMemory(MEMORY_BYTES);
  readonly #packet = this.frame.bytes.subarray(FRAME.packet);
  readonly #description = fixedMemory(64);
  /** Scratch buffer for the decrypted headers of all segments after the first, which are identical and discarded. */
  readonly #ignored = fixedMemory(256);
  #joined: Joined | undefined;

  /** Decrypts the datagram of `length` bytes at this position. Returns false if it is not authentic or is a replay. */
  open(sessions: PeerSessions, at: number, length: number, write: WriteFrame): boolean {
    if (length < OVERHEAD) return false;
    const { bytes } = this.in;
    const session = sessions.receiving(
      bytes.readUInt32BE(at + DATAGRAM.label),
      bytes.readUInt32BE(at + DATAGRAM.session),
      bytes.readUInt32BE(at + DATAGRAM.session + 4),
    );
    if (session === undefined) return false;
    const isValid = this.#openIn(session, sessions, at, length, write);
    if (session.isAuthentic) return isValid;
    if (isValid) sessions.accept(session);
    else session[Symbol.dispose]();
    return isValid;
  }

  #openIn(
    session: ReceivingSession,
    sessions: PeerSessions,
    at: number,
    length: number,
    write: WriteFrame,
  ): boolean {
    const { cipher, window } = session;
    const start = this.in.address + at;
    const found = this.#description.bytes;
    cipher.begin(start + DATAGRAM.session);
    cipher.update(this.#description.address, start + DATAGRAM.description, DESCRIPTION.bytes);
    const headers = found.readUInt8(DESCRIPTION.headers);
    const bytes = length - OVERHEAD - headers;
    const offset = found.readUInt16LE(DESCRIPTION.offset);
    if (bytes < 0 || offset + headers + bytes > PACKET_BYTES_MAX) return false;
    const continued = this.#continued(sessions, found, offset, bytes);
    if (continued === undefined) this.flush();
    const target = FRAME.packet + headers + (continued?.bytes ?? 0);
    if (headers > 0) {
      const to = continued ? this.#ignored.address : this.frame.address + FRAME.packet;
      cipher.update(to, start + CONTENT_AT, headers);
    }
    if (bytes > 0) cipher.update(this.frame.address + target, start + CONTENT_AT + headers, bytes);
    if (!cipher.hasTag(start + length - TAG_BYTES)) return false;
    if (!window.add(this.in.bytes.readUInt32BE(at + DATAGRAM.counter))) return false;
    if (continued) continued.bytes += bytes;
    else this.#begin({ sessions, write, offset, bytes }, found);
    if (headers === 0) this.flush();
    return true;
  }

  /** Returns the packet being reassembled if this segment directly continues it; otherwise undefined. */
  #continued(sessions: PeerSessions, found: Buffer, offset: number, bytes: number): Joined | undefined {
    const joined = this.#joined;
    if (
      joined === undefined ||
      joined.sessions !== sessions ||
      joined.serial !== found[DESCRIPTION.serial] ||
      joined.headers !== found[DESCRIPTION.headers] ||
      joined.offset + joined.bytes !== offset ||
      joined.bytes % joined.segment !== 0 ||
      bytes > joined.segment
    )
      return undefined;
    return joined;
  }

  #begin(first: Pick<Joined, 'sessions' | 'write' | 'offset' | 'bytes'>, found: Buffer): void {
    this.#joined = {
      ...first,
      flags: found.readUInt8(DESCRIPTION.flags) & 1,
      segmentation: found.readUInt8(DESCRIPTION.segmentation),
      transport: found.readUInt8(DESCRIPTION.transport),
      checksumOffset: found.readUInt8(DESCRIPTION.checksumOffset),
      headers: found.readUInt8(DESCRIPTION.headers),
      serial: found.readUInt8(DESCRIPTION.serial),
      segment: first.bytes,
    };
  }

  /** Writes the segments that were joined so far. Must be called after the last datagram of a batch. */
  flush(): void {
    const joined = this.#joined;
    this.#joined = undefined;
    if (joined === undefined) return;
    const frame = this.frame.bytes;
    const { headers, bytes, flags, segmentation, segment, transport, checksumOffset } = joined;
    if (headers > 0) {
      if (!areHeadersValid(this.#packet, joined)) return;
      rewriteHeadersForSegment(this.#packet, joined);
    }
    const isLarge = headers > 0 && bytes > segment;
    frame[FRAME.flags] = flags;
    frame[FRAME.segmentation] = isLarge ? segmentation : 0;
    frame.writeUInt16LE(isLarge ? ETHERNET_BYTES + headers : 0, FRAME.headerLength);
    frame.writeUInt16LE(isLarge ? segment : 0, FRAME.segmentSize);
    frame.writeUInt16LE(flags ? transport + ETHERNET_BYTES : 0, FRAME.checksumStart);
    frame.writeUInt16LE(flags ? checksumOffset : 0, FRAME.checksumOffset);
    joined.write(FRAME.packet + headers + bytes);
  }
}
