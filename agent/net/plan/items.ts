/*
 * The objects of a network namespace as values. Wanted objects and objects read from the kernel have the same keys and
 * values, so the plan compares them as strings.
 */

import { isIpv6 } from '#proto/base/ip.ts';
import type { InterfaceSysctl } from '../../core/networks/node-network.ts';
import {
  type Link,
  type NetworkCommand,
  type PolicyRule,
  type KernelRoute as RouteObject,
  ruleText,
} from './network-command.ts';
import type { AttachmentRecord } from './sandbox-record.ts';

/** The key of a link is this prefix and the name of the device. */
export const LINK = 'link ';

export interface Item {
  /** Identifies the object in its namespace. */
  readonly key: string;
  /** The state of the object, as text to compare. */
  readonly value: string;
  /** Creates the object if it is missing. */
  readonly create?: NetworkCommand;
  /** Namespace in which `create` runs: the container's for its links; by default the node's. */
  readonly createIn?: string;
  /** The properties that only `create` can set. If they differ, the object is deleted and created again. */
  readonly fixed?: string;
  /** Brings an existing object into the wanted state. */
  readonly set?: NetworkCommand;
  readonly unset?: NetworkCommand;
  /** For a kernel setting, in place of `set`. */
  readonly setting?: { readonly path: string; readonly value: number };
  /** The kernel deletes the object together with this device. */
  readonly device?: string;
  /** For a link: the name of its other end, which is in `createIn`. */
  readonly inner?: string;
  /**
   * The kernel deletes this link shortly after the namespace `createIn`, so no explicit deletion is needed. Not set for
   * bridge ports: they must be deleted at once, because the next container may get the same address immediately.
   */
  readonly goesWithPeer?: boolean;
}

export interface LinkSpec {
  readonly name: string;
  readonly create?: NetworkCommand;
  /** `veth`, `bridge`, `tun`, `vxlan ID LOCAL PORT` or `macvlan PARENT MODE`. */
  readonly fixed: string;
  readonly mtu?: number;
  readonly master?: string;
  readonly group?: number;
  readonly createIn?: string;
  readonly inner?: string;
  readonly goesWithPeer?: boolean;
}

export function link(spec: LinkSpec): Item {
  const { name, fixed, mtu, group = 0, master, create, createIn, inner, goesWithPeer } = spec;
  const state = [
    fixed,
    ...(mtu === undefined ? [] : [`mtu ${mtu}`]),
    `group ${group}`,
    ...(master === undefined ? [] : [`master ${master}`]),
    'up',
  ];
  return {
    key: `${LINK}${name}`,
    value: state.join(' '),
    fixed,
    set: setLink({
      name,
      ...(mtu === undefined ? {} : { mtu }),
      group,
      ...(master === undefined ? {} : { master }),
      up: true,
    }),
    unset: deleteLink(name),
    ...(create === undefined ? {} : { create }),
    ...(createIn === undefined ? {} : { createIn }),
    ...(inner === undefined ? {} : { inner }),
    ...(goesWithPeer ? { goesWithPeer } : {}),
  };
}

export function addLink(spec: Omit<Link, 'type'>): NetworkCommand {
  return { verb: 'add', object: { type: 'link', ...spec } };
}

export function setLink(spec: Omit<Link, 'type'>): NetworkCommand {
  return { verb: 'set', object: { type: 'link', ...spec } };
}

export function deleteLink(name: string): NetworkCommand {
  return { verb: 'delete', object: { type: 'link', name } };
}

/** Isolates a port of a bridge from the other isolated ports. */
export function isolatedPort(device: string): Item {
  return { key: `isolated ${device}`, value: 'on', set: setLink({ name: device, isolated: true }), device };
}

/** Brings up a container's end of a veth pair. */
export function linkUp(device: string): Item {
  return { key: `up ${device}`, value: '', set: setLink({ name: device, up: true }) };
}

/** Whether the item is the node's end of a container's veth pair and belongs to no interface group. */
export function isPlainPort(item: Item): boolean {
  return item.fixed === 'veth' && item.value.includes(' group 0 ');
}

/** Moves a link into the interface group whose links are deleted together. */
export function moveToGroup({ key }: Item, group: number): NetworkCommand {
  return setLink({ name: key.slice(LINK.length), group });
}

/** The loopback device, which exists in every new namespace but is down, and cannot be deleted. */
export const LOOPBACK: Item = { key: 'link lo', value: 'up', set: setLink({ name: 'lo', up: true }) };

/** An address of a device; with `noPrefixRoute`, the kernel adds no route to its subnet. */
export function address(device: string, cidr: string, noPrefixRoute = false): Item {
  const object = { type: 'address', device, cidr } as const;
  return {
    key: `addr ${device} ${cidr}`,
    value: noPrefixRoute ? 'noprefixroute' : '',
    set: { verb: 'set', object: noPrefixRoute ? { ...object, noPrefixRoute } : object },
    unset: { verb: 'delete', object },
    device,
  };
}

/** An IPv6 address without duplicate address detection: the plan assigns each address only once. */
export function address6(device: string, cidr: string, noPrefixRoute = false): Item {
  const object = { type: 'address', device, cidr, noDad: true } as const;
  const set = { verb: 'set', object: noPrefixRoute ? { ...object, noPrefixRoute } : object } as const;
  return { ...address(device, cidr, noPrefixRoute), set };
}

/** All addresses of a container's interface. */
export function addressesOf(
  device: string,
  { address: own, withoutIpv4, ipv6, linkLocal = [] }: AttachmentRecord,
): Item[] {
  const all = [...(withoutIpv4 ? [] : [own]), ...(ipv6 ? [ipv6.address] : []), ...linkLocal];
  return all.map((cidr) => (isIpv6(cidr) ? address6(device, cidr) : address(device, cidr)));
}

/** An IPv6 route through a gateway. */
export function route6(to: string, device: string, via: string): Item {
  const object = { type: 'route', to, via, device } as const;
  return {
    key: `route6 ${to}`,
    value: `${to} via ${via} dev ${device}`,
    set: { verb: 'set', object },
    unset: { verb: 'delete', object },
    device,
  };
}

/**
 * A route that accepts packets to ::1 from this device: the replies when a process of the node connects to a port published
 * at ::1. Other machines cannot use the route, because the kernel drops external packets to ::1 before it reverses NAT. Each
 * device needs its own `metric`; otherwise the kernel treats the routes of two devices as the same route.
 */
export function loopback6(device: string, metric: number): Item {
  const object = { type: 'route', to: '::1/128', device, local: true, table: 'local', metric } as const;
  return {
    key: `route6 local ::1 ${device}`,
    value: `metric ${metric}`,
    set: { verb: 'set', object },
    unset: { verb: 'delete', object },
    device,
  };
}

/** A permanent neighbour entry: the kernel sends no ARP request for this address. */
export function neighbour(device: string, ip: string, mac: string): Item {
  const object = { type: 'neighbour', device, ip, mac } as const;
  return {
    key: `neigh ${device} ${ip}`,
    value: mac,
    set: { verb: 'set', object },
    unset: { verb: 'delete', object },
    device,
  };
}

/** An IPv4 route, or an IPv6 route of a router. */
export function route(spec: Omit<RouteObject, 'type' | 'metric'> & { readonly device: string }): Item {
  const { via, device, source, onlink, local } = spec;
  const to = spec.to.replace(isIpv6(spec.to) ? /\/128$/ : /\/32$/, '');
  const table = spec.table ?? (local ? 'local' : 'main');
  const way = `${via === undefined ? '' : `via ${via} `}dev ${device}${source === undefined ? '' : ` src ${source}`}`;
  const target = { type: 'route', to, table, ...(local ? { local } : {}) } as const;
  return {
    key: `route ${table} ${to}`,
    value: `${way}${onlink ? ' onlink' : ''}`,
    set: { verb: 'set', object: { ...spec, ...target } },
    unset: { verb: 'delete', object: target },
    device,
  };
}

/** The clsact qdisc of a device, to which BPF programs are attached. */
export function packetHook(device: string): Item {
  return { key: `hook ${device}`, value: '', set: { verb: 'set', object: { type: 'hook', device } }, device };
}

/** The program that translates packets leaving through the device to the other IP version. */
export function translation(device: string, translatesTo: 'ipv4' | 'ipv6'): Item {
  const set = { verb: 'set', object: { type: 'program', device, translatesTo } } as const;
  return { key: `program ${device}`, value: translatesTo, set, device };
}

/** The node to which a VXLAN device sends the frames for a MAC address. */
export function forwarding(device: string, mac: string, to: string): Item {
  const object = { type: 'forwarding', device, mac, to } as const;
  return {
    key: `fdb ${device} ${mac}`,
    value: to,
    set: { verb: 'set', object },
    unset: { verb: 'delete', object },
    device,
  };
}

/** A policy rule. Its key is its whole text, because a rule cannot be changed, only deleted and added. */
export function policyRule(rule: Omit<PolicyRule, 'type'>): Item {
  const object = { type: 'rule', ...rule } as const;
  return {
    key: `rule ${rule.priority} ${ruleText(rule)}`,
    value: '',
    set: { verb: 'add', object },
    unset: { verb: 'delete', object },
  };
}

/** A kernel setting of one device. The kernel removes the setting together with the device. */
export function deviceSetting(
  device: string,
  name: string,
  value: number,
  family: 'ipv4' | 'ipv6' = 'ipv4',
): Item {
  return {
    key: `sysctl ${device} ${name}`,
    value: String(value),
    setting: { path: `net/${family}/conf/${device}/${name}`, value },
    device,
  };
}

/** A kernel setting of a container's interface that the user asks for. */
export function interfaceSysctl(device: string, { group, name, value }: InterfaceSysctl): Item {
  const path = `net/${group}/${device}/${name}`;
  return { key: `sysctl ${path}`, value: String(value), setting: { path, value }, device };
}

/**
 * Returns the settings of a node device that leads to containers. `check` is the reverse path filter: the route to a
 * packet's source must use this device (`strict`), or any device (`loose`).
 */
export function routingSettings(device: string, check: 'strict' | 'loose'): Item[] {
  return [
    deviceSetting(device, 'rp_filter', check === 'strict' ? 1 : 2),
    deviceSetting(device, 'route_localnet', 1),
    deviceSetting(device, 'send_redirects', 0),
    deviceSetting(device, 'forwarding', 1),
  ];
}
