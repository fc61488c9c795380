import { constants } from 'node:os';
import { rawSocket, SyscallError } from '../sys.ts';
import { NetfilterSockets } from './netfilter-sockets.ts';
import { AF_INET, AF_INET6, attribute, attributesIn, cString, errnoIn, HEADER_BYTES } from './netlink.ts';
import { splitMessages } from './netlink-listener.ts';
import { nftablesMessage } from './nftables.ts';

export interface SetName {
  readonly family: 'ip' | 'ip6';
  readonly table: string;
  readonly set: string;
}

/* linux/netlink.h and linux/netfilter/nf_tables.h */
const NLM_F_DUMP = 0x300;
const NLMSG_ERROR = 2;
const NLMSG_DONE = 3;
const GET_ELEMENTS = 13;
const LIST = { TABLE: 1, SET: 2, ELEMENTS: 3 } as const;
const ELEMENT = { KEY: 1, EXPRESSION: 7 } as const;
const KEY_VALUE = 1;
const EXPRESSION_DATA = 2;
const COUNTER_PACKETS = 2;
/** struct nfgenmsg has 4 bytes. */
const ATTRIBUTES_AT = HEADER_BYTES + 4;

const datagram = Buffer.alloc(1 << 16);

/** Reads the counters of nftables sets. It has its own sockets, because a transaction may be under way on those of `TableChanger`. */
export class SetReader extends NetfilterSockets {
  /** Returns the packets of each element, by its key in hexadecimal digits. A set that does not exist is empty. */
  counters(netns: string | undefined, { family, table, set }: SetName): Map<string, number> {
    const socket = this.socketIn(netns);
    const names = [attribute(LIST.TABLE, cString(table)), attribute(LIST.SET, cString(set))];
    rawSocket.send(
      socket,
      nftablesMessage(GET_ELEMENTS, NLM_F_DUMP, family === 'ip' ? AF_INET : AF_INET6, names),
    );
    const counters = new Map<string, number>();
    let errno = 0;
    const take = (message: Buffer): void => {
      if ([NLMSG_ERROR, NLMSG_DONE].includes(message.readUInt16LE(4))) errno ||= errnoIn(message);
      else addElements(counters, attributesIn(message, ATTRIBUTES_AT).get(LIST.ELEMENTS));
    };
    // The kernel writes the next part of a dump within the call that receives the one before.
    const receive = (): number | undefined => rawSocket.receive(socket, datagram);
    for (let length = receive(); length; length = receive())
      splitMessages(datagram.subarray(0, length), take);
    if (errno !== 0 && errno !== constants.errno.ENOENT) throw new SyscallError('nftables dump', errno, set);
    return counters;
  }
}

/** The attributes of a list all have one type, so `attributesIn` would return only the last. */
function addElements(counters: Map<string, number>, list: Buffer = Buffer.alloc(0)): void {
  for (let at = 0; at + 4 <= list.length;) {
    const end = at + Math.max(4, list.readUInt16LE(at));
    const element = list.subarray(at + 4, end);
    const key = nested(element, ELEMENT.KEY, KEY_VALUE);
    const packets = nested(element, ELEMENT.EXPRESSION, EXPRESSION_DATA, COUNTER_PACKETS);
    if (key && packets) counters.set(key.toString('hex'), Number(packets.readBigUInt64BE()));
    at = end;
  }
}

function nested(attributes: Buffer, ...path: readonly number[]): Buffer | undefined {
  return path.reduce<Buffer | undefined>(
    (outer, type) => outer && attributesIn(outer, 0).get(type),
    attributes,
  );
}
