import { closeSync, constants, openSync } from 'node:fs';
import type { Socket } from 'node:net';
import { basename, dirname } from 'node:path';
import { rawSocket, SOCKET_CONSTANTS, unixAddress } from '../sys.ts';
import { streamOf } from './raw-stream.ts';

/** conmon's read buffer for one packet. */
const PACKET_BYTES_MAX = 32_768;

/** The size of Node's own reads. */
const RECEIVED_BYTES_MAX = 65_536;
let received: Buffer | undefined;

const TYPES = { seqpacket: SOCKET_CONSTANTS.SEQPACKET, datagram: SOCKET_CONSTANTS.DGRAM } as const;

/** A connection to a Unix socket that preserves packet boundaries. Each 'data' event is one packet. */
export class PacketSocket {
  readonly socket: Socket;
  readonly #fd: number;

  /** Connects immediately. `path` may exceed the length limit of socket addresses. */
  constructor(path: string, type: keyof typeof TYPES = 'seqpacket') {
    const fd = rawSocket.open(
      SOCKET_CONSTANTS.AF_UNIX,
      TYPES[type] | SOCKET_CONSTANTS.NONBLOCK | SOCKET_CONSTANTS.CLOEXEC,
      0,
    );
    try {
      connectByFolder(fd, path);
      this.socket = streamOf(fd);
      this.#fd = fd;
    } catch (error) {
      closeSync(fd);
      throw error;
    }
  }

  /**
   * In a listener of 'data': returns the next packet if it has arrived already. Node itself reads only one packet in each turn
   * of the event loop.
   */
  maybeRead(): Buffer | undefined {
    if (this.socket.destroyed || this.socket.readableLength > 0) return undefined;
    received ??= Buffer.allocUnsafeSlow(RECEIVED_BYTES_MAX);
    try {
      const length = rawSocket.receive(this.#fd, received);
      return length ? Buffer.from(received.subarray(0, length)) : undefined;
    } catch (error) {
      this.socket.destroy(error as Error);
      return undefined;
    }
  }

  /** Resolves when all data was passed to the peer's socket. */
  async write(data: Uint8Array): Promise<void> {
    for (let from = 0; from < data.length; from += PACKET_BYTES_MAX)
      await this.#writePacket(data.subarray(from, from + PACKET_BYTES_MAX));
  }

  /** Waits for each write, because Node would combine several into one packet. */
  #writePacket(packet: Uint8Array): Promise<void> {
    return new Promise((resolve, reject) => {
      this.socket.write(packet, (error) => (error ? reject(error) : resolve()));
    });
  }
}

function connectByFolder(fd: number, path: string): void {
  const folder = openSync(dirname(path), constants.O_DIRECTORY);
  try {
    rawSocket.connect(fd, unixAddress(`/proc/self/fd/${folder}/${basename(path)}`));
  } finally {
    closeSync(folder);
  }
}
