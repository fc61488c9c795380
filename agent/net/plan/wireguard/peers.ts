import type { NetworkPeer } from '#proto/types/assignments.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { isWireguardKey } from '#proto/types/wireguard.ts';
import { sourcesOf } from './device.ts';

/* Decides the peers of the WireGuard device, and returns the arguments of `wg set` that lead there. */

/** The output of `wg show DEVICE dump`. */
export interface DeviceState {
  readonly publicKey: string;
  readonly port: number;
  /** By public key. */
  readonly peers: ReadonlyMap<string, PeerState>;
}

interface PeerState {
  readonly endpoint: string;
  readonly allowed: readonly string[];
  /** 0 without a handshake. */
  readonly handshakeAtMs: number;
}

export interface PeerFacts {
  readonly pool: string;
  readonly port: number;
  readonly peers: readonly NetworkPeer[];
  readonly device: DeviceState;
  readonly nowMs: number;
  /** The keys that have had time for a handshake. */
  readonly tried: ReadonlySet<string>;
}

/** WireGuard shakes hands every two minutes, and gives a session up after three. */
const SESSION_MS_MAX = 190_000;
/** Keeps the mapping of a NAT open; WireGuard's own advice. */
const KEEPALIVE_S = '25';
const SOURCES_OF_A_NODE = 2;

export function parseDump(text: string): DeviceState {
  const [[, publicKey = '', port] = [], ...rows] = text
    .trim()
    .split('\n')
    .map((line) => line.split('\t'));
  const peers = rows.map(([key = '', , endpoint = '', allowed = '', handshakeAtS]): [string, PeerState] => [
    key,
    {
      endpoint,
      allowed: allowed === '(none)' ? [] : allowed.split(','),
      handshakeAtMs: Number(handshakeAtS) * 1_000,
    },
  ]);
  return { publicKey, port: Number(port), peers: new Map(peers) };
}

/**
 * Returns the changes of the peers, and the nodes that are reached through a relay. A handshake has two ends, so both nodes of a
 * pair that cannot meet find that out, and both choose the relay with the lowest id.
 */
export function planPeers(facts: PeerFacts): { readonly args: string[]; readonly relayed: NodeId[] } {
  const { pool, port, device, nowMs, tried } = facts;
  const byKey = keyed(facts.peers);
  const isMet = (key: string): boolean =>
    Math.abs(nowMs - (device.peers.get(key)?.handshakeAtMs ?? 0)) < SESSION_MS_MAX;
  const relay = relayAmong(
    [...byKey].filter(([key]) => isMet(key)),
    device,
  );
  // A peer without addresses was relayed by the daemon before this one.
  const isTried = (key: string): boolean => tried.has(key) || device.peers.get(key)?.allowed.length === 0;
  const isRelayed = (key: string): boolean => relay !== undefined && isTried(key) && !isMet(key);
  const allowed = Map.groupBy(byKey, ([key]) => (isRelayed(key) ? relay : key));
  const changes = [...byKey].flatMap(([key, { dataPathAddr }]) => {
    const wanted = (allowed.get(key) ?? [])
      .flatMap(([, peer]) => sourcesOf(pool, peer))
      .map((ip) => `${ip}/32`);
    // A node behind NAT is found at the address from which it sends.
    return peerArguments(
      key,
      device.peers.get(key),
      wanted,
      isMet(key) ? undefined : `${dataPathAddr}:${port}`,
    );
  });
  const gone = [...device.peers.keys()].filter((key) => !byKey.has(key));
  return {
    args: [...removalOf(gone), ...changes],
    relayed: [...byKey].filter(([key]) => isRelayed(key)).map(([, { nodeId }]) => nodeId),
  };
}

export function removalOf(keys: readonly string[]): string[] {
  return keys.flatMap((key) => ['peer', key, 'remove']);
}

/** Without a better one, the current relay stays: its kernel passes packets on while its daemon restarts. */
function relayAmong(
  met: readonly (readonly [string, NetworkPeer])[],
  device: DeviceState,
): string | undefined {
  const isCurrent = (key: string): boolean =>
    (device.peers.get(key)?.allowed.length ?? 0) > SOURCES_OF_A_NODE;
  return (met.find(([, { up, isRelay }]) => up && isRelay) ?? met.find(([key]) => isCurrent(key)))?.[0];
}

/** Returns the nodes that have a valid key, ordered by id. */
function keyed(peers: readonly NetworkPeer[]): ReadonlyMap<string, NetworkPeer> {
  const sorted = peers.toSorted((a, b) => (a.nodeId < b.nodeId ? -1 : 1));
  return new Map(
    sorted.flatMap((peer) =>
      isWireguardKey(peer.wireguardKey ?? '') ? [[peer.wireguardKey as string, peer] as const] : [],
    ),
  );
}

function peerArguments(
  key: string,
  found: PeerState | undefined,
  allowed: readonly string[],
  endpoint: string | undefined,
): string[] {
  const args = [
    ...(endpoint === undefined || endpoint === found?.endpoint ? [] : ['endpoint', endpoint]),
    ...(found === undefined ? ['persistent-keepalive', KEEPALIVE_S] : []),
    ...(found?.allowed.toSorted().join() === allowed.toSorted().join()
      ? []
      : ['allowed-ips', allowed.join()]),
  ];
  return args.length === 0 ? [] : ['peer', key, ...args];
}
