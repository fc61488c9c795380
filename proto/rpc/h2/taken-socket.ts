import type { Duplex } from 'node:stream';

const SWITCHING = 'HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n\r\n';

/**
 * A connection that has switched from HTTP/1.1 to HTTP/2. Only `take` creates one, after the last HTTP/1.1 write: Node
 * crashes if such a write finishes while an HTTP/2 session owns the socket.
 */
export class TakenSocket {
  readonly socket: Duplex;

  private constructor(socket: Duplex) {
    this.socket = socket;
  }

  /**
   * Answers the upgrade request and returns the connection when that answer is written; undefined if the client has
   * left. `early` holds bytes that arrived with the request.
   */
  static async take(socket: Duplex, early: Buffer): Promise<TakenSocket | undefined> {
    // With a half-open socket, the HTTP/2 session would notice a disconnected client only at its next write.
    socket.allowHalfOpen = false;
    if (early.length > 0) socket.unshift(early);
    const isWritten = await new Promise<boolean>((resolve) => {
      socket.once('close', () => resolve(false));
      socket.write(SWITCHING, (error) => resolve(!error));
    });
    return isWritten && !socket.destroyed ? new TakenSocket(socket) : undefined;
  }

  /** Resolves to true when the client has sent a byte, and to false if it closes the connection before. */
  async hasData(): Promise<boolean> {
    const { socket } = this;
    if (socket.readableLength > 0) return true;
    return await new Promise((resolve) => {
      socket.once('readable', () => resolve(socket.readableLength > 0));
      for (const event of ['end', 'close']) socket.once(event, () => resolve(false));
    });
  }
}
