/*
 * Changes of network objects as values. The plan contains them, netlink messages are written from them
 * (agent/net/netlink), and error messages show them in the syntax of `ip` and `bridge`.
 */

/** One change of one object in a network namespace. `set` creates the object or updates it. */
export interface NetworkCommand {
  readonly verb: 'add' | 'set' | 'delete';
  readonly object:
    | Link
    | LinkGroup
    | Address
    | KernelRoute
    | Neighbour
    | ForwardingEntry
    | PolicyRule
    | PacketHook
    | PacketProgram;
}

/** The properties that both ends of a veth pair can have. */
export interface LinkEnd {
  readonly name: string;
  readonly mac?: string;
  readonly mtu?: number;
  readonly group?: number;
  /** File of the namespace in which the link is created; by default the namespace of the command. */
  readonly netns?: string;
}

export interface Link extends LinkEnd {
  readonly type: 'link';
  /** Required by `add`. */
  readonly driver?: LinkDriver;
  readonly newName?: string;
  readonly alias?: string;
  /** Name of the bridge that the link becomes a port of. */
  readonly master?: string;
  /** Isolated ports of a bridge cannot reach each other. */
  readonly isolated?: true;
  readonly up?: true;
}

export type LinkDriver =
  | { readonly kind: 'bridge' }
  | { readonly kind: 'veth'; readonly peer: LinkEnd }
  | { readonly kind: 'vxlan'; readonly id: number; readonly port: number; readonly local: string }
  | { readonly kind: 'macvlan'; readonly parent: string; readonly mode: string }
  | { readonly kind: 'vlan'; readonly parent: string; readonly id: number };

/** All links of an interface group. The kernel deletes them faster together than one by one. */
export interface LinkGroup {
  readonly type: 'group';
  readonly group: number;
}

export interface Address {
  readonly type: 'address';
  readonly device: string;
  readonly cidr: string;
  /** Adds no route to the subnet of the address. */
  readonly noPrefixRoute?: boolean;
  /** Skips duplicate address detection (IPv6), so that the address can be used at once. */
  readonly noDad?: boolean;
}

export interface KernelRoute {
  readonly type: 'route';
  /** CIDR, an address, or `default`. */
  readonly to: string;
  /** `delete` removes the matching route of any device if this is absent. */
  readonly device?: string;
  readonly via?: string;
  readonly source?: string;
  /** The gateway is on this link although no address of the link covers it. */
  readonly onlink?: boolean;
  /** A route of type `local`: packets to `to` are delivered in this namespace. */
  readonly local?: boolean;
  /** `main`, `local` or a number; by default `main`. */
  readonly table?: string;
  readonly metric?: number;
}

/** A permanent neighbour entry: the kernel sends no ARP request for this address. */
export interface Neighbour {
  readonly type: 'neighbour';
  readonly device: string;
  readonly ip: string;
  readonly mac: string;
}

/**
 * The kernel chooses a VXLAN packet's source port by the connection inside, and each port is an entry of connection tracking.
 * These are enough to spread the packets over a network's paths and a receiver's CPUs.
 */
export const VXLAN_SOURCE_PORTS = [49_152, 49_408] as const;

/** The node to which a VXLAN device sends the frames for a MAC address. */
export interface ForwardingEntry {
  readonly type: 'forwarding';
  readonly device: string;
  readonly mac: string;
  readonly to: string;
}

export interface PolicyRule {
  readonly type: 'rule';
  readonly priority: number;
  /** Applies the rule to packets from this IPv4 subnet, CIDR. */
  readonly from?: string;
  /** Applies the rule to packets with this mark, or to all others if `not` is set. */
  readonly mark?: { readonly value: number; readonly mask?: number; readonly not?: true };
  readonly action:
    | { readonly kind: 'goto'; readonly priority: number }
    | { readonly kind: 'lookup'; readonly table: number }
    | { readonly kind: 'nop' };
}

/** The clsact qdisc of a device, to which BPF programs are attached. */
export interface PacketHook {
  readonly type: 'hook';
  readonly device: string;
}

/** The program that translates packets leaving through a device to the other IP version. */
export interface PacketProgram {
  readonly type: 'program';
  readonly device: string;
  readonly translatesTo: 'ipv4' | 'ipv6';
}

/** The command in the syntax of `ip`, of `bridge` for forwarding entries, or of `tc` for programs. */
export function commandText({ verb, object }: NetworkCommand): string {
  const replace = verb === 'set' ? 'replace' : verb;
  switch (object.type) {
    case 'link':
      return linkText(verb, object);
    case 'group':
      return `link del group ${object.group}`;
    case 'address':
      return `addr ${short(replace)} ${addressText(object)}`;
    case 'route':
      return `route ${short(replace)} ${routeText(object)}`;
    case 'neighbour': {
      const entry = `${object.ip} lladdr ${object.mac} dev ${object.device} nud permanent`;
      return verb === 'delete' ? `neigh del ${object.ip} dev ${object.device}` : `neigh ${replace} ${entry}`;
    }
    case 'forwarding': {
      const entry = `${object.mac} dev ${object.device} dst ${object.to} self`;
      return verb === 'delete' ? `fdb del ${entry}` : `fdb ${replace} ${entry} permanent`;
    }
    case 'rule':
      return `rule ${short(verb)} priority ${object.priority} ${ruleText(object)}`;
    case 'hook':
      return `qdisc ${replace} dev ${object.device} clsact`;
    case 'program':
      return `filter ${replace} dev ${object.device} egress bpf to-${object.translatesTo}`;
  }
}

function short(verb: string): string {
  return verb === 'delete' ? 'del' : verb;
}

function linkText(verb: NetworkCommand['verb'], link: Link): string {
  if (verb === 'delete') return `link del dev ${link.name}`;
  const { driver } = link;
  const parent = driver !== undefined && 'parent' in driver ? `link ${driver.parent} name ` : '';
  return words(
    verb === 'add' ? `link add ${parent}${link.name}` : `link set dev ${link.name}`,
    link.newName && `name ${link.newName}`,
    link.alias && `alias ${link.alias}`,
    endText(link),
    link.master && `master ${link.master}`,
    link.isolated && 'type bridge_slave isolated on',
    link.up && 'up',
    driver && `type ${driverText(driver)}`,
  );
}

/** Everything about one end of a link except its name. */
function endText({ mac, mtu, group, netns }: LinkEnd): string {
  return words(
    mac && `address ${mac}`,
    mtu !== undefined && `mtu ${mtu}`,
    group !== undefined && `group ${group}`,
    netns && `netns ${netns}`,
  );
}

function driverText(driver: LinkDriver): string {
  switch (driver.kind) {
    case 'bridge':
      return driver.kind;
    case 'veth':
      return words('veth peer name', driver.peer.name, endText(driver.peer));
    case 'vxlan':
      return `vxlan id ${driver.id} dstport ${driver.port} local ${driver.local} nolearning ttl 64 srcport ${VXLAN_SOURCE_PORTS.join(' ')}`;
    case 'macvlan':
      return `macvlan mode ${driver.mode}`;
    case 'vlan':
      return `vlan id ${driver.id}`;
  }
}

function addressText({ cidr, device, noPrefixRoute, noDad }: Address): string {
  return words(cidr, `dev ${device}`, noPrefixRoute && 'noprefixroute', noDad && 'nodad');
}

function routeText(route: KernelRoute): string {
  return words(
    route.local && 'local',
    route.to,
    route.via && `via ${route.via}`,
    route.device && `dev ${route.device}`,
    route.source && `src ${route.source}`,
    route.onlink && 'onlink',
    `table ${route.table ?? 'main'}`,
    route.metric !== undefined && `metric ${route.metric}`,
  );
}

/** A policy rule without its priority. */
export function ruleText({ from, mark, action }: Pick<PolicyRule, 'from' | 'mark' | 'action'>): string {
  const mask = mark?.mask === undefined ? '' : `/${hex(mark.mask)}`;
  return words(
    mark?.not && 'not',
    from && `from ${from}`,
    mark && `fwmark ${hex(mark.value)}${mask}`,
    action.kind,
    action.kind === 'goto' && String(action.priority),
    action.kind === 'lookup' && String(action.table),
  );
}

export function hex(value: number): string {
  return `0x${value.toString(16).padStart(8, '0')}`;
}

function words(...parts: readonly (string | false | undefined)[]): string {
  return parts.filter((part) => part).join(' ');
}
