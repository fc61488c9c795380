import type { NetworkPeer, NetworkState } from '#proto/types/assignments.ts';
import { encryptedPort } from '#proto/types/encryption.ts';
import { tunnelAddress } from '#proto/types/mesh.ts';
import { carriesTraffic } from '#proto/types/wireguard.ts';
import { type MeshContext, type PlanContext, type RouterContext, WIREGUARD_BYTES } from '../context.ts';
import { type Fragment, fragmentPart, NODE_NAMESPACE } from '../fragment.ts';
import { address, deviceSetting, type Item, link, route, setLink } from '../items.ts';

/*
 * The WireGuard device below VXLAN. Only the destination of VXLAN packets changes, to the peer's address in the tunnel, so no
 * device is made anew when a cluster switches. agent/net/wireguard creates the device and sets its keys.
 */

/** Also of wireguard-go's device, which the kernel calls `tun`. */
export const WIREGUARD_KIND = 'wireguard';

/** A fragment of its own: if the device is missing, nothing else fails. */
export function wireguardFragment({ names, mesh, peers }: PlanContext): Fragment {
  if (mesh?.wireguard === undefined) return new Map();
  const { wireguardDevice: device, meshGroup: group } = names;
  const { address: source, mtu } = mesh.wireguard;
  const items = [
    link({ name: device, fixed: WIREGUARD_KIND, mtu, group }),
    address(device, `${source}/32`),
    // VXLAN packets keep their data path address as source, to which no route leads through this device.
    deviceSetting(device, 'rp_filter', 2),
    deviceSetting(device, 'send_redirects', 0),
    deviceSetting(device, 'forwarding', 1),
    ...Object.values(peers).map((index) => route({ to: tunnelAddress(mesh.pool, index), device, source })),
  ];
  return new Map([[NODE_NAMESPACE, fragmentPart({ items })]]);
}

/** Returns the destination of the VXLAN packets for a node. */
export function vxlanTargetOf({ wireguard, pool }: MeshContext, peer: NetworkPeer): string {
  return carriesTraffic(wireguard) ? tunnelAddress(pool, peer.meshIndex) : peer.dataPathAddr;
}

/** Like `vxlanTargetOf`, for an encrypted network. Undefined without a tunnel, so that VXLAN drops the packets. */
export function encryptedTargetOf({ wireguard, pool }: MeshContext, peer: NetworkPeer): string | undefined {
  return wireguard && tunnelAddress(pool, peer.meshIndex);
}

/** Returns the chains that drop the packets of encrypted networks beside the tunnel, in every stage and without one. */
export function encryptedChains({ names, mesh, routers }: PlanContext): string {
  if (mesh === undefined || !Object.values(routers).some(({ isEncrypted }) => isEncrypted)) return '';
  const [device, port] = [`"${names.wireguardDevice}"`, encryptedPort(mesh.port)];
  return `
  chain encrypted_in { type filter hook input priority mangle; policy accept;
    udp dport ${port} iifname != ${device} drop
  }
  chain encrypted_out { type filter hook output priority filter; policy accept;
    udp dport ${port} ip daddr ${mesh.pool} oifname != ${device} drop
  }`;
}

/** Returns the source addresses of what a node sends through the tunnel. */
export function sourcesOf(pool: string, peer: NetworkPeer): string[] {
  return [tunnelAddress(pool, peer.meshIndex), peer.dataPathAddr];
}

/** Sets the MTU inside a container that has started before the tunnel, and raises it again after the tunnel. */
export function loweredMtu(
  { wireguard }: Pick<MeshContext, 'wireguard'>,
  device: string,
  mtu: number,
): Item[] {
  if (wireguard === undefined) return [];
  const setTo = (bytes: number): Item['set'] & object => setLink({ name: device, mtu: bytes });
  return [
    {
      key: `mtu ${device}`,
      value: String(mtu),
      set: setTo(mtu),
      unset: setTo(mtu + WIREGUARD_BYTES),
      device,
    },
  ];
}

/**
 * Returns the chains around the tunnel. They come before the other filters. The mark lets the packets pass the machine's other
 * firewalls. Containers must not reach the tunnel: their packets would get the node's address, which peers trust.
 */
export function wireguardChains({ names, mesh, routers }: PlanContext): string {
  if (mesh?.wireguard === undefined) return '';
  const device = `"${names.wireguardDevice}"`;
  const closed = Object.values(routers).filter(({ isEncrypted }) => isEncrypted);
  // The id of the network is 12 bytes behind the start of the UDP header.
  const members = closed.map(
    (router) =>
      `iifname ${device} udp dport ${encryptedPort(mesh.port)} @th,96,24 ${router.vni} ip saddr != @${membersSet(router)} drop`,
  );
  return `
  ${closed.map((router) => `set ${membersSet(router)} { type ipv4_addr; }`).join('\n  ')}
  chain wireguard_in { type filter hook input priority mangle; policy accept;
    ${mesh.wireguard.stage === 'require' ? `iifname != ${device} udp dport ${mesh.port} drop` : ''}
    ${members.join('\n    ')}
    udp dport ${mesh.wireguard.port} ct mark set ${names.markBase}
    iifname ${device} ip daddr != ${mesh.wireguard.address} drop
    iifname ${device} ct mark set ${names.markBase}
  }
  chain wireguard_forward { type filter hook forward priority mangle; policy accept;
    iifname ${device} oifname != ${device} drop
    oifname ${device} iifname != ${device} drop
  }
  chain wireguard_out { type filter hook output priority filter; policy accept;
    udp dport ${mesh.port} ip daddr ${mesh.pool} oifname != ${device} drop
    ${quotesVxlan(mesh)} oifname != { "lo", ${device} } drop
  }`;
}

/**
 * Matches the ICMP errors about VXLAN packets. They quote up to 548 bytes of the decrypted packet, and go to its source, a data path
 * address beside the tunnel. The offsets are those of the protocol and the destination port in the quoted headers.
 */
function quotesVxlan({ port }: MeshContext): string {
  return `icmp type != { echo-request, echo-reply } @th,136,8 17 @th,240,16 { ${port}, ${encryptedPort(port)} }`;
}

/** Returns the rule with which the node's other chains let the tunnel's packets pass. */
export function acceptTunnel({ names, mesh }: PlanContext): string {
  return mesh?.wireguard === undefined ? '' : `iifname "${names.wireguardDevice}" accept\n    `;
}

/** Plans which nodes may send into each encrypted network: those that have containers on it. */
export function membersFragment({ mesh, routers, peers }: PlanContext, cluster: NetworkState): Fragment {
  const elements = Object.values(routers).flatMap((router) => {
    if (!router.isEncrypted || mesh === undefined) return [];
    const on = [...cluster.endpoints.values()].filter(({ networks }) =>
      networks.some(({ networkId }) => networkId === router.id),
    );
    const nodes = [...new Set(on.map(({ nodeId }) => nodeId))].flatMap(
      (id) => (id in peers && cluster.peers.get(id)) || [],
    );
    return nodes
      .flatMap((peer) => sourcesOf(mesh.pool, peer))
      .map((key) => ({ set: membersSet(router), key }));
  });
  return new Map([[NODE_NAMESPACE, fragmentPart({ elements })]]);
}

function membersSet({ vni }: RouterContext): string {
  return `members_${vni}`;
}
