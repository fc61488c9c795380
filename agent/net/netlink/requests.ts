import { ipBytes } from '#proto/base/ip.ts';
import { attribute, familyOf, NLM_F, netlinkMessage, uint32 } from '../../core/linux/net/netlink.ts';
import type { NetlinkRequest } from '../../core/linux/net/rtnetlink.ts';
import type { Address, NetworkCommand } from '../plan/network-command.ts';
import { groupRequest, linkRequest } from './links.ts';
import { forwardingRequest, neighbourRequest } from './neighbours.ts';
import { hookRequest, programRequest } from './programs.ts';
import { routeRequest, ruleRequest } from './routes.ts';

/** Returns the rtnetlink request for a command. */
export function netlinkRequest({ verb, object }: NetworkCommand): NetlinkRequest {
  switch (object.type) {
    case 'link':
      return linkRequest(verb, object);
    case 'group':
      return groupRequest(object);
    case 'address':
      return addressRequest(verb, object);
    case 'route':
      return routeRequest(verb, object);
    case 'neighbour':
      return neighbourRequest(verb, object);
    case 'forwarding':
      return forwardingRequest(verb, object);
    case 'rule':
      return ruleRequest(verb, object);
    case 'hook':
      return hookRequest(object);
    case 'program':
      return programRequest(object);
  }
}

/* Messages about the addresses of a device. Numbers: linux/rtnetlink.h, linux/if_addr.h. */

const RTM = { NEWADDR: 20, DELADDR: 21 } as const;
const IFA = { ADDRESS: 1, LOCAL: 2, FLAGS: 8 } as const;
const IFA_F = { NODAD: 0x02, NOPREFIXROUTE: 0x200 } as const;

function addressRequest(verb: NetworkCommand['verb'], object: Address): NetlinkRequest {
  const [address = '', prefix = ''] = object.cidr.split('/');
  const flags = (object.noDad ? IFA_F.NODAD : 0) | (object.noPrefixRoute ? IFA_F.NOPREFIXROUTE : 0);
  const attributes = [
    attribute(IFA.LOCAL, ipBytes(address)),
    attribute(IFA.ADDRESS, ipBytes(address)),
    ...(flags === 0 ? [] : [attribute(IFA.FLAGS, uint32(flags))]),
  ];
  return ({ indexOf }) => {
    // struct ifaddrmsg: family, prefix length, flags, scope, device index.
    const body = Buffer.concat([
      Buffer.from([familyOf(address), Number(prefix), 0, 0]),
      uint32(indexOf(object.device)),
    ]);
    return verb === 'delete'
      ? netlinkMessage(RTM.DELADDR, 0, body, attributes)
      : netlinkMessage(RTM.NEWADDR, NLM_F.CREATE | NLM_F.REPLACE, body, attributes);
  };
}
