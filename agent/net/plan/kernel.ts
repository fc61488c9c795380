import { ANY_SOURCE } from './context.ts';
import { address, forwarding, type Item, LOOPBACK, link, neighbour, policyRule, route } from './items.ts';
import { type InstanceNames, MARK_INDEX_BITS } from './names.ts';
import { WIREGUARD_KIND } from './wireguard/device.ts';

/* Parses the output of `ip -j` and `bridge -j` into items of the plan. */

/** The outputs of the programs. */
export interface KernelText {
  /** ip -j -d link show */
  readonly links: string;
  /** ip -j addr show */
  readonly addresses: string;
  /** ip -j -4 route show table all */
  readonly routes: string;
  /** ip -j -6 route show table all; only for routers. */
  readonly routes6?: string;
  /** ip -j -4 neigh show nud permanent */
  readonly neighbours: string;
  /** bridge -j fdb show */
  readonly forwarding: string;
  /** ip -j -4 rule show; only for the node's namespace. */
  readonly rules?: string;
}

export interface LinkRow {
  readonly ifname: string;
  readonly mtu: number;
  readonly group: string;
  readonly master?: string;
  readonly flags: readonly string[];
  readonly linkinfo?: {
    readonly info_kind?: string;
    readonly info_data?: { readonly id?: number; readonly local?: string; readonly port?: number };
  };
}

/** Returns all objects in the namespace of a router. */
export function readRouter(text: KernelText): Item[] {
  const links = rows<LinkRow>(text.links);
  const devices = new Set(links.map((row) => row.ifname));
  return [...links.map(linkItem), ...onDevices(text, devices)];
}

/**
 * Returns Shoal's objects in the node's namespace: links in its interface groups, ports of its bridges, and everything
 * on them.
 */
export function readNode(text: KernelText, names: InstanceNames): Item[] {
  const links = rows<LinkRow>(text.links);
  const groups = [String(names.insideGroup), String(names.meshGroup)];
  const ownLinks = links.filter((row) => groups.includes(row.group));
  const bridges = new Set(ownLinks.map((row) => row.ifname));
  const ports = links.filter((row) => row.master !== undefined && bridges.has(row.master));
  const devices = new Set([...ownLinks, ...ports].map((row) => row.ifname));
  return [
    ...[...ownLinks, ...ports].map((row) =>
      linkItem(row.ifname === names.wireguardDevice ? asWireguard(row) : row),
    ),
    ...onDevices(text, devices),
    ...rows<RuleRow>(text.rules ?? '').flatMap((row) => ruleItem(row, names)),
  ];
}

function asWireguard(row: LinkRow): LinkRow {
  return { ...row, linkinfo: { info_kind: WIREGUARD_KIND } };
}

function linkItem(row: LinkRow): Item {
  if (row.ifname === 'lo') return row.flags.includes('UP') ? LOOPBACK : { ...LOOPBACK, value: 'down' };
  const info = row.linkinfo?.info_data;
  const kind = row.linkinfo?.info_kind ?? '';
  const item = link({
    name: row.ifname,
    fixed: kind === 'vxlan' ? `vxlan ${info?.id} ${info?.local ?? ANY_SOURCE} ${info?.port}` : kind,
    mtu: row.mtu,
    group: row.group === 'default' ? 0 : Number(row.group),
    ...(row.master === undefined ? {} : { master: row.master }),
  });
  return row.flags.includes('UP') ? item : { ...item, value: 'down' };
}

function onDevices(text: KernelText, devices: ReadonlySet<string>): Item[] {
  return [
    ...rows<AddressRow>(text.addresses).flatMap((row) => (devices.has(row.ifname) ? addressItems(row) : [])),
    ...[...rows<RouteRow>(text.routes), ...rows<RouteRow>(text.routes6 ?? '')]
      .filter((row) => isRoute(row, devices))
      .map(routeItem),
    ...rows<NeighbourRow>(text.neighbours)
      .filter((row) => devices.has(row.dev))
      .map((row) => neighbour(row.dev, row.dst, row.lladdr)),
    ...rows<ForwardingRow>(text.forwarding)
      .filter((row) => devices.has(row.ifname) && row.dst !== undefined)
      .map((row) => forwarding(row.ifname, row.mac, row.dst as string)),
  ];
}

interface AddressRow {
  readonly ifname: string;
  readonly addr_info: readonly {
    readonly local: string;
    readonly family?: string;
    readonly scope?: string;
    readonly prefixlen: number;
    readonly noprefixroute?: boolean;
  }[];
}

function addressItems(row: AddressRow): Item[] {
  return row.addr_info
    .filter((info) => info.local !== '127.0.0.1' && !isMadeByKernel(info))
    .map((info) => address(row.ifname, `${info.local}/${info.prefixlen}`, info.noprefixroute));
}

/** The kernel adds a link-local address to every device with IPv6, and ::1 to loopback. */
function isMadeByKernel({ family, scope, local }: AddressRow['addr_info'][number]): boolean {
  return family === 'inet6' && (scope === 'link' || local === '::1');
}

interface RouteRow {
  readonly type?: string;
  readonly dst: string;
  readonly gateway?: string;
  readonly dev?: string;
  readonly table?: string;
  readonly protocol?: string;
  readonly prefsrc?: string;
  readonly flags: readonly string[];
}

/** Excludes routes that the kernel adds and removes together with addresses. */
function isRoute(row: RouteRow, devices: ReadonlySet<string>): boolean {
  const known = row.type === undefined || row.type === 'local' || row.type === 'unicast';
  return known && row.protocol !== 'kernel' && row.dev !== undefined && devices.has(row.dev);
}

function routeItem(row: RouteRow): Item {
  return route({
    to: row.dst,
    device: row.dev as string,
    ...(row.gateway === undefined ? {} : { via: row.gateway }),
    ...(row.prefsrc === undefined ? {} : { source: row.prefsrc }),
    ...(row.table === undefined ? {} : { table: row.table }),
    ...(row.type === 'local' ? { local: true } : {}),
    onlink: row.flags.includes('onlink'),
  });
}

interface NeighbourRow {
  readonly dst: string;
  readonly dev: string;
  readonly lladdr: string;
}

interface ForwardingRow {
  readonly mac: string;
  readonly ifname: string;
  readonly dst?: string;
}

interface RuleRow {
  readonly priority: number;
  readonly fwmark?: string;
  readonly fwmask?: string;
  readonly table?: string;
  readonly goto?: number;
  readonly nop?: null;
  readonly not?: null;
}

function ruleItem(row: RuleRow, names: InstanceNames): Item[] {
  if (row.priority < names.rulePriority || row.priority > names.rulePriority + 2) return [];
  const { priority } = row;
  if (row.nop !== undefined) return [policyRule({ priority, action: { kind: 'nop' } })];
  const mark = Number(row.fwmark);
  if (mark - (mark % 2 ** MARK_INDEX_BITS) !== names.markBase) return [];
  if (row.goto === undefined)
    return [
      policyRule({ priority, mark: { value: mark }, action: { kind: 'lookup', table: Number(row.table) } }),
    ];
  const others = { value: mark, mask: Number(row.fwmask), not: true } as const;
  return [policyRule({ priority, mark: others, action: { kind: 'goto', priority: row.goto } })];
}

/** If nothing matches, the programs print nothing or empty objects. */
export function rows<Row>(text: string): Row[] {
  if (text.trim() === '') return [];
  return (JSON.parse(text) as Row[]).filter((row) => Object.keys(row as object).length > 0);
}
