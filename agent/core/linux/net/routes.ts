import { closeSync } from 'node:fs';
import { containsSubnet, formatSubnet, parseSubnets, type Subnet } from '#proto/base/ip.ts';
import { rawSocket } from '../sys.ts';
import {
  AF_INET,
  AF_NETLINK,
  attributesIn,
  HEADER_BYTES,
  netlinkMessage,
  SOCK_RAW_CLOEXEC,
} from './netlink.ts';
import { splitMessages } from './netlink-listener.ts';

/* Reads the IPv4 routes of all tables, because VPNs keep theirs outside the main one. The numbers are from linux/rtnetlink.h. */

const LINKS = { request: 18, reply: 16, family: 0, bodyBytes: 16 };
const ROUTES = { request: 26, reply: 24, family: AF_INET, bodyBytes: 12 };
const NLM_F_DUMP = 0x300;
const [RTA_DST, RTA_OIF, IFLA_GROUP] = [1, 4, 27];
/** Unicast and local. Others, such as blackhole, lead to no machine. */
const ROUTE_TYPES = [1, 2];
/** The low byte of the interface groups of all Shoal daemons. */
const OWN_GROUPS = [77, 78, 79];
/** A shorter prefix is a part of a default route, such as the two /1 routes of a VPN. */
const ROUTE_BITS_MIN = 8;
/** About 100,000 routes. A router may have those of the whole internet. */
const DATAGRAMS_MAX = 200;
/** Managers store the list of each node. */
const FOREIGN_SUBNETS_MAX = 256;

const datagram = Buffer.alloc(1 << 15);

/** Returns the subnets (CIDR) of this machine's routes and addresses, also of disconnected devices. Leaves default routes out. */
export function routedSubnets(): string[] {
  return widest(readRoutes(new Set()));
}

/** Like `routedSubnets`, without the routes to Shoal's own containers. */
export function foreignSubnets(): string[] {
  const own = new Set<number>();
  dump(LINKS, (body, attributes) => {
    if (OWN_GROUPS.includes(attributes.get(IFLA_GROUP)?.[0] ?? 0)) own.add(body.readUInt32LE(4));
  });
  return widest(readRoutes(own)).slice(0, FOREIGN_SUBNETS_MAX);
}

function readRoutes(ignoredDevices: ReadonlySet<number>): Subnet[] {
  const found: string[] = [];
  dump(ROUTES, (body, attributes) => {
    const [bits, type, to] = [body.readUInt8(1), body.readUInt8(7), attributes.get(RTA_DST)];
    if (to === undefined || to[0] === 127 || bits < ROUTE_BITS_MIN || !ROUTE_TYPES.includes(type)) return;
    if (!ignoredDevices.has(attributes.get(RTA_OIF)?.readUInt32LE() ?? 0))
      found.push(`${to.join('.')}/${bits}`);
  });
  return parseSubnets(found);
}

/** Returns the subnets that no other contains, in the order of their addresses. */
function widest(subnets: readonly Subnet[]): string[] {
  const kept: Subnet[] = [];
  for (const subnet of subnets.toSorted((a, b) => a.first - b.first || a.bits - b.bits)) {
    const previous = kept.at(-1);
    if (previous === undefined || !containsSubnet(previous, subnet)) kept.push(subnet);
  }
  return kept.map(formatSubnet);
}

/** The kernel writes the next datagram of a dump while one is received, so no call has to wait. */
function dump(
  { request, reply, family, bodyBytes }: typeof ROUTES,
  hear: (body: Buffer, attributes: ReadonlyMap<number, Buffer>) => void,
): void {
  const socket = rawSocket.open(AF_NETLINK, SOCK_RAW_CLOEXEC, 0);
  try {
    rawSocket.send(
      socket,
      netlinkMessage(request, NLM_F_DUMP, Buffer.alloc(bodyBytes).fill(family, 0, 1), []),
    );
    for (let count = 0; count < DATAGRAMS_MAX; count++) {
      const length = rawSocket.receive(socket, datagram);
      if (!length) return;
      splitMessages(datagram.subarray(0, length), (message) => {
        if (message.readUInt16LE(4) === reply)
          hear(message.subarray(HEADER_BYTES), attributesIn(message, HEADER_BYTES + bodyBytes));
      });
    }
  } finally {
    closeSync(socket);
  }
}
