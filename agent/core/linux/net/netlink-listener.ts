import { closeSync } from 'node:fs';
import { inNetworkNamespace, ioctl, rawSocket, SyscallError } from '../sys.ts';
import { AF_NETLINK, HEADER_BYTES, SOCK_RAW_CLOEXEC } from './netlink.ts';

/** Protocols and their groups of notifications (linux/rtnetlink.h, linux/netfilter/nfnetlink.h). */
export const ROUTE_NOTIFICATIONS = {
  protocol: 0,
  // Links, neighbours; IPv4 addresses, routes, rules; IPv6 addresses, routes; IPv4 settings of devices.
  groups: [1, 3, 5, 7, 8, 9, 11, 24],
} as const;
export const IPV4_ROUTE_NOTIFICATIONS = { protocol: 0, groups: [7] } as const;
export const NFTABLES_NOTIFICATIONS = { protocol: 12, groups: [7] } as const;

const SOL_SOCKET = 1;
const SO_RCVBUFFORCE = 33;
const SOL_NETLINK = 270;
const NETLINK_ADD_MEMBERSHIP = 1;
/** Receive buffer size, enough for the notifications of one large change. The kernel does not allocate it in advance. */
const WAITING_BYTES_MAX = 8 << 20;
const SIOCGIFNAME = 0x8910;
const NAME_BYTES = 16;

/** Reused, because a node reads from many listeners every second. */
const datagram = Buffer.alloc(1 << 16);

/** Receives the kernel's notifications about changes in a network namespace, and keeps the namespace alive. */
export class NetlinkListener implements Disposable {
  readonly #socket: number;

  constructor(
    netns: string | undefined,
    { protocol, groups }: { readonly protocol: number; readonly groups: readonly number[] },
  ) {
    const open = (): number => rawSocket.open(AF_NETLINK, SOCK_RAW_CLOEXEC, protocol);
    this.#socket = netns === undefined ? open() : inNetworkNamespace(netns, open);
    try {
      rawSocket.setOption(this.#socket, SOL_SOCKET, SO_RCVBUFFORCE, WAITING_BYTES_MAX);
      // struct sockaddr_nl. Binding assigns a port id; the kernel sends no notifications to a socket without one.
      const address = Buffer.alloc(12);
      address.writeUInt16LE(AF_NETLINK);
      rawSocket.bind(this.#socket, address);
      for (const group of groups)
        rawSocket.setOption(this.#socket, SOL_NETLINK, NETLINK_ADD_MEMBERSHIP, group);
    } catch (error) {
      closeSync(this.#socket);
      throw error;
    }
  }

  /**
   * Calls `hear` with each message that has arrived; the buffer is valid only during that call. Returns false if the kernel
   * dropped messages because the receive buffer was full.
   */
  read(hear: (message: Buffer) => void): boolean {
    let complete = true;
    for (;;) {
      const length = this.#receive();
      if (length === undefined) return complete;
      if (length === 'lost') complete = false;
      else complete = splitMessages(datagram.subarray(0, length), hear) && complete;
    }
  }

  /** Returns the name of a device of the namespace; undefined if it does not exist any more. */
  deviceName(index: number): string | undefined {
    const request = Buffer.alloc(40);
    request.writeInt32LE(index, NAME_BYTES);
    try {
      ioctl(this.#socket, SIOCGIFNAME, request);
    } catch {
      return undefined;
    }
    return request.toString('latin1', 0, request.indexOf(0));
  }

  [Symbol.dispose](): void {
    closeSync(this.#socket);
  }

  #receive(): number | 'lost' | undefined {
    try {
      return rawSocket.receive(this.#socket, datagram);
    } catch (error) {
      if (error instanceof SyscallError && error.code === 'ENOBUFS') return 'lost';
      throw error;
    }
  }
}

/** Returns false if the last message is incomplete. */
export function splitMessages(bytes: Buffer, hear: (message: Buffer) => void): boolean {
  for (let at = 0; at + HEADER_BYTES <= bytes.length;) {
    const length = bytes.readUInt32LE(at);
    if (length < HEADER_BYTES || at + length > bytes.length) return false;
    hear(bytes.subarray(at, at + length));
    at += Math.ceil(length / 4) * 4;
  }
  return true;
}
