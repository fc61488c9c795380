import { encryptedPort } from '#proto/types/encryption.ts';
import type { PlanContext, RouterContext } from './context.ts';
import { type Fragment, fragmentPart } from './fragment.ts';
import { ipv6For } from './ipv6.ts';
import { addLink, address, address6, deviceSetting, LOOPBACK, link } from './items.ts';
import { resetChains } from './lost/resets.ts';
import { routerNamespace } from './names.ts';
import { ROUTER_DEVICE } from './node.ts';
import { HALF_CLOSED_SETTING } from './published/timeouts.ts';
import { zoneChains } from './reach/rules.ts';
import { repeatedChain } from './repeated-chain.ts';
import { routerRulesBase, routerRulesEntry } from './rules/base.ts';
import { resetShut } from './shut.ts';
import type { Family } from './table.ts';

/**
 * Plans the router of an overlay network on this node: a namespace with a VXLAN device and the table for load
 * balancing.
 */
export function routerFragment(context: PlanContext, router: RouterContext): Fragment {
  const { mesh } = context;
  if (mesh === undefined) return new Map();
  const id = routerNamespace(router.id);
  const port = router.isEncrypted ? encryptedPort(mesh.port) : mesh.port;
  const fixed = `vxlan ${router.vni} ${mesh.source} ${port}`;
  // Created in the node's namespace and then moved, so that its UDP socket belongs to the node's namespace.
  const create = addLink({
    name: ROUTER_DEVICE,
    netns: `${context.netnsDir}/${id}`,
    mac: mesh.mac,
    mtu: router.mtu,
    driver: { kind: 'vxlan', id: router.vni, port, local: mesh.source },
  });
  const items = [
    LOOPBACK,
    address('lo', `${router.gateway}/32`),
    link({ name: ROUTER_DEVICE, fixed, create, mtu: router.mtu }),
    deviceSetting(ROUTER_DEVICE, 'rp_filter', 0),
  ];
  const base = routerTable(context, 'ip', router.gateway);
  const gateway6 = ipv6For(router, router.gateway);
  if (gateway6 === undefined)
    return new Map([[id, fragmentPart({ items, base, settings: ROUTER_SETTINGS })]]);
  const part = {
    items: [
      ...items,
      deviceSetting(ROUTER_DEVICE, 'disable_ipv6', 0, 'ipv6'),
      address6('lo', `${gateway6}/128`),
    ],
    base,
    base6: routerTable(context, 'ip6', gateway6),
    settings: { ...ROUTER_SETTINGS, ...ROUTER_SETTINGS6 },
  };
  return new Map([[id, fragmentPart(part)]]);
}

/**
 * Settings of a router: packets with a forged source address are dropped, and closed connections are forgotten after 10
 * s at most.
 */
const ROUTER_SETTINGS = {
  'net/ipv4/ip_forward': 1,
  'net/ipv4/conf/all/rp_filter': 0,
  'net/ipv4/conf/default/rp_filter': 1,
  'net/ipv4/conf/all/send_redirects': 0,
  'net/ipv4/conf/default/send_redirects': 0,
  // Without a limit for each client, so that every refused datagram gets its error.
  'net/ipv4/icmp_ratelimit': 0,
  'net/ipv6/conf/default/disable_ipv6': 1,
  'net/netfilter/nf_conntrack_tcp_be_liberal': 1,
  'net/netfilter/nf_conntrack_tcp_timeout_time_wait': 10,
  'net/netfilter/nf_conntrack_tcp_timeout_close': 1,
  ...HALF_CLOSED_SETTING,
};

/** Addresses are usable at once: the managers assign each only once. */
const ROUTER_SETTINGS6 = {
  'net/ipv6/conf/all/disable_ipv6': 0,
  'net/ipv6/conf/default/disable_ipv6': 0,
  'net/ipv6/conf/default/accept_dad': 0,
  'net/ipv6/conf/default/accept_ra': 0,
  'net/ipv6/conf/all/forwarding': 1,
  'net/ipv6/icmp/ratelimit': 0,
};

function routerTable(context: PlanContext, family: Family, gateway: string): string {
  const type = family === 'ip' ? 'ipv4_addr' : 'ipv6_addr';
  return `
  map vips { type ${type} : verdict; }
  set self { type ${type} . ${type}; }
  set shut { type ${type}; }
  ${repeatedChain('pre', 'dstnat', `meta l4proto { tcp, udp, sctp } ${family} daddr vmap @vips`)}
  ${repeatedChain(
    'post',
    'srcnat',
    `ct status dnat ${family} saddr . ${family} daddr @self snat to ${gateway}`,
  )}
  ${zoneChains(context, family)}
  chain forward { type filter hook forward priority filter; policy accept;
    ${resetShut(context, family)}
    ct state invalid drop
    ${routerRulesEntry(context)}goto zones
  }${routerRulesBase(context, family)}${resetChains(context)}`;
}
