import { ipBytes } from '#proto/base/ip.ts';
import { attribute, familyOf, NLM_F, netlinkMessage, uint32 } from '../../core/linux/net/netlink.ts';
import type { NetlinkRequest } from '../../core/linux/net/rtnetlink.ts';
import type { ForwardingEntry, Neighbour, NetworkCommand } from '../plan/network-command.ts';
import { macBytes } from './links.ts';

/*
 * Messages about neighbour entries and about the forwarding entries of VXLAN devices, which the kernel treats as
 * neighbours of the family AF_BRIDGE. Numbers: linux/rtnetlink.h, linux/neighbour.h.
 */

const RTM = { NEWNEIGH: 28, DELNEIGH: 29 } as const;
const NDA = { DST: 1, LLADDR: 2 } as const;
const NUD_PERMANENT = 0x80;
/** The entry belongs to the device itself, not to the bridge that the device is a port of. */
const NTF_SELF = 2;
const AF_BRIDGE = 7;

export function neighbourRequest(verb: NetworkCommand['verb'], object: Neighbour): NetlinkRequest {
  return entryRequest(verb, { family: familyOf(object.ip), flags: 0, ...object });
}

export function forwardingRequest(verb: NetworkCommand['verb'], object: ForwardingEntry): NetlinkRequest {
  return entryRequest(verb, { family: AF_BRIDGE, flags: NTF_SELF, ip: object.to, ...object });
}

interface Entry {
  readonly family: number;
  readonly flags: number;
  readonly device: string;
  readonly ip: string;
  readonly mac: string;
}

function entryRequest(verb: NetworkCommand['verb'], entry: Entry): NetlinkRequest {
  const attributes = [attribute(NDA.DST, ipBytes(entry.ip)), attribute(NDA.LLADDR, macBytes(entry.mac))];
  return ({ indexOf }) => {
    // struct ndmsg: family, 3 bytes of padding, device index, state (2 bytes), flags, type.
    const body = Buffer.concat([
      Buffer.from([entry.family, 0, 0, 0]),
      uint32(indexOf(entry.device)),
      Buffer.from([NUD_PERMANENT, 0, entry.flags, 0]),
    ]);
    return verb === 'delete'
      ? netlinkMessage(RTM.DELNEIGH, 0, body, attributes)
      : netlinkMessage(RTM.NEWNEIGH, NLM_F.CREATE | NLM_F.REPLACE, body, attributes);
  };
}
