import { createSocket, type Socket } from 'node:dgram';
import { once } from 'node:events';

/** The number of the nodes' TCP port. This socket has only the address in the tunnel. */
const PORT = 7946;
const IP_AND_UDP_BYTES = 28;
const [REQUEST, ANSWER] = [1, 2];

/** Sends packets of full size to other nodes through the tunnel, and returns theirs. */
export class TunnelEcho implements Disposable {
  readonly address: string;
  readonly #socket: Socket;

  private constructor(address: string, socket: Socket) {
    this.address = address;
    this.#socket = socket;
  }

  /** Calls `onAnswer` with the address of each node that has returned a packet. */
  static async open(address: string, onAnswer: (from: string) => void): Promise<TunnelEcho> {
    const socket = createSocket('udp4').unref();
    socket.on('message', (packet, from) => {
      if (packet[0] === ANSWER) onAnswer(from.address);
      else if (packet[0] === REQUEST) socket.send(packet.fill(ANSWER), PORT, from.address, () => undefined);
    });
    try {
      await once(socket.bind(PORT, address), 'listening');
    } catch (error) {
      socket.close();
      throw error;
    }
    return new TunnelEcho(
      address,
      socket.on('error', () => undefined),
    );
  }

  /** A packet that cannot be sent counts as lost. */
  send(to: string, mtu: number): void {
    this.#socket.send(Buffer.alloc(mtu - IP_AND_UDP_BYTES, REQUEST), PORT, to, () => undefined);
  }

  [Symbol.dispose](): void {
    this.#socket.close();
  }
}
