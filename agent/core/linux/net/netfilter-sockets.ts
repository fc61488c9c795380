import { closeSync } from 'node:fs';
import { NETLINK_NETFILTER, openRequests } from './rtnetlink.ts';

/**
 * One netfilter socket for each network namespace. They stay open, because closing a socket soon after a transaction waits for an
 * RCU grace period of some 15 ms.
 */
export class NetfilterSockets implements Disposable {
  readonly #sockets = new Map<string | undefined, number>();

  protected socketIn(netns: string | undefined): number {
    return this.#sockets.getOrInsertComputed(netns, () => openRequests(netns, NETLINK_NETFILTER));
  }

  /** Closes the socket in a namespace. An open socket keeps its namespace alive. */
  release(netns: string | undefined): void {
    const socket = this.#sockets.get(netns);
    this.#sockets.delete(netns);
    if (socket !== undefined) closeSync(socket);
  }

  [Symbol.dispose](): void {
    for (const netns of [...this.#sockets.keys()]) this.release(netns);
  }
}
