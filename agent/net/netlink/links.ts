import { ipBytes } from '#proto/base/ip.ts';
import { attribute, cString, NLM_F, netlinkMessage, uint16, uint32 } from '../../core/linux/net/netlink.ts';
import type { NamespaceNumbers, NetlinkRequest } from '../../core/linux/net/rtnetlink.ts';
import {
  type Link,
  type LinkDriver,
  type LinkEnd,
  type LinkGroup,
  type NetworkCommand,
  VXLAN_SOURCE_PORTS,
} from '../plan/network-command.ts';

/* Messages that create, change and delete network devices. Numbers: linux/rtnetlink.h, linux/if_link.h. */

const RTM = { NEWLINK: 16, DELLINK: 17 } as const;
const IFLA = {
  ADDRESS: 1,
  IFNAME: 3,
  MTU: 4,
  LINK: 5,
  MASTER: 10,
  LINKINFO: 18,
  IFALIAS: 20,
  GROUP: 27,
  NET_NS_FD: 28,
} as const;
const INFO = { KIND: 1, DATA: 2, SLAVE_KIND: 4, SLAVE_DATA: 5 } as const;
const IFF_UP = 1;

export function linkRequest(verb: NetworkCommand['verb'], link: Link): NetlinkRequest {
  if (verb === 'add') return (numbers) => addMessage(numbers, link);
  if (verb === 'set') return (numbers) => setMessage(numbers, link);
  return ({ indexOf }) => netlinkMessage(RTM.DELLINK, 0, linkBody(indexOf(link.name)), []);
}

export function groupRequest({ group }: LinkGroup): NetlinkRequest {
  return () => netlinkMessage(RTM.DELLINK, 0, linkBody(), [attribute(IFLA.GROUP, uint32(group))]);
}

function addMessage(numbers: NamespaceNumbers, link: Link): Buffer {
  const { driver } = link;
  if (driver === undefined) throw new Error(`the new link ${link.name} has no driver`);
  const data = driverData(numbers, driver);
  const info = [
    attribute(INFO.KIND, Buffer.from(driver.kind)),
    ...(data.length === 0 ? [] : [attribute(INFO.DATA, Buffer.concat(data))]),
  ];
  return netlinkMessage(RTM.NEWLINK, NLM_F.CREATE | NLM_F.EXCL, linkBody(), [
    ...endAttributes(numbers, link),
    ...('parent' in driver ? [attribute(IFLA.LINK, uint32(numbers.indexOf(driver.parent)))] : []),
    attribute(IFLA.LINKINFO, Buffer.concat(info)),
  ]);
}

function setMessage(numbers: NamespaceNumbers, link: Link): Buffer {
  const { name, newName, alias, master, isolated, up, ...end } = link;
  return netlinkMessage(RTM.NEWLINK, 0, linkBody(numbers.indexOf(name), up ? IFF_UP : 0), [
    ...endAttributes(numbers, newName === undefined ? end : { ...end, name: newName }),
    ...(alias === undefined ? [] : [attribute(IFLA.IFALIAS, Buffer.from(alias))]),
    ...(master === undefined ? [] : [attribute(IFLA.MASTER, uint32(numbers.indexOf(master)))]),
    ...(isolated ? [attribute(IFLA.LINKINFO, ISOLATED)] : []),
  ]);
}

function endAttributes({ descriptorOf }: NamespaceNumbers, end: Partial<LinkEnd>): Buffer[] {
  return [
    ...(end.name === undefined ? [] : [attribute(IFLA.IFNAME, cString(end.name))]),
    ...(end.mac === undefined ? [] : [attribute(IFLA.ADDRESS, macBytes(end.mac))]),
    ...(end.mtu === undefined ? [] : [attribute(IFLA.MTU, uint32(end.mtu))]),
    ...(end.group === undefined ? [] : [attribute(IFLA.GROUP, uint32(end.group))]),
    ...(end.netns === undefined ? [] : [attribute(IFLA.NET_NS_FD, uint32(descriptorOf(end.netns)))]),
  ];
}

const VETH_INFO_PEER = 1;
const VXLAN = { ID: 1, LOCAL: 4, TTL: 5, LEARNING: 7, PORT_RANGE: 10, PORT: 15 } as const;
const VXLAN_TTL = 64;
const MACVLAN_MODE = 1;
const MACVLAN_MODES: Readonly<Record<string, number>> = { private: 1, vepa: 2, bridge: 4, passthru: 8 };
const VLAN_ID = 1;

/** The attributes that one kind of device has in addition to those of every link. */
function driverData(numbers: NamespaceNumbers, driver: LinkDriver): Buffer[] {
  switch (driver.kind) {
    case 'bridge':
      return [];
    case 'veth':
      return [attribute(VETH_INFO_PEER, Buffer.concat([linkBody(), ...endAttributes(numbers, driver.peer)]))];
    case 'vxlan':
      return [
        attribute(VXLAN.ID, uint32(driver.id)),
        attribute(VXLAN.LOCAL, ipBytes(driver.local)),
        attribute(VXLAN.TTL, Buffer.from([VXLAN_TTL])),
        attribute(VXLAN.LEARNING, Buffer.from([0])),
        attribute(
          VXLAN.PORT_RANGE,
          Buffer.from(VXLAN_SOURCE_PORTS.flatMap((port) => [port >> 8, port & 255])),
        ),
        attribute(VXLAN.PORT, Buffer.from([driver.port >> 8, driver.port & 255])),
      ];
    case 'macvlan':
      return [attribute(MACVLAN_MODE, uint32(MACVLAN_MODES[driver.mode] ?? 0))];
    case 'vlan':
      return [attribute(VLAN_ID, uint16(driver.id))];
  }
}

const BRPORT_ISOLATED = 33;
const ISOLATED = Buffer.concat([
  attribute(INFO.SLAVE_KIND, Buffer.from('bridge')),
  attribute(INFO.SLAVE_DATA, attribute(BRPORT_ISOLATED, Buffer.from([1]))),
]);

/** `struct ifinfomsg`. The kernel changes only the flags that are set in `flags`. */
function linkBody(index = 0, flags = 0): Buffer {
  const body = Buffer.alloc(16);
  body.writeInt32LE(index, 4);
  body.writeUInt32LE(flags, 8);
  body.writeUInt32LE(flags, 12);
  return body;
}

export function macBytes(mac: string): Buffer {
  return Buffer.from(mac.replaceAll(':', ''), 'hex');
}
