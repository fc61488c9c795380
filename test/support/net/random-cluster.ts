import { type Random, randomInt } from '#proto/base/random.ts';
import type { EndpointInfo, NetworkPeer, NetworkState, ServiceInfo } from '#proto/types/assignments.ts';
import type { ServiceId, TaskId } from '#proto/types/ids.ts';
import { lanAddress, NETWORK, nodeId, POOL } from './cluster.ts';

/* Cluster states for node 1 with few different values, so that they collide, and with all that workers can report. */

const ODD_ADDRESSES = [
  '',
  '0.0.0.0',
  '224.0.0.1',
  '255.255.255.255',
  '10.90.0.09',
  '10.90.0.02',
  'fd00::1',
  '} x',
];
const NODES = [2, 3, 4, 5, 6];

export function randomClusterState(random: Random): NetworkState {
  const some = <T>(values: readonly T[]): T[] => values.filter(() => random.next() < 0.7);
  const peers = some(NODES).map((node) => randomPeer(random, node));
  const services = some([1, 2, 3]).map((number) => randomService(random, number));
  const endpoints = some([1, 2, 3, 4, 5, 6, 7, 8]).map((number) => randomEndpoint(random, number));
  return {
    version: 1,
    self: { nodeId: nodeId(1), meshPool: POOL, meshIndex: 1, dataPathPort: 4789 },
    peers: new Map(peers.map((peer) => [peer.nodeId, peer])),
    networks: new Map([[NETWORK.id, NETWORK]]),
    services: new Map(services.map((service) => [service.id, service])),
    endpoints: new Map(endpoints.map((endpoint) => [endpoint.taskId, endpoint])),
  };
}

function pick<T>(random: Random, values: readonly T[]): T {
  return values[randomInt(random, values.length)] as T;
}

function sometimesOdd(random: Random, address: string): string {
  return random.next() < 0.2 ? pick(random, ODD_ADDRESSES) : address;
}

function randomPeer(random: Random, node: number): NetworkPeer {
  const address = (): string => sometimesOdd(random, lanAddress(1 + randomInt(random, 4)));
  return {
    nodeId: nodeId(node),
    meshIndex: pick(random, [node, node, node, 0, 1, 2, 5_000]),
    dataPathAddr: address(),
    addresses: [address(), address()],
    peerAddr: '',
    up: random.next() < 0.6,
  };
}

function randomService(random: Random, number: number): ServiceInfo {
  const ports = Array.from({ length: randomInt(random, 4) }, () => ({
    protocol: pick(random, ['tcp', 'udp', 'sctp'] as const),
    publishedPort: pick(random, [0, 53, 8080, 65_535]),
    targetPort: pick(random, [0, 80, 65_535]),
    publishMode: 'ingress' as const,
  }));
  return {
    id: `service${number}` as ServiceId,
    name: pick(random, ['web', 'table', 'a.b-c']),
    endpoint: { mode: 'vip', ports, vips: [{ networkId: NETWORK.id, addr: `10.0.1.${200 + number}/24` }] },
    clientAffinity: random.next() < 0.2,
    preferLocal: random.next() < 0.2,
  };
}

function randomEndpoint(random: Random, number: number): EndpointInfo {
  const node = pick(random, NODES);
  return {
    taskId: `task${number}` as TaskId,
    serviceId: `service${1 + (number % 3)}` as ServiceId,
    nodeId: nodeId(node),
    active: random.next() < 0.7,
    networks: [{ networkId: NETWORK.id, addresses: [`10.0.1.${100 + number}/24`] }],
    meshAddr: sometimesOdd(random, `100.64.${16 * node}.${16 * pick(random, [1, 2])}`),
    names: [],
  };
}
