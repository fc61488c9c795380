import { closeSync, openSync } from 'node:fs';
import { getSystemErrorMessage, getSystemErrorName } from 'node:util';
import { messageOf } from '#proto/base/errors.ts';
import { inNetworkNamespace, ioctl, rawSocket, SyscallError } from '../sys.ts';
import { AF_NETLINK, errnoIn, explanationIn, SOCK_RAW_CLOEXEC } from './netlink.ts';

/** The numbers by which messages refer to devices and namespaces, as seen from one namespace. */
export interface NamespaceNumbers {
  /** Returns the index of a device. Throws if the device does not exist. */
  indexOf(device: string): number;
  /** Returns an open descriptor of a namespace file, valid until the request is sent. */
  descriptorOf(netns: string): number;
}

/** Builds a request's message. Called as late as possible, because an earlier request may create a device that it names. */
export type NetlinkRequest = (numbers: NamespaceNumbers) => Buffer;

/** Why the kernel refused a request. */
export interface NetlinkError {
  /** Name of the error number: ENODEV, EEXIST, … */
  readonly code: string;
  readonly message: string;
}

const NETLINK_ROUTE = 0;
export const NETLINK_NETFILTER = 12;
const SOL_NETLINK = 270;
const NETLINK_CAP_ACK = 10;
const NETLINK_EXT_ACK = 11;
const SIOCGIFINDEX = 0x8933;
/** `struct ifreq`: a device name of 16 bytes, then the value that the call reads or writes. */
const IFREQ_BYTES = 40;
const NAME_BYTES = 16;
/** The acknowledgements of this many requests fit into the default receive buffer of a socket. */
const REQUESTS_AT_ONCE = 64;

/**
 * Sends requests to a network namespace (by default the daemon's own) in order, and continues after a failure. Returns
 * one entry per request, undefined for those that succeeded.
 */
export async function changeNetwork(
  netns: string | undefined,
  requests: readonly NetlinkRequest[],
): Promise<(NetlinkError | undefined)[]> {
  using connection = new Connection(netns);
  const results: (NetlinkError | undefined)[] = [];
  for (const request of requests) results.push(...(await connection.add(request)));
  return [...results, ...(await connection.flush())];
}

/** Opens a socket for requests to a network namespace. Its acknowledgements explain errors. */
export function openRequests(netns: string | undefined, protocol: number): number {
  const open = (): number => rawSocket.open(AF_NETLINK, SOCK_RAW_CLOEXEC, protocol);
  const socket = netns === undefined ? open() : inNetworkNamespace(netns, open);
  for (const option of [NETLINK_CAP_ACK, NETLINK_EXT_ACK])
    rawSocket.setOption(socket, SOL_NETLINK, option, 1);
  return socket;
}

/** Returns the error in an acknowledgement; undefined if the request succeeded. */
export function errorIn(answer: Buffer): NetlinkError | undefined {
  const errno = errnoIn(answer);
  if (errno === 0) return undefined;
  const message = explanationIn(answer) ?? getSystemErrorMessage(-errno) ?? `error ${errno}`;
  return { code: getSystemErrorName(-errno), message };
}

/** A socket in one namespace. Collects messages and sends them together, because each send takes a thread switch. */
class Connection implements Disposable {
  readonly #socket: number;
  readonly #indexes = new Map<string, number>();
  readonly #descriptors = new Map<string, number>();
  readonly #answer = Buffer.alloc(4_096);
  #waiting: Buffer[] = [];

  constructor(netns: string | undefined) {
    this.#socket = openRequests(netns, NETLINK_ROUTE);
  }

  /** Queues a request. If the queue had to be sent first, returns the results of those earlier requests, in order. */
  async add(request: NetlinkRequest): Promise<(NetlinkError | undefined)[]> {
    const message = this.#build(request);
    if (Buffer.isBuffer(message)) {
      this.#waiting.push(message);
      return this.#waiting.length < REQUESTS_AT_ONCE ? [] : await this.flush();
    }
    // The request may refer to a device that a waiting request creates.
    const results = await this.flush();
    const retried = this.#build(request);
    if (!Buffer.isBuffer(retried)) return [...results, retried];
    this.#waiting.push(retried);
    return results;
  }

  /** Sends the waiting requests and returns their results. */
  async flush(): Promise<(NetlinkError | undefined)[]> {
    const messages = this.#waiting;
    this.#waiting = [];
    if (messages.length === 0) return [];
    // The kernel executes the requests within the call and may block there on the lock for network changes.
    await rawSocket.sendAside(this.#socket, Buffer.concat(messages));
    return messages.map(() => this.#result());
  }

  #result(): NetlinkError | undefined {
    if (rawSocket.receive(this.#socket, this.#answer) === undefined)
      return { code: 'EIO', message: 'the kernel did not acknowledge the request' };
    return errorIn(this.#answer);
  }

  #build(request: NetlinkRequest): Buffer | NetlinkError {
    try {
      return request({
        indexOf: (device) => cached(this.#indexes, device, () => this.#indexOf(device)),
        descriptorOf: (netns) => cached(this.#descriptors, netns, () => openSync(netns, 'r')),
      });
    } catch (error) {
      return { code: (error as NodeJS.ErrnoException).code ?? 'EINVAL', message: messageOf(error) };
    }
  }

  #indexOf(device: string): number {
    const request = Buffer.alloc(IFREQ_BYTES);
    request.write(device, 'latin1');
    try {
      ioctl(this.#socket, SIOCGIFINDEX, request);
    } catch (cause) {
      if (!(cause instanceof SyscallError) || cause.code !== 'ENODEV') throw cause;
      throw Object.assign(new Error(`Cannot find device "${device}"`, { cause }), { code: cause.code });
    }
    return request.readInt32LE(NAME_BYTES);
  }

  [Symbol.dispose](): void {
    closeSync(this.#socket);
    for (const descriptor of this.#descriptors.values()) closeSync(descriptor);
  }
}

function cached(numbers: Map<string, number>, name: string, find: () => number): number {
  return numbers.getOrInsertComputed(name, () => find());
}
