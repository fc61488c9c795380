import { closeSync } from 'node:fs';
import { inNewNetworkNamespace, rawSocket } from '../sys.ts';
import { NetfilterSockets } from './netfilter-sockets.ts';
import { netlinkMessage, uint16 } from './netlink.ts';
import { errorIn, NETLINK_NETFILTER, openRequests } from './rtnetlink.ts';

/** Subsystem of nftables: the high byte of its message types. */
const NFTABLES = 10;
const BATCH = { BEGIN: 16, END: 17 } as const;
const GET_GENERATION = 16;
const NLMSG_ERROR = 2;
const SOL_SOCKET = 1;
const SO_SNDBUFFORCE = 32;
/** The kernel refuses a transaction that does not fit into the send buffer, which has 208 KiB by default. */
const TRANSACTION_BYTES_MAX = 16 << 20;

/**
 * Builds an nftables message. `type` is a value of `enum nf_tables_msg_types` and `family` is the table's address family.
 * All numbers in attributes are in network byte order.
 */
export function nftablesMessage(
  type: number,
  flags: number,
  family: number,
  attributes: readonly Buffer[],
): Buffer {
  // struct nfgenmsg: family, version, resource.
  return netlinkMessage((NFTABLES << 8) | type, flags, Buffer.from([family, 0, 0, 0]), attributes);
}

/** Changes nftables tables in many network namespaces. */
export class TableChanger extends NetfilterSockets {
  /**
   * Runs messages in a namespace as one transaction. Returns the first error, if any. Calls for one namespace must not
   * overlap.
   */
  async change(netns: string | undefined, messages: readonly Buffer[]): Promise<string | undefined> {
    const socket = this.socketIn(netns);
    rawSocket.setOption(socket, SOL_SOCKET, SO_SNDBUFFORCE, TRANSACTION_BYTES_MAX);
    // The kernel executes the transaction within the call, and may block there until another transaction ends.
    await rawSocket.sendAside(socket, Buffer.concat([limit(BATCH.BEGIN), ...messages, limit(BATCH.END)]));
    return resultOn(socket);
  }
}

/** Asks nftables a question in a new network namespace. Throws if the kernel has none, or this process may not use it. */
export async function checkNftables(): Promise<void> {
  using stack = new DisposableStack();
  const socket = inNewNetworkNamespace(() => openRequests(undefined, NETLINK_NETFILTER));
  stack.adopt(socket, closeSync);
  await rawSocket.sendAside(socket, nftablesMessage(GET_GENERATION, 0, 0, []));
  const answer = Buffer.alloc(4_096);
  rawSocket.receive(socket, answer);
  const error = answer.readUInt16LE(4) === NLMSG_ERROR ? errorIn(answer) : undefined;
  if (error !== undefined) throw new Error(error.message);
}

/** Returns the message that begins or ends a transaction. */
function limit(type: number): Buffer {
  const subsystem = uint16(NFTABLES).swap16();
  return netlinkMessage(type, 0, Buffer.concat([Buffer.alloc(2), subsystem]), []);
}

/** Reads the acknowledgements. Old kernels send none for the messages that begin and end a transaction. */
function resultOn(socket: number): string | undefined {
  const answer = Buffer.alloc(4_096);
  let count = 0;
  let error: string | undefined;
  for (; rawSocket.receive(socket, answer) !== undefined; count++) error ??= errorIn(answer)?.message;
  return count > 0 ? error : 'the kernel did not acknowledge the transaction';
}
