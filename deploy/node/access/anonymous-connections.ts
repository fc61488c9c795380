import type { Socket } from 'node:net';
import { networkOf } from '#manager/access/login/failed-logins.ts';
import type { Clock } from '#proto/base/clock.ts';
import { clientAddressOf } from '#proto/http/client-address.ts';

/** Long enough for a login that waits for a new leader, or for a provider. */
const LIFETIME_MS = 30_000;
/** Compose opens a connection for each service at once, and an office shares one address. */
const PER_NETWORK_MAX = 128;
const TOTAL_MAX = 1_024;

interface Waiting {
  readonly socket: Socket;
  readonly network: string;
  readonly cancel: () => void;
}

/** Bounds the connections on which no valid credential has been shown. The oldest gives way, so idle ones block no login. */
export class AnonymousConnections {
  readonly #clock: Pick<Clock, 'timer'>;
  /** The oldest first. */
  readonly #waiting = new Map<string, Waiting>();

  constructor(clock: Pick<Clock, 'timer'>) {
    this.#clock = clock;
  }

  readonly add = (socket: Socket): void => {
    const key = keyOf(socket);
    const network = networkOf(clientAddressOf(socket));
    const all = [...this.#waiting];
    const neighbours = all.filter(([, other]) => other.network === network);
    const [oldest] = neighbours.length >= PER_NETWORK_MAX ? neighbours : all.length >= TOTAL_MAX ? all : [];
    if (oldest !== undefined) this.#forget(oldest[0])?.destroy();
    this.#forget(key)?.destroy();
    const cancel = this.#clock.timer(LIFETIME_MS, () => socket.destroy());
    this.#waiting.set(key, { socket, network, cancel });
    socket.once('close', () => {
      if (this.#waiting.get(key)?.socket === socket) this.#forget(key);
    });
  };

  /** Lifts the bounds of a connection. */
  release(socket: Socket): void {
    this.#forget(keyOf(socket));
  }

  #forget(key: string): Socket | undefined {
    const waiting = this.#waiting.get(key);
    this.#waiting.delete(key);
    waiting?.cancel();
    return waiting?.socket;
  }
}

/** Node does not link a TLS socket to the TCP socket below it, but both have the same addresses. */
function keyOf({ localAddress, remoteAddress, remotePort }: Socket): string {
  return `${localAddress} ${remoteAddress} ${remotePort}`;
}
