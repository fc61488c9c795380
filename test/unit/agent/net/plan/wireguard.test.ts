import test from 'ava';
import { type PeerFacts, parseDump, planPeers } from '#agent/net/plan/wireguard/peers.ts';
import type { NetworkPeer } from '#proto/types/assignments.ts';
import type { NodeId } from '#proto/types/ids.ts';

const NOW_S = 1_800_000_000;
const keyOf = (index: number): string => Buffer.alloc(32, index).toString('base64');
const sources = (index: number): string => `248.0.${16 * index}.2/32,10.0.0.${index}/32`;

function peer(index: number, more: Partial<NetworkPeer> = {}): NetworkPeer {
  const dataPathAddr = `10.0.0.${index}`;
  return {
    nodeId: `n${index}` as NodeId,
    meshIndex: index,
    dataPathAddr,
    addresses: [],
    peerAddr: '',
    up: true,
    wireguardKey: keyOf(index),
    ...more,
  };
}

/** Returns a line of `wg show dump`. */
function row(
  index: number,
  { handshakeAtS = NOW_S, allowed = sources(index), endpoint = `10.0.0.${index}:51820` } = {},
): string {
  return [keyOf(index), '(none)', endpoint, allowed, handshakeAtS, 0, 0, 25].join('\t');
}

function plan(
  peers: NetworkPeer[],
  rows: string[],
  tried: number[] = [],
): { args: string; relayed: string[] } {
  const device = parseDump(['private\tpublic\t51820\toff', ...rows].join('\n'));
  const facts: PeerFacts = {
    pool: '248.0.0.0/10',
    port: 51_820,
    peers,
    device,
    nowMs: NOW_S * 1_000,
    tried: new Set(tried.map(keyOf)),
  };
  const { args, relayed } = planPeers(facts);
  return { args: args.join(' '), relayed };
}

test('WireGuard peers: a new one is added, a former one removed, and the address found behind NAT stays', (t) => {
  t.is(
    plan([peer(1), peer(2)], [row(2, { endpoint: '192.0.2.9:40000' }), row(3)]).args,
    `peer ${keyOf(3)} remove peer ${keyOf(1)} endpoint 10.0.0.1:51820 persistent-keepalive 25 allowed-ips ${sources(1)}`,
  );
});

test('WireGuard peers: a key that is no key never becomes an argument', (t) => {
  t.is(
    plan([peer(1, { wireguardKey: 'private-key' }), peer(2, { wireguardKey: `${keyOf(2)} remove` })], [])
      .args,
    '',
  );
});

test('WireGuard peers: a node without a handshake goes through the first manager that has one, until it has its own', (t) => {
  const peers = [
    peer(1, { isRelay: true, up: false }),
    peer(3, { isRelay: true }),
    peer(2, { isRelay: true }),
    peer(4),
  ];
  const rows = [row(1), row(2), row(3), row(4, { handshakeAtS: 0 })];
  t.deepEqual(plan(peers, rows), { args: '', relayed: [] });
  t.deepEqual(plan(peers, rows, [4]), {
    args: `peer ${keyOf(2)} allowed-ips ${sources(2)},${sources(4)} peer ${keyOf(4)} allowed-ips `,
    relayed: ['n4'],
  });
  const relaying = [
    row(1),
    row(2, { allowed: `${sources(2)},${sources(4)}` }),
    row(3),
    row(4, { allowed: '(none)' }),
  ];
  const restarted = [
    row(2, { allowed: `${sources(2)},${sources(4)}` }),
    row(4, { allowed: '(none)', handshakeAtS: 0 }),
  ];
  t.deepEqual(plan([peer(2, { up: false }), peer(4, { up: false })], restarted), {
    args: '',
    relayed: ['n4'],
  });
  t.is(
    plan(peers, relaying, [4]).args,
    `peer ${keyOf(2)} allowed-ips ${sources(2)} peer ${keyOf(4)} allowed-ips ${sources(4)}`,
  );
});
