import { ipBytes } from '#proto/base/ip.ts';
import { AF_INET, attribute, familyOf, NLM_F, netlinkMessage, uint32 } from '../../core/linux/net/netlink.ts';
import type { NetlinkRequest } from '../../core/linux/net/rtnetlink.ts';
import type { KernelRoute, NetworkCommand, PolicyRule } from '../plan/network-command.ts';

/* Messages about routes and policy rules. Numbers: linux/rtnetlink.h, linux/fib_rules.h. */

const RTM = { NEWROUTE: 24, DELROUTE: 25, NEWRULE: 32, DELRULE: 33 } as const;
const RTA = { DST: 1, OIF: 4, GATEWAY: 5, PRIORITY: 6, PREFSRC: 7, TABLE: 15 } as const;
const TABLES: Readonly<Record<string, number>> = { main: 254, local: 255 };
/** `NOWHERE` in a deletion matches routes of every scope. */
const SCOPE = { UNIVERSE: 0, LINK: 253, HOST: 254, NOWHERE: 255 } as const;
const RTPROT_BOOT = 3;
const RTN = { UNSPEC: 0, UNICAST: 1, LOCAL: 2 } as const;
const RTNH_F_ONLINK = 4;

export function routeRequest(verb: NetworkCommand['verb'], route: KernelRoute): NetlinkRequest {
  const [address = '', length] = route.to === 'default' ? [route.via, '0'] : route.to.split('/');
  const family = familyOf(address);
  const prefix = Number(length ?? (family === AF_INET ? 32 : 128));
  const table = TABLES[route.table ?? 'main'] ?? Number(route.table);
  const removes = verb === 'delete';
  const type = route.local ? RTN.LOCAL : removes ? RTN.UNSPEC : RTN.UNICAST;
  const scope = removes ? SCOPE.NOWHERE : scopeOf(route, family);
  return ({ indexOf }) => {
    // struct rtmsg: family, prefix length, source prefix length, TOS, table, protocol, scope, type, flags (4 bytes).
    const body = Buffer.concat([
      Buffer.from([family, prefix, 0, 0, smallTable(table), removes ? 0 : RTPROT_BOOT, scope, type]),
      uint32(route.onlink ? RTNH_F_ONLINK : 0),
    ]);
    const attributes = [
      ...(prefix === 0 ? [] : [attribute(RTA.DST, ipBytes(address))]),
      ...(route.device === undefined ? [] : [attribute(RTA.OIF, uint32(indexOf(route.device)))]),
      ...(route.via === undefined ? [] : [attribute(RTA.GATEWAY, ipBytes(route.via))]),
      ...(route.source === undefined ? [] : [attribute(RTA.PREFSRC, ipBytes(route.source))]),
      ...(route.metric === undefined ? [] : [attribute(RTA.PRIORITY, uint32(route.metric))]),
      attribute(RTA.TABLE, uint32(table)),
    ];
    return removes
      ? netlinkMessage(RTM.DELROUTE, 0, body, attributes)
      : netlinkMessage(RTM.NEWROUTE, NLM_F.CREATE | NLM_F.REPLACE, body, attributes);
  };
}

/** The scope that `ip route` chooses. IPv6 routes have none. */
function scopeOf(route: KernelRoute, family: number): number {
  if (family !== AF_INET) return SCOPE.UNIVERSE;
  if (route.local) return SCOPE.HOST;
  return route.via === undefined ? SCOPE.LINK : SCOPE.UNIVERSE;
}

/** The table field of a message has 8 bits; the attribute TABLE has the whole number. */
function smallTable(table: number): number {
  return table < 256 ? table : 0;
}

const FRA = { SRC: 2, GOTO: 4, PRIORITY: 6, FWMARK: 10, TABLE: 15, FWMASK: 16 } as const;
const ACTIONS = { lookup: 1, goto: 2, nop: 3 } as const;
const FIB_RULE_INVERT = 2;

export function ruleRequest(verb: NetworkCommand['verb'], rule: PolicyRule): NetlinkRequest {
  const { priority, from, mark, action } = rule;
  const [source, sourceBits = 0] = from?.split('/') ?? [];
  const table = action.kind === 'lookup' ? action.table : 0;
  // struct fib_rule_hdr: family, prefix lengths, TOS, table, 2 reserved bytes, action, flags (4 bytes).
  const body = Buffer.concat([
    Buffer.from([AF_INET, 0, Number(sourceBits), 0, smallTable(table), 0, 0, ACTIONS[action.kind]]),
    uint32(mark?.not ? FIB_RULE_INVERT : 0),
  ]);
  const attributes = [
    attribute(FRA.PRIORITY, uint32(priority)),
    ...(source === undefined ? [] : [attribute(FRA.SRC, ipBytes(source))]),
    ...(mark === undefined ? [] : [attribute(FRA.FWMARK, uint32(mark.value))]),
    ...(mark?.mask === undefined ? [] : [attribute(FRA.FWMASK, uint32(mark.mask))]),
    ...(action.kind === 'goto' ? [attribute(FRA.GOTO, uint32(action.priority))] : []),
    ...(action.kind === 'lookup' ? [attribute(FRA.TABLE, uint32(table))] : []),
  ];
  const message =
    verb === 'delete'
      ? netlinkMessage(RTM.DELRULE, 0, body, attributes)
      : netlinkMessage(RTM.NEWRULE, NLM_F.CREATE | NLM_F.EXCL, body, attributes);
  return () => message;
}
