import { formatAddress } from '#proto/base/ip.ts';
import { AF_INET, attributesIn, HEADER_BYTES } from '../../core/linux/net/netlink.ts';
import { forwarding, type Item, LINK, neighbour, policyRule, route } from '../plan/items.ts';

/*
 * Translates the kernel's netlink notifications into items of a plan. Numbers: linux/rtnetlink.h, linux/if_link.h,
 * linux/neighbour.h, linux/fib_rules.h.
 */

/** An object after a change. */
export interface ChangedItem {
  readonly key: string;
  /** Undefined if the object was deleted. For a link, only the mutable properties: a suffix of `Item.value`. */
  readonly value: string | undefined;
}

/** Returns the name of a device, or undefined if it was deleted. */
export type DeviceName = (index: number) => string | undefined;

const RTM = {
  NEWLINK: 16,
  DELLINK: 17,
  NEWADDR: 20,
  DELADDR: 21,
  NEWROUTE: 24,
  DELROUTE: 25,
  NEWNEIGH: 28,
  DELNEIGH: 29,
  NEWRULE: 32,
  DELRULE: 33,
  NEWNETCONF: 80,
} as const;
const AF_BRIDGE = 7;

/** Returns the object that a notification reports as changed; undefined for a kind of object that plans never contain. */
export function changedItem(message: Buffer, nameOf: DeviceName): ChangedItem | undefined {
  const type = message.readUInt16LE(4);
  const body = message.subarray(HEADER_BYTES);
  switch (type) {
    case RTM.NEWLINK:
    case RTM.DELLINK:
      return linkChange(body, type === RTM.DELLINK, nameOf);
    case RTM.NEWADDR:
    case RTM.DELADDR:
      return addressChange(body, type === RTM.DELADDR, nameOf);
    case RTM.NEWROUTE:
    case RTM.DELROUTE:
      return asChange(routeIn(body, nameOf), type === RTM.DELROUTE);
    case RTM.NEWNEIGH:
    case RTM.DELNEIGH:
      return neighbourChange(body, type === RTM.DELNEIGH, nameOf);
    case RTM.NEWRULE:
    case RTM.DELRULE:
      return asChange(ruleIn(body), type === RTM.DELRULE);
    default:
      return undefined;
  }
}

/** Whether the notification is about the settings of a device, such as `rp_filter` and `forwarding`. */
export function isSettingsChange(message: Buffer): boolean {
  return message.readUInt16LE(4) === RTM.NEWNETCONF;
}

/** Whether an item of the plan is in the state that a notification shows. */
export function isAsPlanned(planned: Pick<Item, 'key' | 'value'>, value: string | undefined): boolean {
  if (value === undefined) return false;
  return planned.key.startsWith(LINK) ? planned.value.endsWith(value) : planned.value === value;
}

function asChange(item: Item | undefined, isGone: boolean): ChangedItem | undefined {
  return item && { key: item.key, value: isGone ? undefined : item.value };
}

const IFLA = { IFNAME: 3, MTU: 4, MASTER: 10, GROUP: 27 } as const;
const IFF_UP = 1;

/** `struct ifinfomsg`: family, type (2 bytes at 2), index (4), flags (8), changed flags (12). */
function linkChange(body: Buffer, isGone: boolean, nameOf: DeviceName): ChangedItem | undefined {
  if (body[0] === AF_BRIDGE) return undefined;
  const found = attributesIn(body, 16);
  const name = found.get(IFLA.IFNAME)?.toString('latin1').replace(/\0.*$/s, '') ?? '';
  const key = `${LINK}${name}`;
  if (isGone) return { key, value: undefined };
  if ((body.readUInt32LE(8) & IFF_UP) === 0) return { key, value: 'down' };
  if (name === 'lo') return { key, value: 'up' };
  const master = found.get(IFLA.MASTER);
  const masterName = master && nameOf(master.readUInt32LE());
  const properties = [
    `mtu ${found.get(IFLA.MTU)?.readUInt32LE()}`,
    `group ${found.get(IFLA.GROUP)?.readUInt32LE() ?? 0}`,
    ...(masterName === undefined ? [] : [`master ${masterName}`]),
    'up',
  ];
  return { key, value: ` ${properties.join(' ')}` };
}

const IFA = { ADDRESS: 1, LOCAL: 2, FLAGS: 8 } as const;
const IFA_F_NOPREFIXROUTE = 0x200;

/** `struct ifaddrmsg`: family, prefix length, flags, scope, device index (4). */
function addressChange(body: Buffer, isGone: boolean, nameOf: DeviceName): ChangedItem | undefined {
  const found = attributesIn(body, 8);
  const address = found.get(IFA.LOCAL) ?? found.get(IFA.ADDRESS);
  const device = nameOf(body.readUInt32LE(4));
  if (device === undefined || address === undefined) return undefined;
  const flags = found.get(IFA.FLAGS)?.readUInt32LE() ?? 0;
  return {
    key: `addr ${device} ${ipText(address)}/${body[1]}`,
    value: isGone ? undefined : flags & IFA_F_NOPREFIXROUTE ? 'noprefixroute' : '',
  };
}

const RTA = { DST: 1, OIF: 4, GATEWAY: 5, PREFSRC: 7, TABLE: 15 } as const;
const TABLES = new Map([
  [254, 'main'],
  [255, 'local'],
]);
const RTPROT_KERNEL = 2;
const RTN = { UNICAST: 1, LOCAL: 2 } as const;
const RTNH_F_ONLINK = 4;

/**
 * `struct rtmsg`: family, prefix length, source prefix length, TOS, table, protocol, scope, type, flags (at 8). IPv6 routes
 * are ignored: the kernel deletes a planned IPv6 route only together with its address or link.
 */
function routeIn(body: Buffer, nameOf: DeviceName): Item | undefined {
  const [family, prefix, , , smallTable = 0, protocol, , type] = body;
  if (family !== AF_INET || protocol === RTPROT_KERNEL) return undefined;
  if (type !== RTN.UNICAST && type !== RTN.LOCAL) return undefined;
  const found = attributesIn(body, 12);
  const output = found.get(RTA.OIF);
  const device = output && nameOf(output.readUInt32LE());
  if (device === undefined) return undefined;
  const [to, via, source] = [RTA.DST, RTA.GATEWAY, RTA.PREFSRC].map((kind) => found.get(kind));
  const table = found.get(RTA.TABLE)?.readUInt32LE() ?? smallTable;
  return route({
    to: to === undefined ? 'default' : `${ipText(to)}/${prefix}`,
    device,
    ...(via === undefined ? {} : { via: ipText(via) }),
    ...(source === undefined ? {} : { source: ipText(source) }),
    table: TABLES.get(table) ?? String(table),
    ...(type === RTN.LOCAL ? { local: true } : {}),
    onlink: (body.readUInt32LE(8) & RTNH_F_ONLINK) !== 0,
  });
}

const NDA = { DST: 1, LLADDR: 2 } as const;
const NUD_PERMANENT = 0x80;

/** `struct ndmsg`: family, 3 bytes of padding, device index, state (2 bytes at 8), flags, type. */
function neighbourChange(body: Buffer, isGone: boolean, nameOf: DeviceName): ChangedItem | undefined {
  const found = attributesIn(body, 12);
  const device = nameOf(body.readUInt32LE(4));
  const ip = found.get(NDA.DST);
  if (device === undefined || ip === undefined) return undefined;
  const mac =
    found
      .get(NDA.LLADDR)
      ?.toString('hex')
      .replace(/(..)(?=.)/g, '$1:') ?? '';
  if (body[0] === AF_BRIDGE) return asChange(forwarding(device, mac, ipText(ip)), isGone);
  const isPermanent = (body.readUInt16LE(8) & NUD_PERMANENT) !== 0;
  return asChange(neighbour(device, ipText(ip), mac), isGone || !isPermanent);
}

const FRA = { SRC: 2, GOTO: 4, PRIORITY: 6, FWMARK: 10, TABLE: 15, FWMASK: 16 } as const;
const ACTION = { LOOKUP: 1, GOTO: 2, NOP: 3 } as const;
const FIB_RULE_INVERT = 2;
const WHOLE_MARK = 0xffffffff;

/** `struct fib_rule_hdr`: family, prefix lengths, TOS, table, 2 reserved bytes, action, flags (8). */
function ruleIn(body: Buffer): Item | undefined {
  if (body[0] !== AF_INET) return undefined;
  const found = attributesIn(body, 12);
  const number = (kind: number): number | undefined => found.get(kind)?.readUInt32LE();
  const [value, mask] = [number(FRA.FWMARK), number(FRA.FWMASK)];
  const isInverted = (body.readUInt32LE(8) & FIB_RULE_INVERT) !== 0;
  const mark =
    value === undefined
      ? {}
      : {
          mark: {
            value,
            ...(mask === undefined || mask === WHOLE_MARK ? {} : { mask }),
            ...(isInverted ? { not: true as const } : {}),
          },
        };
  const priority = number(FRA.PRIORITY) ?? 0;
  if (body[7] === ACTION.NOP) return policyRule({ priority, ...mark, action: { kind: 'nop' } });
  if (body[7] === ACTION.GOTO)
    return policyRule({ priority, ...mark, action: { kind: 'goto', priority: number(FRA.GOTO) ?? 0 } });
  if (body[7] !== ACTION.LOOKUP) return undefined;
  const source = found.get(FRA.SRC);
  const from = source && { from: `${ipText(source)}/${body[2]}` };
  return policyRule({
    priority,
    ...from,
    ...mark,
    action: { kind: 'lookup', table: number(FRA.TABLE) ?? 0 },
  });
}

function ipText(bytes: Buffer): string {
  return bytes.length === 4 ? [...bytes].join('.') : formatAddress(BigInt(`0x${bytes.toString('hex')}`));
}
